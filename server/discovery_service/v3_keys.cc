#include "server/discovery_service/v3_keys.h"

#include <utility>

#include "base/text.h"

namespace fairlead::discovery_service {

std::string_view KeyRange::name() const {
  if (!key.starts_with(kV3Prefix)) return {};
  const std::string_view directory = std::string_view(key).substr(0, key.find('/', kV3Prefix.size()));
  const bool inside = end.empty() || (key < end && end <= prefix_end(directory));
  return inside ? directory.substr(kV3Prefix.size()) : std::string_view();
}

std::optional<mvccpb::KeyValue> key_value_of(const v2::Node& node) {
  const std::string_view token = token_of_path(node.path);
  std::string key = std::string(kV3Prefix).append(token);
  if (node.path == path_of(token, kSizeKey))
    key.append(kSizeKey);
  else if (!node.dir && v2::parent_of(node.path) == path_of(token) && !member_id_of(node).starts_with('_'))
    key.append(kV3Members).append(member_id_of(node));
  else
    return std::nullopt;
  mvccpb::KeyValue out;
  out.set_key(std::move(key));
  out.set_value(std::string(node.value));
  out.set_create_revision(static_cast<int64_t>(node.created_index));
  out.set_mod_revision(static_cast<int64_t>(node.modified_index));
  out.set_version(1);
  return out;
}

std::vector<mvccpb::KeyValue> key_values_in(const Token& token, const KeyRange& range) {
  std::vector<mvccpb::KeyValue> out;
  auto add = [&](const v2::Node& node) {
    std::optional<mvccpb::KeyValue> kv = key_value_of(node);
    if (kv && range.contains(kv->key())) out.push_back(*std::move(kv));
  };
  add(token.size_node);
  for (const v2::Node& entry : token.entries) add(entry);
  return out;
}

void fill_header(const node::Node& node, etcdserverpb::ResponseHeader& header) {
  header.set_cluster_id(node.cluster_id().value);
  header.set_member_id(node.member_id().value);
  header.set_revision(static_cast<int64_t>(node.state().v2().index()));
  header.set_raft_term(node.raft().term().value);
}

Rejection key_outside_token() {
  return {Reason::kForbidden, "only keys below /_etcd/registry/TOKEN are served, with a token from /new?size=N"};
}

}  // namespace fairlead::discovery_service
