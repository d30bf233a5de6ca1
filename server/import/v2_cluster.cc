#include "server/import/v2_cluster.h"

#include <algorithm>
#include <charconv>
#include <utility>

#include "base/proto_message.h"
#include "server/import/fields.h"

namespace fairlead::import {
namespace {

constexpr std::string_view kVersion = "/0/version", kMembers = "/0/members/", kRemoved = "/0/removed_members/";
constexpr std::string_view kAttributes = "/attributes", kRaftAttributes = "/raftAttributes";
constexpr uint32_t kVersionSet = 1300, kAttributesSet = 1301;  // the same writes as requests of the v3 API
enum ChangeType : uint64_t { kAdd = 0, kRemove = 1, kUpdate = 2, kAddLearner = 3 };

uint64_t id_after(std::string_view prefix, std::string_view path) {
  uint64_t id = 0;
  std::from_chars(path.data() + prefix.size(), path.data() + path.size(), id, 16);
  return id;
}

bool is_attributes(std::string_view path) { return path.starts_with(kMembers) && path.ends_with(kAttributes); }

}  // namespace

void V2Cluster::load(std::string_view path, std::string_view value) {
  if (path == kVersion) version_ = value;
  if (path.starts_with(kRemoved)) removed_.insert(id_after(kRemoved, path));
  if (!path.starts_with(kMembers)) return;
  const nlohmann::json said = parse_json(value);
  const uint64_t id = id_after(kMembers, path);
  bolt::EtcdMember& member = members_[id];
  member.id = id;
  if (path.ends_with(kRaftAttributes)) {
    member.peer_urls = strings_of(said, "peerURLs");
    member.learner = json_flag(said, "isLearner");
  } else {
    member.name = json_text(said, "name");
    member.client_urls = strings_of(said, "clientURLs");
  }
}

bool V2Cluster::is_changed_by(const WalEntry& entry) {
  if (entry.type != 0) return true;
  if (!entry.v2) return entry.request == kVersionSet || entry.request == kAttributesSet;
  const V2Request request = parse_v2_request(entry.data);
  return request.method == "PUT" && (request.path == kVersion || is_attributes(request.path));
}

uint64_t V2Cluster::apply(const WalEntry& entry) {
  if (entry.type != 0) return entry.type == 1 ? change_members(entry.data) : 0;
  if (entry.v2) {
    const V2Request request = parse_v2_request(entry.data);
    if (request.path != kVersion && !members_.contains(id_after(kMembers, request.path))) return 0;
    load(request.path, request.value);
    return 1;
  }
  const Message request(Message(entry.data).bytes(entry.request));
  if (entry.request == kAttributesSet) {
    const auto member = members_.find(request.number(1));
    if (member == members_.end()) return 0;
    member->second.name = Message(request.bytes(2)).text(1);
    member->second.client_urls.clear();
    for_each_field(request.bytes(2), [&](const ProtoField& field) {
      if (field.number == 2) member->second.client_urls.emplace_back(field.bytes);
    });
    return 1;
  }
  version_ = request.text(1);
  return 1;
}

// raftpb.ConfChange. etcd checks one when it applies it, so the log also holds those that fail.
uint64_t V2Cluster::change_members(std::string_view change) {
  const Message message(change);
  const uint64_t type = message.number(2), id = message.number(3);
  const nlohmann::json context = parse_json(message.bytes(4));
  const std::vector<std::string> urls = strings_of(context, "peerURLs");
  const auto member = members_.find(id);
  const bool adds = type == kAdd || type == kAddLearner, promotes = adds && json_flag(context, "isPromote");
  if (removed_.contains(id) || (member == members_.end()) != (adds && !promotes)) return 0;
  if (promotes) return std::exchange(member->second.learner, false) ? 1 : 0;
  if (type == kRemove) {
    members_.erase(member);
    removed_.insert(id);
    return 2;
  }
  if (type > kAddLearner || is_any_url_in_use(urls, id)) return 0;
  if (type == kUpdate) {
    member->second.peer_urls = urls;
    return 1;
  }
  const bool learner = json_flag(context, "isLearner");  // etcd up to 3.5 allows one learner
  if (learner && std::ranges::any_of(members_, [](const auto& m) { return m.second.learner; })) return 0;
  members_[id] = {id, json_text(context, "name"), urls, {}, learner};
  return 1;
}

bool V2Cluster::is_any_url_in_use(const std::vector<std::string>& peer_urls, uint64_t except) const {
  return std::ranges::any_of(members_, [&](const auto& m) {
    return m.first != except && std::ranges::find_first_of(peer_urls, m.second.peer_urls) != peer_urls.end();
  });
}

void V2Cluster::export_to(bolt::EtcdState& state) const {
  state.members.clear();
  for (const auto& [id, member] : members_) state.members.push_back(member);
  state.removed.assign(removed_.begin(), removed_.end());
  state.cluster_version = version_;
}

}  // namespace fairlead::import
