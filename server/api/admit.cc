// What holds for every call, whatever its method: versions are counted, and who asked for a leader gets an error where
// there is none (metadata "hasleader", clientv3's WithRequireLeader).
#include <algorithm>

#include "base/text.h"
#include "server/api/api.h"

namespace fairlead::api {
namespace {

constexpr size_t kStreamsLook = 1024;      // this many, and ended ones are dropped between looks
constexpr int kLooksWithoutLeaderMax = 3;  // election timeouts, as etcd: a stream costs more to open again than a call

}  // namespace

Status Api::admit_call(net::ServerCall& call, const Bytes* request) {
  if (Status s = served_here(call.path()); !s.is_ok()) return s;
  std::string_view version = call.metadata("client-api-version");
  if (!version.empty() && !is_utf8(version)) return {Code::kInvalidArgument, "etcdserver: invalid client api version"};
  count_client_version(request != nullptr, version);
  bool needs_leader = call.metadata("hasleader") == "true";
  if (needs_leader && !node_.has_leader()) return node::err_no_leader();
  if (request) return {};
  if (streams_.size() >= streams_look_at_) {
    std::erase_if(streams_, [](const OpenStream& stream) { return stream.call->done(); });
    streams_look_at_ = std::max(kStreamsLook, 2 * streams_.size());
  }
  streams_.push_back({call.ref(), needs_leader});
  return {};
}

void Api::count_client_version(bool unary, std::string_view version) {
  if (version.empty()) version = "unknown";
  if (version.size() > kClientVersionBytesMax) version = "other";
  size_t known = 0;
  for (ClientVersion& v : client_versions_) {
    if (v.unary != unary) continue;
    if (v.version == version) {
      ++v.calls;
      return;
    }
    known += v.version != "other";
  }
  if (known >= kClientVersionsMax && version != "other") return count_client_version(unary, "other");
  client_versions_.push_back({unary, std::string(version), 1});
}

void Api::end_streams(const Status& why, const std::function<bool(const OpenStream&)>& which) {
  std::vector<net::CallRef> ended;  // what ends may open others
  std::erase_if(streams_, [&](const OpenStream& stream) {
    if (!which(stream)) return false;
    ended.push_back(stream.call);
    return true;
  });
  for (net::CallRef& call : ended) call->finish(why);
}

void Api::watch_for_a_leader() {
  leader_timer_ = world_.loop->add_timer(world_.loop->now() + node_.config().election_timeout, [this] {
    std::erase_if(streams_, [](const OpenStream& stream) { return stream.call->done(); });
    looks_without_leader_ = node_.has_leader() ? 0 : looks_without_leader_ + 1;
    if (looks_without_leader_ >= kLooksWithoutLeaderMax)
      end_streams(node::err_no_leader(), [](const OpenStream& stream) { return stream.needs_leader; });
    if (fenced())
      end_streams(state::err_fenced(), [this](const OpenStream& s) { return !served_here(s.call->path()).is_ok(); });
    watch_for_a_leader();
  });
}

}  // namespace fairlead::api
