// --force-new-cluster removes all other members. It is for a cluster that has lost its majority for good, and a mistake
// anywhere else: so the others are asked first whether they are there.
//
// All at the same time, by the page /members of their peer ports; kQuorumProbeTimeout for all. Threads: the loop.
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
  // `done` runs once on the loop, not inside this call: ok, or who answers where those make a majority with this member.
  QuorumProbe(const io::World& world, const JoinQuestion::TlsOf& tls, ClusterId cluster, MemberId self,
              const state::MemberMap& members, std::function<void(Status)> done);

 private:
  void on_response(MemberId id, const std::string& name, const Result<net::HttpResponse>& response);
  bool has_quorum() const { return needed_ > 0 && reachable_.size() >= needed_; }
  void finish();

  ClusterId cluster_;
  size_t needed_ = 1;  // of the others
  std::function<void(Status)> done_;
  std::map<MemberId, std::string> reachable_;
  std::vector<std::unique_ptr<net::HttpExchange>> requests_;  // one for each URL
  size_t open_ = 0;
  Lifetime lifetime_;
};

}  // namespace fairlead::server
