// Lets a client reset a stream that it has not opened yet.
//
// gRPC's C core does so when a call is cancelled before its headers were written. RFC 9113 makes that a connection
// error, and nghttp2 enforces it, which would fail all other calls. etcd ignores such a frame. This filter gives it an
// unknown frame type, which nghttp2 ignores.
#pragma once

#include <algorithm>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>

#include "base/status.h"

namespace fairlead::net {

class IdleResetFilter {
 public:
  // Passes a connection's input to `next`, normally in one piece and without a copy.
  template <typename Next>
  Status feed(std::string_view bytes, const Next& next) {
    size_t passed = 0;
    for (size_t at = 0; at < bytes.size();) {
      const std::string_view rest = bytes.substr(at);
      if (payload_left_ > 0) {
        const size_t size = std::min(payload_left_, rest.size());
        payload_left_ -= size;
        at += size;
      } else if (header_.empty() && rest.size() >= kHeaderBytes && !is_idle_reset(rest)) {
        begin_frame(rest);
        at += kHeaderBytes;
      } else {
        if (at > passed) RETURN_IF_ERROR(next(bytes.substr(passed, at - passed)));
        const std::string_view part = rest.substr(0, kHeaderBytes - header_.size());
        header_ += part;
        passed = at += part.size();
        if (header_.size() < kHeaderBytes) break;
        if (is_idle_reset(header_)) header_[kTypeOffset] = kUnknownType;
        begin_frame(header_);
        RETURN_IF_ERROR(next(std::exchange(header_, {})));
      }
    }
    return passed < bytes.size() ? next(bytes.substr(passed)) : Status();
  }

 private:
  static constexpr size_t kPrefaceBytes = 24;
  static constexpr size_t kHeaderBytes = 9;
  static constexpr size_t kTypeOffset = 3;
  static constexpr char kHeaders = 1;
  static constexpr char kReset = 3;
  static constexpr char kUnknownType = 0x7F;

  static uint32_t big_endian(std::string_view bytes) {
    uint32_t value = 0;
    for (const char byte : bytes) value = value << 8 | static_cast<uint8_t>(byte);
    return value;
  }
  static uint32_t stream_of(std::string_view header) { return big_endian(header.substr(5, 4)) & 0x7FFFFFFF; }

  bool is_idle_reset(std::string_view header) const {
    return header[kTypeOffset] == kReset && stream_of(header) > last_stream_;
  }
  void begin_frame(std::string_view header) {
    payload_left_ = big_endian(header.substr(0, 3));
    if (header[kTypeOffset] == kHeaders) last_stream_ = std::max(last_stream_, stream_of(header));
  }

  size_t payload_left_ = kPrefaceBytes;
  uint32_t last_stream_ = 0;
  std::string header_;  // the part of a frame header that has arrived so far
};

}  // namespace fairlead::net
