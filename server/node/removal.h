// What a member does that was removed, and what one says to the others after --force-new-cluster. To the forced member
// the others are removed. Among themselves they may be a healthy majority, which a word from outside must not end.
#pragma once

#include <functional>
#include <set>
#include <string>
#include <vector>

#include "server/node/membership_changes.h"
#include "server/node/publisher.h"
#include "server/node/replica.h"
#include "server/node/roster.h"

namespace fairlead::node {

class Removal {
 public:
  Removal(Replica& replica, const Roster& roster, Publisher& publisher, MembershipChanges& changes)
      : replica_(replica), roster_(roster), publisher_(publisher), changes_(changes) {}

  // This member was removed, and has sent what it had to: it is to be stopped for good.
  void set_on_removed(std::function<void()> on_removed) { on_removed_ = std::move(on_removed); }
  void leave_if_removed();
  void on_own_removal_reported(const std::string& why);

  // A peer has applied the removal of another member before this one.
  void on_removal_reported(MemberId id) { reported_.insert(id); }
  bool is_removed(MemberId id) const { return replica_.state().is_removed(id) || reported_.contains(id); }
  std::vector<MemberId> removed_by_majority() const;

  Result<Bytes> force_new_cluster();       // before Raft is restored
  bool forced() const { return forced_; }  // by this start
  bool forced_out(MemberId id) const;

 private:
  bool meets_quorum() const;
  void verify_removal(const std::string& why, io::Nanos since);
  void update_own_urls();

  Replica& replica_;
  const Roster& roster_;
  Publisher& publisher_;
  MembershipChanges& changes_;
  std::function<void()> on_removed_;
  std::set<MemberId> reported_;
  bool forced_ = false;
  bool verifying_ = false;
  bool denial_logged_ = false;
};

}  // namespace fairlead::node
