// Generated messages from and to Bytes.
#pragma once

#include <cstdint>
#include <tuple>
#include <utility>

#include "base/bytes.h"
#include "base/status.h"

namespace fairlead::proto {

template <typename Message>
Status parse(const Bytes& in, Message& out) {
  if (out.ParseFromArray(in.data(), static_cast<int>(in.size()))) return {};
  return {Code::kInternal, "grpc: error unmarshalling request: proto: cannot parse " + std::string(out.GetTypeName())};
}

template <typename Message>
Bytes serialize(const Message& message) {
  BytesBuilder builder(message.ByteSizeLong());
  std::ignore = message.SerializeWithCachedSizesToArray(reinterpret_cast<uint8_t*>(builder.data()));
  return std::move(builder).finish(message.GetCachedSize());
}

}  // namespace fairlead::proto
