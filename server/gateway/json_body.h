// A large response with keys and values, printed piece by piece as its client reads. The text is that of to_json().
// Neither the parsed message nor its JSON is ever whole in memory, and each part is released once it is printed.
#pragma once

#include <google/protobuf/descriptor.h>

#include <memory>
#include <span>

#include "base/bytes.h"
#include "server/net/http.h"

namespace fairlead::gateway {

constexpr size_t kJsonPieceBytes = 48 << 10;     // and at most one key with its value
constexpr size_t kJsonWholeBytesMax = 64 << 10;  // encoded

// `parts` are one encoded message of ours, cut anywhere, with its fields in order. Null if it is small, or is not the
// response of Range, DeleteRange or Txn.
std::shared_ptr<net::BodySource> json_body(const google::protobuf::Descriptor& type, std::span<const Bytes> parts);

}  // namespace fairlead::gateway
