// Presents the data of a discovery token (one cluster's size and registered members) as the keys of etcd's v3 discovery
// protocol. The data is kept in the v2 store; these keys are only a view of it.
//
//   /_etcd/registry/TOKEN/_config/size
//   /_etcd/registry/TOKEN/members/MEMBER
//
// The v2 store's indexes serve as revisions. All functions except fill_header() are pure.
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

// A key range as in etcd's requests: an empty `end` selects only `key`.
struct KeyRange {
  std::string key, end;

  // Returns NAME if the entire range is under /_etcd/registry/NAME, and otherwise an empty view.
  std::string_view name() const;
  std::string_view token() const { return leading_token(name()); }
  bool contains(std::string_view other) const { return end.empty() ? other == key : key <= other && other < end; }
};

// Returns the v3 key that represents a v2 node of a token, if there is one.
std::optional<mvccpb::KeyValue> key_value_of(const v2::Node& node);
// Returns the keys in creation order.
std::vector<mvccpb::KeyValue> key_values_in(const Token& token, const KeyRange& range);

void fill_header(const node::Node& node, etcdserverpb::ResponseHeader& header);
Rejection key_outside_token();  // Returns the error for a key that is not under any token.

}  // namespace fairlead::discovery_service
