// Converts a large key-value response to JSON incrementally, as the client reads it. The output equals to_json().
// Neither the parsed message nor its JSON is ever fully in memory, and each input part is released after conversion.
#pragma once

#include <google/protobuf/descriptor.h>

#include <memory>
#include <span>

#include "base/bytes.h"
#include "server/net/http.h"

namespace fairlead::gateway {

constexpr size_t kJsonPieceBytes = 48 << 10;        // A piece may exceed this by one key and value.
constexpr size_t kJsonBufferedBytesMax = 64 << 10;  // Encoded responses up to this size are not streamed.

// The concatenation of `parts` must be one protobuf response encoded by this server, with its fields in order. Returns
// null if the response is too small to stream, or is not a Range, DeleteRange or Txn response.
std::shared_ptr<net::BodySource> json_body(const google::protobuf::Descriptor& type, std::span<const Bytes> parts);

}  // namespace fairlead::gateway
