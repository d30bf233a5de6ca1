// One member's Raft node. It owns a Replica and the collaborators that stand on it, and says in which order they act:
// in an iteration of the event loop, at a tick, after an entry is applied, and when the state is replaced.
//
// Threads: the loop owns everything. A callback runs on the loop, once, unless the node is destroyed before. It does
// not run inside the call unless its function says so. Make the Node before the net::Server, so that the answers of an
// iteration leave in it.
//
// Errors are etcd's, to the letter, where a client sees them. What ends the process (a failed write of log, manifest or
// directory; being refused as removed or amnesiac) is reported once to on_fatal.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "server/node/alarm_changes.h"
#include "server/node/applier.h"
#include "server/node/change_feed.h"
#include "server/node/checkpointer.h"
#include "server/node/corruption_checker.h"
#include "server/node/hasher.h"
#include "server/node/history_guard.h"
#include "server/node/leadership.h"
#include "server/node/lessor.h"
#include "server/node/log_writer.h"
#include "server/node/member_replacer.h"
#include "server/node/membership_changes.h"
#include "server/node/memory_monitor.h"
#include "server/node/peer_calls.h"
#include "server/node/peer_gate.h"
#include "server/node/progress_monitor.h"
#include "server/node/proposals.h"
#include "server/node/publisher.h"
#include "server/node/quotas.h"
#include "server/node/read_barrier.h"
#include "server/node/reads.h"
#include "server/node/removal.h"
#include "server/node/repair.h"
#include "server/node/replica.h"
#include "server/node/role_changes.h"
#include "server/node/roster.h"
#include "server/node/snapshot_install.h"
#include "server/node/snapshot_receiver.h"
#include "server/node/snapshot_senders.h"
#include "server/node/space_monitor.h"
#include "server/node/timelines.h"
#include "server/node/users.h"
#include "server/node/v2_store.h"
#include "server/node/version_monitor.h"
#include "server/node/watches.h"

namespace fairlead::node {

struct NodeStatus {
  ClusterId cluster;
  MemberId member;
  MemberId leader;
  Term term;
  Index raft_index;  // committed
  Index applied;
  bool is_learner = false;
  int64_t revision = 1;
  uint64_t db_size_bytes = 0;         // segments, and what waits in memory to be written there
  uint64_t db_size_in_use_bytes = 0;  // logical bytes of records
  int64_t db_quota_bytes = 0;         // of those; negative: none
};

class Node {
 public:
  // Blocking: the directory holds no member yet.
  static Result<bool> first_start(const io::World& world, const std::string& data_dir);
  // Blocking: recovers the directory (or makes it, at a first start) and loads the index.
  static Result<std::unique_ptr<Node>> open(const io::World& world, Config config);
  ~Node();
  Node(const Node&) = delete;
  Node& operator=(const Node&) = delete;

  void set_on_fatal(Done on_fatal) { replica_->set_on_fatal(std::move(on_fatal)); }
  void set_on_removed(std::function<void()> on_removed) { removal_.set_on_removed(std::move(on_removed)); }
  void on_published(std::function<void()> callback) { publisher_.on_published(std::move(callback)); }
  void start();
  // Hands leadership over, and continues to serve requests until stop(). Call it after start().
  void prepare_to_stop(std::function<void()> done) { leadership_.prepare_to_stop(std::move(done)); }
  // Orderly: hands leadership over, writes a checkpoint and a durable mark. Requests end with kUnavailable.
  void stop(std::function<void()> done);
  // A connection on the peer port that begins with peer_magic().
  static std::string_view peer_magic() { return peer::kMagic; }
  void accept_peer(std::unique_ptr<io::Stream> stream, std::string first) {
    if (!replica_->stopping) replica_->transport->accept(std::move(stream), std::move(first));
  }

  // A write, checked by the caller (mvcc::check). Its views need to live only during the call. Without a caller it is
  // anonymous. It goes to the proposals if there is space for it.
  void propose(const state::Caller& caller, const mvcc::Command& command, ApplyDone done, CallActive active = {}) {
    if (quotas_.admit(caller, command, done)) space_.admit(caller, command, std::move(done), std::move(active));
  }
  void propose(const mvcc::Command& command, ApplyDone done, CallActive active = {}) {
    propose(state::Caller(), command, std::move(done), std::move(active));
  }
  Status transfer_leader(MemberId to) { return replica_->raft->transfer_leader(to); }

  // Other requests go to their collaborator.
  Proposals& proposals() { return proposals_; }
  ReadBarrier& barrier() { return barrier_; }
  Reads& reads() { return reads_; }
  Watches& watches() { return watches_; }
  Lessor& lessor() { return lessor_; }
  V2Store& v2() { return v2_; }
  Users& users() { return users_; }
  AlarmChanges& alarm_changes() { return alarms_; }
  MembershipChanges& membership() { return membership_; }
  Leadership& leadership() { return leadership_; }
  VersionMonitor& versions() { return versions_; }
  Checkpointer& checkpointer() { return checkpointer_; }
  SpaceMonitor& space() { return space_; }
  Quotas& quotas() { return quotas_; }
  MemoryMonitor& memory() { return memory_; }
  Hasher& hasher() { return hasher_; }
  RoleChanges& roles() { return roles_; }
  void set_gated(bool gated);
  Timelines& timelines() { return timelines_; }
  const Timelines& timelines() const { return timelines_; }
  ChangeFeed& changes() { return changes_; }
  PeerCalls& peer_calls() { return peer_calls_; }

