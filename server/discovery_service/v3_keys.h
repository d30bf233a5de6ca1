// A token as the keys that the v3 discovery protocol reads. They are a view of the v2 tree, and not in the keyspace.
//
//   /_etcd/registry/TOKEN/_config/size
//   /_etcd/registry/TOKEN/members/MEMBER
//
// A revision is an index of the tree. Functions of their arguments only, but for the header.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "proto/rpc.pb.h"
#include "server/discovery_service/rejection.h"
#include "server/discovery_service/token.h"
#include "server/node/node.h"

namespace fairlead::discovery_service {

constexpr std::string_view kV3Prefix = "/_etcd/registry/";
constexpr std::string_view kV3Members = "/members/";

// As etcd's requests give one: an empty `end` means `key` alone.
struct KeyRange {
  std::string key, end;

  // NAME, if /_etcd/registry/NAME holds the whole range. Otherwise empty.
  std::string_view name() const;
  std::string_view token() const { return leading_token(name()); }
  bool contains(std::string_view other) const { return end.empty() ? other == key : key <= other && other < end; }
};

// The key that a file of a token stands for, if any.
std::optional<mvccpb::KeyValue> key_value_of(const v2::Node& node);
// In the order of their creation.
std::vector<mvccpb::KeyValue> key_values_in(const Token& token, const KeyRange& range);

void fill_header(const node::Node& node, etcdserverpb::ResponseHeader& header);
Refusal outside_a_token();

}  // namespace fairlead::discovery_service
