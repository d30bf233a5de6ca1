// Observes the members and their messages for the v2 checker. It records the index of each change, the clock that each
// timestamp came from, and the earliest time at which the cluster could enable v2 by raising its feature level.
//
// Invariants: all members record the same event for an index. No v2 entry is sent before an entry that raises the
// level, and none reaches an older release.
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

  void observe();  // must be called long before the event history overflows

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
  std::set<std::pair<Term, Index>> entries_;  // v2 entries that have reached a member
};

}  // namespace fairlead::sim::v2
