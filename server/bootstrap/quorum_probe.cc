#include "server/bootstrap/quorum_probe.h"

#include <algorithm>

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
    size_t peer = peers_.size();
    peers_.push_back({(member.name.empty() ? hex(id.value) : member.name), false});
    for (const std::string& url : member.peer_urls) {
      auto page = ask_member(world, tls, url, kQuorumProbeTimeout,
                             [this, peer](const Result<net::HttpResponse>& answer) { answered(peer, answer); });
      if (!page.is_ok()) continue;  // no certificate of its own: then the others would not talk to it either
      pages_.push_back(*std::move(page));
      ++open_;
    }
  }
  if (open_ > 0) return;
  world.loop->post([this, alive = alive_] {
    if (*alive) finish();
  });
}

void QuorumProbe::answered(size_t peer, const Result<net::HttpResponse>& answer) {
  --open_;
  if (answer.is_ok() && answer->status == 200)
    for (const auto& [name, value] : answer->headers)
      if (name == "x-etcd-cluster-id" && value == hex(cluster_.value)) peers_[peer].answered = true;
  auto there = static_cast<size_t>(std::count_if(peers_.begin(), peers_.end(), [](const Peer& p) { return p.answered; }));
  if (done_ && (open_ == 0 || (needed_ > 0 && there >= needed_))) finish();
}

void QuorumProbe::finish() {
  std::string names;
  size_t there = 0;
  for (const Peer& peer : peers_) {
    if (!peer.answered) continue;
    ++there;
    names += (names.empty() ? "" : ", ") + peer.text;
  }
  auto done = std::exchange(done_, nullptr);
  if (needed_ == 0 || there < needed_) return done({});
  done(failed_precondition(
      "--force-new-cluster is refused: with this member, those that answer (" + names +
      ") are a majority of the cluster, and the flag would remove them. It is for a cluster that has lost its majority for "
      "good. Start without it; to take this member out of the cluster, use 'member remove'"));
}

}  // namespace fairlead::server
