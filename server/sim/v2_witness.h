// Collects evidence for the simulation's check of the etcd v2 API: the v2 index of each change, the clock that each
// timestamp came from, and when the cluster first proposed to enable v2. v2 is enabled by raising the feature level,
// the version of formats and protocols that all members support.
//
// It checks three things. All members record the same event for a v2 index. No Raft entry with a v2 write is sent
// before the entry that enables v2. No v2 write reaches a member that runs a release without v2 support.
#pragma once

#include <array>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "server/sim/cluster.h"
#include "server/sim/v2_evidence.h"

namespace fairlead::sim::v2 {

using ReportFailure = std::function<void(std::string)>;  // reports a violation

class Witness {
 public:
  Witness(Cluster* cluster, Evidence* evidence, ReportFailure fail);

  void observe();  // reads each member's new v2 events; call it often, as members keep only the latest ones

 private:
  void read_event(size_t machine, const node::Node& node, uint64_t index);
  void received(const node::Node& by, const raft::Message& message);
  void check_may_see_v2(const node::Node& by);
  void record_timestamp(MemberId sender, const raft::Entry& entry, std::string_view payload);

  Cluster* cluster_;
  Evidence* evidence_;  // receives the observations
  ReportFailure fail_;
  std::vector<std::string> records_;             // the encoded form of evidence_->applied
  std::array<uint64_t, kMachines> read_upto_{};  // the last index read from each member
  std::map<MemberId, size_t> machines_;          // the simulated host of each member
  std::set<std::pair<Term, Index>> entries_;     // v2 entries that have reached a member
};

}  // namespace fairlead::sim::v2
