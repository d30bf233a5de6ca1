// Generated messages from and to Bytes.
#pragma once

#include <google/protobuf/io/coded_stream.h>

#include <cstdint>
#include <tuple>
#include <utility>

#include "base/bytes.h"
#include "base/status.h"

namespace fairlead::proto {

template <typename Message>
Status parse(const Bytes& in, Message& out) {
  constexpr int kDepthMax = 1100;  // Transactions may be nested 500 deep, and each level has two messages.
  google::protobuf::io::CodedInputStream stream(reinterpret_cast<const uint8_t*>(in.data()),
                                                static_cast<int>(in.size()));
  stream.SetRecursionLimit(kDepthMax);
  if (out.ParseFromCodedStream(&stream) && stream.ConsumedEntireMessage()) return {};
  return {Code::kInternal, "grpc: error unmarshalling request: proto: cannot parse " + std::string(out.GetTypeName())};
}

template <typename Message>
Bytes serialize(const Message& message) {
  BytesBuilder builder(message.ByteSizeLong());
  std::ignore = message.SerializeWithCachedSizesToArray(reinterpret_cast<uint8_t*>(builder.data()));
  return std::move(builder).finish(message.GetCachedSize());
}

}  // namespace fairlead::proto
