// Looks into the members and at their messages, for the judge of the v2 API: which change has which index, whose clock
// a stamp is from, and when the feature level could rise.
//
// Invariants: all members record the same event for an index. No v2 entry is sent before an entry that raises the
// level, and none reaches an older program.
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

using Wrong = std::function<void(std::string)>;

class Witness {
 public:
  Witness(Cluster* cluster, Evidence* evidence, Wrong wrong);

  void look();  // far more often than the history fills

 private:
  void read_event(size_t machine, const node::Node& node, uint64_t index);
  void received(const node::Node& by, const raft::Message& message);
  void check_may_see_v2(const node::Node& by);
  void note_stamp(MemberId sender, const raft::Entry& entry, std::string_view payload);

  Cluster* cluster_;
  Evidence* evidence_;
  Wrong wrong_;
  std::vector<std::string> records_;             // of evidence_->applied
  std::array<uint64_t, kMachines> read_upto_{};  // index
  std::map<MemberId, size_t> machines_;
  std::set<std::pair<Term, Index>> entries_;  // of v2, that have reached a member
};

}  // namespace fairlead::sim::v2
