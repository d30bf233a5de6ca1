// The frames of HTTP/2 (RFC 9113, sections 4 and 6), as a server reads and writes them. Internal to server/net.
#pragma once

#include <array>
#include <cstdint>
#include <string>
#include <string_view>

namespace fairlead::net::h2 {

constexpr std::string_view kClientPreface = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";
constexpr size_t kFrameHeaderBytes = 9;
constexpr size_t kPayloadBytesMax = 16 << 10;  // the default limit, which is used in both directions
constexpr size_t kContinuationsMax = 8;        // of one header block
constexpr size_t kSettingBytes = 6;
constexpr uint32_t kDefaultWindow = 65535;
constexpr uint32_t kWindowMax = INT32_MAX;
constexpr uint32_t kStreamIdMax = INT32_MAX;

enum class Type : uint8_t {
  kData,
  kHeaders,
  kPriority,
  kReset,
  kSettings,
  kPushPromise,
  kPing,
  kGoAway,
  kWindowUpdate,
  kContinuation
};
constexpr uint8_t kEndStream = 1, kAck = 1, kEndHeaders = 4, kPadded = 8, kHasPriority = 32;  // flags

enum class Setting : uint16_t {
  kHeaderTableSize = 1,
  kEnablePush = 2,
  kMaxConcurrentStreams = 3,
  kInitialWindowSize = 4,
  kMaxFrameSize = 5,
  kMaxHeaderListSize = 6,
  kNoRfc7540Priorities = 9,
};

enum class Error : uint8_t {
  kNone = 0,
  kProtocol = 1,
  kInternal = 2,
  kFlowControl = 3,
  kStreamClosed = 5,
  kFrameSize = 6,
  kRefusedStream = 7,
  kCancel = 8,
  kCompression = 9,
  kEnhanceYourCalm = 11,
};

inline uint32_t load_u32(const char* in) {
  const auto byte = [in](size_t i) -> uint32_t { return static_cast<uint8_t>(in[i]); };
  return byte(0) << 24 | byte(1) << 16 | byte(2) << 8 | byte(3);
}
inline void store_u32(char* out, uint32_t value) {
  for (const int shift : {24, 16, 8, 0}) *out++ = static_cast<char>(value >> shift);
}
std::string encode_u32(uint32_t value);
std::string encode_setting(Setting setting, uint32_t value);

class FrameHeader {
 public:
  FrameHeader(Type type, uint8_t flags, uint32_t stream, size_t payload_bytes) {
    store_u32(bytes_.data(), static_cast<uint32_t>(payload_bytes << 8) | static_cast<uint8_t>(type));
    bytes_[4] = static_cast<char>(flags);
    store_u32(&bytes_[5], stream);
  }
  std::string_view view() const { return {bytes_.data(), bytes_.size()}; }

 private:
  std::array<char, kFrameHeaderBytes> bytes_{};
};

struct Frame {
  Type type = Type::kData;  // may be an unknown type
  uint8_t flags = 0;
  uint32_t stream = 0;
  uint32_t length = 0;       // includes the padding, as flow control does
  std::string_view payload;  // without padding and priority; of HEADERS, the whole header block
};

// Splits a client's input into frames. It checks the preface, and all that is fixed for a type of frame, such as its
// size. It joins a HEADERS frame with its CONTINUATION frames. Input is copied only if a frame arrives in parts.
class FrameReader {
 public:
  // Takes the next frame from the front of `input`. The frame is valid until the next call. Returns false if `input` is
  // used up or invalid.
  bool next(std::string_view& input, Frame& frame);
  Error error() const { return error_; }  // Every error is final.
  size_t buffer_bytes() const { return partial_.size() + block_.size(); }

 private:
  bool skip_preface(std::string_view& input);
  std::string_view take_frame(std::string_view& input);
  bool parse(std::string_view bytes, Frame& frame);
  bool join_block(Frame& frame);
  bool fail(Error error);

  std::string_view preface_left_ = kClientPreface;
  bool has_settings_ = false;
  Error error_ = Error::kNone;
  std::string partial_;        // a frame that did not arrive in one piece
  std::string block_;          // a header block that has several frames
  uint32_t block_stream_ = 0;  // 0 unless a CONTINUATION frame must follow
  uint8_t block_flags_ = 0;
  size_t continuations_ = 0;
};

}  // namespace fairlead::net::h2
