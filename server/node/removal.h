// Handles the removal of this member, and --force-new-cluster. A member started with that flag tells all other members
// that they were removed. Those members may still form a healthy majority, so each of them ignores the report as long
// as it is connected to a quorum.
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

  // The callback runs once this member is removed and has sent its final messages. The member must then shut down.
  void set_on_removed(std::function<void()> on_removed) { on_removed_ = std::move(on_removed); }
  void leave_if_removed();
  void on_local_removal_reported(const std::string& reason);  // called when a peer says that this member was removed

  // Records that a peer has applied the removal of `id`, which is not applied locally yet.
  void on_removal_reported(MemberId id) { reported_.insert(id); }
  bool is_removed(MemberId id) const { return replica_.state().is_removed(id) || reported_.contains(id); }
  std::vector<MemberId> removed_by_majority() const;  // all removed members except those that are forced_out()

  Result<Bytes> force_new_cluster();       // returns the change that removes all others; call before Raft is restored
  bool forced() const { return forced_; }  // whether this process forced a new cluster
  bool forced_out(MemberId id) const;      // whether --force-new-cluster removed the member

 private:
  bool quorum_connected() const;
  void verify_removal(const std::string& reason, io::Nanos since);  // shuts down unless a quorum connects in time
  void update_peer_urls();

  Replica& replica_;
  const Roster& roster_;
  Publisher& publisher_;
  MembershipChanges& changes_;
  std::function<void()> on_removed_;
  std::set<MemberId> reported_;
  bool forced_ = false;
  bool verifying_ = false;
  bool denial_logged_ = false;  // the warning about an ignored removal report was logged
};

}  // namespace fairlead::node
