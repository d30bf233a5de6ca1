// What all collaborators of a node stand on: this member's copy of the state, its disk, Raft, the connections to its
// peers, and the event loop. It knows none of the collaborators.
//
// What is given to guard(), post(), after() and run_on_worker() is dropped with the Replica, as are the results of
// store and log. The collaborators are destroyed with it, so their callbacks may capture `this`.
#pragma once

#include <functional>
#include <memory>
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

// Written by SnapshotInstall alone.
struct InstallProgress {
  bool switching = false;    // the index in memory and the segments on disk may not belong together
  raft::WriteSeq log_reset;  // the write that restarts the log behind the snapshot, until the manifest confirms it
  bool acknowledged = true;  // the sender knows that the last snapshot is installed
};

class Replica {
 public:
  Replica(const io::World& given, Config settings) : world(given), config(std::move(settings)) {}

  // Blocking, at the start (recovery.cc). Opens the data directory, or makes it, and loads the state.
  Result<storage::RecoveredLog> recover();
  // After recover(). `forced_change`: the entry of --force-new-cluster, or empty.
  void restore_raft(storage::RecoveredLog recovered, Bytes forced_change);
  bool is_first_start() const { return first_start_; }
  // The state of the store's manifest, if this program may serve it.
  Result<state::State> load_state(std::unique_ptr<mvcc::Keyspace> loaded) const;

  const state::State& state() const { return state_; }
  mvcc::Keyspace& keyspace() { return state_.keyspace(); }
  MemberId id() const { return store->identity().member; }
  ClusterId cluster_id() const { return store->identity().cluster; }
  std::string name_of(MemberId id) const;
  bool has_leader() const { return raft->leader().value != 0; }
  // The incarnation is in the high bits, so that an answer to an earlier process never matches.
  uint64_t request_id_base() const { return start_guard->counter() << 40; }

  io::Nanos now() const { return world.loop->now(); }
  io::Nanos now_precise() const { return world.loop->now_precise(); }
  io::Logger& logger() const { return *world.log; }
  std::function<void()> guard(std::function<void()> closure) const { return lifetime_.guard(std::move(closure)); }
  void post(std::function<void()> closure);
  io::TimerId after(io::Nanos delay, std::function<void()> closure);
  // For periodic work: up to a fifth earlier, if it then shares the wakeup of a tick. Wakeups are an idle member's CPU.
  io::TimerId after_about(io::Nanos delay, std::function<void()> closure);
  void run_on_worker(std::function<void()> work, std::function<void()> done);
  // Work is left over: the loop does not sleep before the next iteration.
  void schedule_iteration();
  void begin_iteration() { iteration_scheduled_ = false; }

  void observe_request(state::Operation operation, bool succeeded, io::Nanos since) {
    stats.request.observe(operation, succeeded, static_cast<double>(now() - since) / 1e9);
  }

  // Ends the member. Only the first reason is reported.
  void fatal(const Status& why);
  bool failed() const { return failed_; }
  void set_on_fatal(Done on_fatal) { on_fatal_ = std::move(on_fatal); }

  io::World world;
  const Config config;
  std::unique_ptr<storage::Store> store;
  std::unique_ptr<storage::Log> log;
  std::unique_ptr<raft::Raft> raft;
  std::unique_ptr<peer::Transport> transport;  // from the start on
  std::unique_ptr<StartGuard> start_guard;

  Stats stats;
  StageMarks marks;
  Answering answering;  // since is 0 outside of a request's callback
  InstallProgress install;
  io::Nanos last_tick = 0;  // when it was due

  bool leaving = false;   // removed from the cluster
  bool stopping = false;  // new requests are refused
  bool stopped = false;   // no more iterations

 private:
  friend class Applier;  // alone applies entries and replaces the state

  state::State state_;
  Done on_fatal_;
  bool first_start_ = false;
  bool failed_ = false;
  bool iteration_scheduled_ = false;
  Lifetime lifetime_;
};

}  // namespace fairlead::node
