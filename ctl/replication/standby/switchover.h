// A planned switchover, as a state machine. Every attempt starts at kInspect, which finds out how far earlier ones got.
//
//   kInspect -> kCompare -> kFence -> kDrain -> kAwaitStop -> kPromote -> kDone
//
// A promotion needs the ID of the switchover to be pending on the target, and is requested only after the source was
// demoted with that ID. An abort cancels the ID before it reverts that demotion. An ID is never prepared twice.
#pragma once

#include <functional>
#include <string>
#include <utility>

#include "ctl/replication/standby/replicator.h"

namespace fairlead::replicator {

constexpr int64_t kRevisionBumpDefault = 1'000'000'000;

class Switchover {
 public:
  struct Options {
    std::function<bool()> isolation_confirmed = {};  // whether the user has stated that no client can reach the source
    uint64_t timeline = 0;                           // the source's, if the user has named it
  };

  Switchover(Environment& env, Source& source, Connection& target, Options options)
      : env_(env),
        source_(source),
        target_(target),
        options_(std::move(options)),
        replicator_(env, source, target, {}) {}

  // Changes nothing. Returns false if the switchover has already happened.
  Result<bool> check();
  // These continue from any state that an earlier run has left, and retry until the time is up.
  Status run(int64_t timeout_ms);
  Status abort(int64_t timeout_ms);
  // For an unreachable target, which may have been promoted. The source starts a new timeline.
  Status force_abort();

  bool started() const { return id_ != 0; }  // whether the source may have been demoted by run()

 private:
  enum class Phase : uint8_t {
    kInspect,
    kCompare,    // hashes all keys while the source still serves clients
    kFence,      // prepares the target, and makes the source reject writes
    kDrain,      // copies the last changes, and compares the clusters
    kAwaitStop,  // only for etcd, whose fence does not stop reads and keepalives
    kPromote,
    kDone,
  };

  Status attempt();
  void check_invariants(Phase phase) const;
  Result<Phase> step(Phase phase);
  Result<Phase> inspect();
  Result<Phase> compare_while_serving();
  Result<Phase> fence();
  Result<Phase> drain();
  Result<Phase> await_stop();

  bool confirmed() const { return options_.isolation_confirmed && options_.isolation_confirmed(); }
  bool source_isolated() { return source_.fence_stops_clients() || confirmed() || source_.stopped().is_yes(); }
  Status check_finished(const ClusterStatus& target);
  Status check_fence();
  Result<ClusterStatus> last_source_status();
  Status finish(RoleRequest::Action action);
  Status cancel();
  Status attempt_abort();

  Environment& env_;
  Source& source_;
  Connection& target_;
  const Options options_;
  Replicator replicator_;
  int64_t deadline_ = 0;
  uint64_t id_ = 0;
  bool demoted_ = false;
  int64_t hashed_ = 0;  // The keys are equal up to this revision.
  int comparisons_ = 0;

  // The state of one attempt.
  ClusterStatus fenced_;  // the source's final position
  bool drained_ = false;  // The target was found to be equal to the source at that position.
};

}  // namespace fairlead::replicator
