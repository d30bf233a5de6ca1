// A planned switchover: prepare the target, demote the source, drain, compare, and promote the target.
//
// A promotion needs the ID of the switchover to be pending on the target, and is requested only after the source was
// demoted with that ID. An abort cancels the ID before it reverts that demotion. An ID is never prepared twice.
#pragma once

#include <string>

#include "server/replicator/replicator.h"

namespace fairlead::replicator {

constexpr int64_t kRevisionBumpDefault = 1'000'000'000;

class Switchover {
 public:
  Switchover(Environment& env, Source& source, Connection& target)
      : env_(env), source_(source), target_(target), replicator_(env, source, target) {}

  // Changes nothing. Returns false if the switchover has already happened.
  Result<bool> check();
  // These continue from any state that an earlier run has left, and retry until the time is up.
  Status run(int64_t timeout_ms);
  Status abort(int64_t timeout_ms);
  // For an unreachable target, which may have been promoted. The source starts a new timeline.
  Status force_abort();

  bool started() const { return id_ != 0; }  // whether the source may have been demoted by run()

 private:
  Status attempt();
  Status cancel();
  Result<ClusterStatus> last_source_status();
  Status check_finished(const ClusterStatus& target);
  Status compare_while_serving();
  Result<ClusterStatus> demote();
  Status drain(const ClusterStatus& source);
  Status wait_until_isolated(const ClusterStatus& source);
  Status finish(RoleRequest::Action action, int64_t revision, uint64_t index);
  Status attempt_abort();

  Environment& env_;
  Source& source_;
  Connection& target_;
  Replicator replicator_;
  int64_t deadline_ = 0;
  uint64_t id_ = 0;
  bool demoted_ = false;
  int64_t hashed_ = 0;  // The keys are equal up to this revision.
  int comparisons_ = 0;
};

}  // namespace fairlead::replicator