  // For metrics, pages and the simulator.
  const Proposals& proposals() const { return proposals_; }
  const MemoryMonitor& memory() const { return memory_; }
  const ProgressMonitor& progress() const { return progress_; }
  const Reads& reads() const { return reads_; }
  const Watches& watches() const { return watches_; }
  const V2Store& v2() const { return v2_; }
  const VersionMonitor& versions() const { return versions_; }
  const Checkpointer& checkpointer() const { return checkpointer_; }
  const storage::Scrubber& scrubber() const { return scrubber_; }
  const RoleChanges& roles() const { return roles_; }
  bool gated() const { return serving_gate_.rejects_clients(); }
  Status check_gate() const { return serving_gate_.check(); }
  const ChangeFeed& changes() const { return changes_; }
  const Roster& roster() const { return roster_; }
  const state::State& state() const { return replica_->state(); }
  const mvcc::Keyspace& keyspace() const { return state().keyspace(); }
  const state::MemberMap& members() const { return state().members(); }
  Index applied() const { return state().applied(); }
  const Config& config() const { return replica_->config; }
  const raft::Raft& raft() const { return *replica_->raft; }
  const storage::Store& store() const { return *replica_->store; }
  const storage::Log& log() const { return *replica_->log; }
  const peer::Transport& transport() const { return *replica_->transport; }
  const StartGuard& start_guard() const { return *replica_->start_guard; }
  const Stats& stats() const { return replica_->stats; }
  ClusterId cluster_id() const { return replica_->cluster_id(); }
  MemberId member_id() const { return replica_->id(); }
  NodeStatus status() const;
  // Stays true during a failover, so that calls that require a leader wait for the next one.
  bool has_leader() const { return replica_->has_leader() || raft().failover().active(); }
  bool is_leader() const { return replica_->raft->is_leader(); }
  bool is_learner() const;
  bool published() const { return publisher_.published(); }
  bool ready() const { return published() && !replica_->stopping; }
  bool draining() const { return leadership_.preparing_to_stop(); }
  bool installing() const { return replica_->install.switching; }  // a snapshot; nothing is applied meanwhile
  // Where the time of the request went whose callback runs right now; nothing outside of one.
  std::optional<Stages> stages() const;
  // The longest iteration since the last call.
  uint64_t take_iteration_longest_ns() { return std::exchange(replica_->stats.iteration_longest_ns, 0); }

 private:
  explicit Node(std::unique_ptr<Replica> replica);
  Status restore(storage::RecoveredLog recovered);

  void iterate();
  void drain_ready();
  void write(const raft::Ready& ready);
  void housekeeping();
  void divide_memory();
  void schedule_tick();
  void tick();
  void on_soft_state(const raft::SoftState& soft);
  void on_appended(const raft::Entry& entry);
  void on_applied(const state::Effects& effects, io::Nanos batch_began);
  void on_state_loaded();
  void end_reads();
  void replace_state(state::State next);
  void finish_stop();
  void finish_stop_soon();

  // Each knows only those above it. The few calls upwards go through hooks, which the constructor sets.
  const std::unique_ptr<Replica> replica_;
  ServingGate serving_gate_;
  EtcdImport import_;
  LogWriter log_writer_;
  ProgressMonitor progress_;
  PeerCalls peer_calls_;
  Proposals proposals_;
  MemoryMonitor memory_;
  ReadBarrier barrier_;
  Applier applier_;
  Roster roster_;
  Watches watches_;
  Reads reads_;
  V2Store v2_;
  AlarmChanges alarms_;
  Checkpointer checkpointer_;
  SpaceMonitor space_;
  Quotas quotas_;
  RoleChanges roles_;
  ChangeFeed changes_;
  Users users_;
  Lessor lessor_;
  Hasher hasher_;
  CorruptionChecker corruption_;
  MembershipChanges membership_;
  MemberReplacer replacer_;
  Leadership leadership_;
  VersionMonitor versions_;
  Timelines timelines_;
  Publisher publisher_;
  Removal removal_;
  HistoryGuard histories_;
  PeerGate gate_;
  SnapshotSenders senders_;
  SnapshotInstall install_;
  Repair repair_;
  SnapshotReceiver receiver_;
  storage::Scrubber scrubber_;

  struct Iteration {
    uint64_t hook = 0;    // 0: not started
    io::Nanos began = 0;  // the last one
  } iteration_;
  struct Stop {
    std::function<void()> done;
    io::TimerId timer = 0;
    bool checkpoint_tried = false;
  } stop_;
};

}  // namespace fairlead::node
