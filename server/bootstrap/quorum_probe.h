// Checks that --force-new-cluster is not used on a cluster that still has a quorum, because the flag removes all other
// members. It requests /members from all peers in parallel, within kQuorumProbeTimeout. Runs on the event loop.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "base/lifetime.h"
#include "server/bootstrap/join.h"
#include "server/state/membership.h"

namespace fairlead::server {

constexpr io::Nanos kQuorumProbeTimeout = 3 * io::kSecond;

class QuorumProbe {
 public:
  // `done` runs once, never inside this call. It gets an error if this member and the reachable peers form a quorum.
  QuorumProbe(const io::World& world, const JoinQuestion::TlsOf& tls, ClusterId cluster, MemberId self,
              const state::MemberMap& members, std::function<void(Status)> done);

 private:
  void on_response(MemberId id, const std::string& name, const Result<net::HttpResponse>& response);
  bool has_quorum() const { return needed_ > 0 && reachable_.size() >= needed_; }
  void finish();

  ClusterId cluster_;
  size_t needed_ = 1;  // the number of peers that form a quorum with this member
  std::function<void(Status)> done_;
  std::map<MemberId, std::string> reachable_;                 // the names of the peers that responded
  std::vector<std::unique_ptr<net::HttpExchange>> requests_;  // one for each URL
  size_t pending_requests_ = 0;
  Lifetime lifetime_;  // disables pending callbacks on destruction
};

}  // namespace fairlead::server
