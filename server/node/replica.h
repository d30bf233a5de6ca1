// The state that all components of a node share: the replicated state machine, storage, Raft, the peer transport and
// the event loop. It does not depend on any of the components.
//
// Callbacks passed to guard(), post(), after() and run_on_worker(), and those of the store and the log, are dropped
// when the Replica is destroyed. The components are destroyed with it, so their callbacks may capture `this`.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "base/lifetime.h"
#include "server/io/io.h"
#include "server/node/config.h"
#include "server/node/errors.h"
#include "server/node/stages.h"
#include "server/node/start_guard.h"
#include "server/node/stats.h"
#include "server/peer/transport.h"
#include "server/raft/raft.h"
#include "server/state/state.h"
#include "server/storage/store.h"

namespace fairlead::node {

using Done = std::function<void(const Status& status)>;

// The progress of installing a Raft snapshot from the leader. Only the SnapshotInstall component modifies it.
struct InstallProgress {
  bool switching = false;    // data files are being replaced, so the in-memory key index may not match them
  raft::WriteSeq log_reset;  // the WAL write that empties the log; reset to 0 once that write is recorded as durable
  bool acknowledged = true;  // the last install was acknowledged to the sender
};

class Replica {
 public:
  Replica(const io::World& given, Config settings) : world(given), config(std::move(settings)) {}

  // Opens or creates the data directory and loads the state (recovery.cc). It blocks, and is called at startup.
  Result<storage::RecoveredLog> recover();
  // Call this after recover(). `forced_change` is the entry for --force-new-cluster, or empty.
  void restore_raft(storage::RecoveredLog recovered, Bytes forced_change);
  bool is_first_start() const { return first_start_; }
  // Loads the state as of the last flush to disk. Fails if this release is too old for it.
  Result<state::State> load_state(std::unique_ptr<mvcc::Keyspace> loaded) const;

  const state::State& state() const { return state_; }
  mvcc::Keyspace& keyspace() { return state_.keyspace(); }
  MemberId id() const { return store->identity().member; }
  ClusterId cluster_id() const { return store->identity().cluster; }
  std::string name_of(MemberId id) const;
  bool has_leader() const { return raft->leader().value != 0; }
  // The high bits count how often this member has started, so that a response to an earlier process never matches.
  uint64_t request_id_base() const { return start_guard->counter() << 40; }

  io::Nanos now() const { return world.loop->now(); }  // cached per event loop iteration
  io::Nanos now_precise() const { return world.loop->now_precise(); }
  io::Logger& logger() const { return *world.log; }
  std::function<void()> guard(std::function<void()> closure) const { return lifetime_.guard(std::move(closure)); }
  void post(std::function<void()> closure);
  io::TimerId after(io::Nanos delay, std::function<void()> closure);
  // Like after(), but may fire up to 20% early to share a wakeup with a Raft tick. This saves CPU on an idle member.
  io::TimerId after_about(io::Nanos delay, std::function<void()> closure);
  void run_on_worker(std::function<void()> work, std::function<void()> done);
  // Makes the event loop run another iteration without sleeping.
  void schedule_iteration();
  void begin_iteration() { iteration_scheduled_ = false; }

  void observe_request(state::Operation operation, bool succeeded, io::Nanos since) {
    stats.request.observe(operation, succeeded, static_cast<double>(now() - since) / 1e9);
  }

  // Stops the member with a fatal error. Only the first error is reported.
  void fatal(const Status& reason);
  bool failed() const { return failed_; }
  void set_on_fatal(Done on_fatal) { on_fatal_ = std::move(on_fatal); }

  io::World world;  // the I/O interfaces: event loop, network, disk, randomness, workers and logger
  const Config config;
  std::unique_ptr<storage::Store> store;
  std::unique_ptr<storage::Log> log;
  std::unique_ptr<raft::Raft> raft;
  std::unique_ptr<peer::Transport> transport;  // null until the node starts
  std::unique_ptr<StartGuard> start_guard;     // detects a data directory that was replaced by an older copy

  Stats stats;
  StageMarks marks;     // timestamps of request stages, for tracing (stages.h)
  Answering answering;  // timings of the request that is being answered; answering.since is 0 between requests
  InstallProgress install;
  io::Nanos last_tick = 0;  // the scheduled time of the last tick

  bool leaving = false;   // removed from the cluster
  bool stopping = false;  // new requests are refused
  bool stopped = false;   // no more iterations

 private:
  friend class Applier;  // the only class that applies entries and replaces the state

  state::State state_;
  Done on_fatal_;
  bool first_start_ = false;
  bool failed_ = false;
  bool iteration_scheduled_ = false;
  Lifetime lifetime_;  // disables pending callbacks on destruction
};

}  // namespace fairlead::node
