#include "server/bootstrap/quorum_probe.h"

#include <algorithm>

#include "base/join.h"
#include "base/text.h"

namespace fairlead::server {

QuorumProbe::QuorumProbe(const io::World& world, const JoinQuestion::TlsOf& tls, ClusterId cluster, MemberId self,
                         const state::MemberMap& members, std::function<void(Status)> done)
    : cluster_(cluster), done_(std::move(done)) {
  auto voters = static_cast<size_t>(
      std::count_if(members.begin(), members.end(), [](const auto& m) { return !m.second.is_learner; }));
  auto own = members.find(self);
  bool votes = own != members.end() && !own->second.is_learner;
  needed_ = voters / 2 + 1 - (votes ? 1 : 0);
  for (const auto& [id, member] : members) {
    if (id == self || member.is_learner) continue;
    const std::string name = member.name.empty() ? hex(id.value) : member.name;
    for (const std::string& url : member.peer_urls) {
      auto request =
          request_members(world, tls, url, kQuorumProbeTimeout,
                          [this, peer = id, name](const auto& response) { on_response(peer, name, response); });
      if (!request.is_ok()) continue;  // Without a peer certificate, the other members would reject this one anyway.
      requests_.push_back(*std::move(request));
      ++pending_requests_;
    }
  }
  if (pending_requests_ == 0) world.loop->post(lifetime_.guard([this] { finish(); }));
}

void QuorumProbe::on_response(MemberId id, const std::string& name, const Result<net::HttpResponse>& response) {
  --pending_requests_;
  if (response.is_ok() && response->status == 200 &&
      net::header_of(*response, "x-etcd-cluster-id") == hex(cluster_.value))
    reachable_[id] = name;
  if (done_ && (pending_requests_ == 0 || has_quorum())) finish();
}

void QuorumProbe::finish() {
  auto done = std::exchange(done_, nullptr);
  if (!has_quorum()) return done({});
  std::vector<std::string> names;
  for (const auto& [id, name] : reachable_) names.push_back(name);
  done(failed_precondition(
      "--force-new-cluster is refused: this member and its reachable peers (" + join(names, ", ") +
      ") are a majority of the cluster, and the flag would remove them. Use it only after a permanent loss of quorum. "
      "Start without the flag; to remove this member from the cluster, use 'member remove'"));
}

}  // namespace fairlead::server
