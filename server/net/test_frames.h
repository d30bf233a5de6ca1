// For tests: builds HTTP/2 frames by hand, and finds error codes in the frames that a server sent.
#pragma once

#include <algorithm>
#include <cstdint>
#include <initializer_list>
#include <string>
#include <string_view>
#include <utility>

#include "server/net/test_world.h"

namespace fairlead::net::test {

constexpr std::string_view kPreface = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";
enum : uint8_t {
  kData = 0,
  kHeaders = 1,
  kPriority = 2,
  kReset = 3,
  kSettings = 4,
  kPing = 6,
  kGoAway = 7,
  kWindowUpdate = 8,
  kContinuation = 9
};
enum : uint8_t { kEndStream = 1, kAck = 1, kEndHeaders = 4 };
constexpr uint32_t kEnhanceYourCalm = 11;

inline std::string number(uint32_t value) {
  std::string out;
  for (int shift : {24, 16, 8, 0}) out.push_back(static_cast<char>(value >> shift));
  return out;
}

inline void hpack_string(std::string& out, std::string_view text) {  // no Huffman; 7-bit prefix integer
  if (text.size() < 127) {
    out.push_back(static_cast<char>(text.size()));
  } else {
    out.push_back(127);
    size_t rest = text.size() - 127;
    for (; rest >= 128; rest >>= 7) out.push_back(static_cast<char>(0x80 | (rest & 0x7f)));
    out.push_back(static_cast<char>(rest));
  }
  out.append(text);
}

inline std::string hpack(std::initializer_list<std::pair<std::string_view, std::string_view>> fields) {
  std::string out;
  for (auto [name, value] : fields) {
    out.push_back(0);  // literal without indexing, new name
    hpack_string(out, name);
    hpack_string(out, value);
  }
  return out;
}

inline std::string grpc_headers(std::string_view path) {
  return hpack({{":method", "POST"},
                {":scheme", "http"},
                {":path", path},
                {":authority", "x"},
                {"content-type", "application/grpc"},
                {"te", "trailers"}});
}

inline std::string message(std::string_view body) {
  return std::string(1, '\0') + number(static_cast<uint32_t>(body.size())) + std::string(body);
}

inline std::string whole_call(uint32_t stream, std::string_view path, std::string_view body = "x") {
  return frame(kHeaders, kEndHeaders, stream, grpc_headers(path)) + frame(kData, kEndStream, stream, message(body));
}

inline const std::string kHello = std::string(kPreface) + frame(kSettings, 0, 0, "");

// The error code of the GOAWAY in what the server sent, or -1.
inline int64_t goaway_code(std::string_view received, std::string* text = nullptr) {
  while (received.size() >= 9) {
    auto byte = [&](size_t i) { return static_cast<uint8_t>(received[i]); };
    size_t size = (size_t{byte(0)} << 16) | (size_t{byte(1)} << 8) | byte(2);
    if (byte(3) == kGoAway && size >= 8) {
      if (text) *text = std::string(received.substr(17, size - 8));
      return (int64_t{byte(13)} << 24) | (byte(14) << 16) | (byte(15) << 8) | byte(16);
    }
    received.remove_prefix(std::min(received.size(), 9 + size));
  }
  return -1;
}

// The error code of the RST_STREAM for a stream, or -1.
inline int64_t reset_code(std::string_view received, uint32_t stream) {
  auto number_at = [&](size_t at, size_t bytes) {
    uint32_t out = 0;
    for (size_t i = 0; i < bytes; ++i) out = out << 8 | static_cast<uint8_t>(received[at + i]);
    return out;
  };
  while (received.size() >= 9) {
    size_t size = number_at(0, 3);
    if (received[3] == kReset && number_at(5, 4) == stream && received.size() >= 13) return number_at(9, 4);
    received.remove_prefix(std::min(received.size(), 9 + size));
  }
  return -1;
}

}  // namespace fairlead::net::test
