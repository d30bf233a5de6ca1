#include "server/net/h2_frame.h"

#include <algorithm>
#include <utility>

namespace fairlead::net::h2 {
namespace {

constexpr size_t kPriorityBytes = 5;
constexpr size_t kFrameBytesMax = kFrameHeaderBytes + kPayloadBytesMax;

// Returns the size of the frame that starts with `bytes`, as far as it is known.
size_t frame_size(std::string_view bytes) {
  return kFrameHeaderBytes + (bytes.size() < kFrameHeaderBytes ? 0 : load_u32(bytes.data()) >> 8);
}

Error check_stream_and_size(const Frame& frame) {
  const auto check = [](bool stream_is_valid, bool size_is_valid) {
    return !stream_is_valid ? Error::kProtocol : size_is_valid ? Error::kNone : Error::kFrameSize;
  };
  switch (frame.type) {
    case Type::kData:
    case Type::kHeaders:
    case Type::kContinuation:
      return check(frame.stream % 2 == 1, true);
    case Type::kPriority:
      return check(frame.stream != 0, frame.length == kPriorityBytes);
    case Type::kReset:
      return check(frame.stream != 0, frame.length == 4);
    case Type::kSettings:
      return check(frame.stream == 0, (frame.flags & kAck) ? frame.length == 0 : frame.length % kSettingBytes == 0);
    case Type::kPushPromise:
      return Error::kProtocol;
    case Type::kPing:
      return check(frame.stream == 0, frame.length == 8);
    case Type::kGoAway:
      return check(frame.stream == 0, frame.length >= 8);
    case Type::kWindowUpdate:
      return check(frame.stream == 0 || frame.stream % 2 == 1, frame.length == 4);
  }
  return Error::kNone;
}

}  // namespace

std::string encode_u32(uint32_t value) {
  std::string out(4, '\0');
  store_u32(out.data(), value);
  return out;
}

std::string encode_setting(Setting setting, uint32_t value) {
  return encode_u32(static_cast<uint16_t>(setting)).substr(2) + encode_u32(value);
}

bool FrameReader::next(std::string_view& input, Frame& frame) {
  if (error_ != Error::kNone || (!preface_left_.empty() && !skip_preface(input))) return false;
  if (!block_.empty() && block_stream_ == 0) std::string().swap(block_);
  while (true) {
    const std::string_view bytes = take_frame(input);
    if (bytes.empty() || !parse(bytes, frame)) return false;
    if (block_stream_ == 0 && (frame.type != Type::kHeaders || (frame.flags & kEndHeaders))) return true;
    if (!join_block(frame)) return false;
    if (block_stream_ == 0) return true;
  }
}

bool FrameReader::skip_preface(std::string_view& input) {
  const std::string_view part = input.substr(0, preface_left_.size());
  if (!preface_left_.starts_with(part)) return fail(Error::kProtocol);
  preface_left_.remove_prefix(part.size());
  input.remove_prefix(part.size());
  return preface_left_.empty();
}

// Returns a whole frame with its header, or nothing.
std::string_view FrameReader::take_frame(std::string_view& input) {
  if (partial_.size() == frame_size(partial_)) std::string().swap(partial_);  // The previous call has returned it.
  if (const size_t size = frame_size(input); partial_.empty() && size <= std::min(input.size(), kFrameBytesMax))
    return std::exchange(input, input.substr(size)).substr(0, size);
  while (!input.empty()) {
    const std::string_view part = input.substr(0, frame_size(partial_) - partial_.size());
    partial_ += part;
    input.remove_prefix(part.size());
    if (frame_size(partial_) > kFrameBytesMax) {
      fail(Error::kFrameSize);
      break;
    }
    if (partial_.size() == frame_size(partial_)) return partial_;
  }
  return {};
}

bool FrameReader::parse(std::string_view bytes, Frame& frame) {
  const std::string_view payload = bytes.substr(kFrameHeaderBytes);
  frame = {static_cast<Type>(static_cast<uint8_t>(bytes[3])), static_cast<uint8_t>(bytes[4]),
           load_u32(&bytes[5]) & kStreamIdMax, static_cast<uint32_t>(payload.size()), payload};
  if (!std::exchange(has_settings_, true) && (frame.type != Type::kSettings || (frame.flags & kAck)))
    return fail(Error::kProtocol);
  if (block_stream_ != (frame.type == Type::kContinuation ? frame.stream : 0)) return fail(Error::kProtocol);
  if (const Error error = check_stream_and_size(frame); error != Error::kNone) return fail(error);
  if (frame.type != Type::kData && frame.type != Type::kHeaders) return true;

  const bool is_padded = frame.flags & kPadded;
  const bool has_priority = frame.type == Type::kHeaders && (frame.flags & kHasPriority);
  const size_t before = (is_padded ? 1 : 0) + (has_priority ? kPriorityBytes : 0);
  if (before > payload.size()) return fail(Error::kFrameSize);
  const size_t padding = is_padded ? static_cast<uint8_t>(payload[0]) : 0;
  if (before + padding > payload.size()) return fail(Error::kProtocol);
  frame.payload = payload.substr(before, payload.size() - before - padding);
  return true;
}

// Replaces the last frame of a header block by one HEADERS frame that has all of it.
bool FrameReader::join_block(Frame& frame) {
  if (frame.type == Type::kHeaders) {
    block_stream_ = frame.stream;
    block_flags_ = frame.flags;
    continuations_ = 0;
  } else if (++continuations_ > kContinuationsMax) {
    return fail(Error::kEnhanceYourCalm);
  }
  block_ += frame.payload;
  if (frame.flags & kEndHeaders) frame = {Type::kHeaders, block_flags_, std::exchange(block_stream_, 0), 0, block_};
  return true;
}

bool FrameReader::fail(Error error) {
  error_ = error;
  return false;
}

}  // namespace fairlead::net::h2
