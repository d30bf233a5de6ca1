// --force-new-cluster removes all other members. It is for a cluster that has lost its majority for good, and a mistake
// anywhere else: so the others are asked first whether they are there.
//
// All at the same time, by the page /members of their peer ports; kQuorumProbeTimeout for all. Threads: the loop.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "server/bootstrap/join.h"
#include "server/state/membership.h"

namespace fairlead::server {

constexpr io::Nanos kQuorumProbeTimeout = 3 * io::kSecond;

class QuorumProbe {
 public:
  // `done` runs once on the loop, not inside this call: ok, or who answers where those make a majority with this member.
  QuorumProbe(const io::World& world, const JoinQuestion::TlsOf& tls, ClusterId cluster, MemberId self,
              const state::MemberMap& members, std::function<void(Status)> done);
  ~QuorumProbe() { *alive_ = false; }

 private:
  struct Peer {
    std::string text;  // for people
    bool answered = false;
  };
  void answered(size_t peer, const Result<net::HttpResponse>& answer);
  void finish();

  ClusterId cluster_;
  size_t needed_ = 1;  // of the others
  std::function<void(Status)> done_;
  std::vector<Peer> peers_;
  std::vector<std::unique_ptr<net::HttpExchange>> pages_;  // one for each URL
  size_t open_ = 0;
  std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);
};

}  // namespace fairlead::server
