#include "server/node/node.h"

#include <algorithm>

#include "base/failpoint.h"
#include "server/node/memory_check.h"
#include "server/node/tick_interval.h"

namespace fairlead::node {
namespace {

constexpr uint64_t kManifestBytes = 4096;  // also keeps tools that divide by the size happy with an empty store
constexpr size_t kCacheChunksPerIteration = 16;
constexpr size_t kCountedKeysPerIteration = 4000;

// Returns true if applied writes fill the memory for a checkpoint, which cannot start until the log is durable or the
// store is free. Applying must then pause, or it could stay ahead of a slow log forever. A partly applied entry
// continues, because no checkpoint can start before it ends.
bool checkpoint_blocked(Replica& replica, const Checkpointer& checkpointer) {
  return (replica.state().applied() > replica.raft->durable_index() || replica.store->busy()) &&
         replica.keyspace().checkpoint_memory() >= checkpointer.memory_max() && !replica.keyspace().applying();
}

}  // namespace

// ---- an iteration

// Runs after all callbacks of an iteration. See ARCHITECTURE.md, "Life of a Put".
void Node::iterate() {
  iteration_.began = replica_->now();
  if (replica_->stopped) return;
  const io::Nanos began = replica_->now_precise();
  replica_->begin_iteration();
  reads_.begin_iteration();
  // A new leader names its term before it appends what has waited for a leader.
  // Retried proposals also go first.
  if (raft().soft_state() != leadership_.soft_state()) drain_ready();
  proposals_.submit();
  barrier_.submit();
  drain_ready();
  install_.acknowledge_if_log_kept();
  // A checkpoint that waited for the log must start before applying gets ahead of the log again.
  if (replica_->keyspace().checkpoint_memory() >= checkpointer_.memory_max()) checkpointer_.maybe_checkpoint();
  applier_.apply_committed();
  drain_ready();  // what applying released: more to hand out, reads that are through
  barrier_.release();
  membership_.run_tasks();
  reads_.take_turns();
  housekeeping();
  watches_.deliver();
  replica_->transport->flush();
  const auto took = static_cast<uint64_t>(replica_->now_precise() - began);
  replica_->stats.iteration_longest_ns = std::max(replica_->stats.iteration_longest_ns, took);
}

void Node::drain_ready() {
  while (!replica_->failed() && replica_->raft->has_ready()) {
    raft::Ready ready = replica_->raft->ready();
    if (!import_.before_write(ready)) return;
    if (ready.soft_state) on_soft_state(*ready.soft_state);
    if (ready.write_seq) write(ready);
    if (!ready.messages.empty() && is_leader()) FAILPOINT(raftBeforeLeaderSend);
    if (!ready.messages.empty() && !is_leader()) FAILPOINT(raftBeforeFollowerSend);
    for (raft::Message& message : ready.messages) {
      if (gate_.send(message)) continue;
      // Never sent, so certainly not appended: these may go again.
      if (const auto* forward = std::get_if<raft::Propose>(&message.body))
        proposals_.on_forwarded({forward->id, raft::ProposeError::kNotLeader, {}, {}});
    }
    for (raft::Entries& run : ready.committed) applier_.on_committed(std::move(run));
    for (const raft::ReadReady& read : ready.reads) barrier_.on_read_index(read);
    for (const raft::ProposeReply& reply : ready.forwarded) proposals_.on_forwarded(reply);
    for (const raft::ReadLogRequest& request : ready.read_log) log_writer_.read_old_entries(request);
    for (const raft::SnapshotRequest& request : ready.snapshots) senders_.send(request.to);
    if (ready.transfer_aborted) leadership_.finish_moves(MemberId());
    if (ready.transfer_aborted && replica_->stopping) finish_stop_soon();
    FAILPOINT(raftBeforeAdvance);
    replica_->raft->recycle(std::move(ready));
  }
  replica_->stats.proposals_committed = replica_->raft->commit().value;
}

void Node::write(const raft::Ready& ready) {
  if (ready.truncate_from) roster_.on_truncated(ready.truncate_from);
  if (ready.log_reset) install_.on_log_reset(ready.write_seq);
  for (const raft::Entries& run : ready.to_append)
    for (const raft::Entry& entry : run) on_appended(entry);
  log_writer_.submit(ready);
}

// What counts from the moment it is in the own log.
void Node::on_appended(const raft::Entry& entry) {
  if (state::is_of_kind(state::kEntryCommand, entry)) return;  // most entries
  gate_.on_appended(entry);
  versions_.on_appended(entry);
  if (entry.index > applied()) roster_.on_appended(entry);
}

void Node::on_applied(const state::Effects& effects, io::Nanos batch_began) {
  if (const auto* command = std::get_if<mvcc::Command>(&effects.change)) {
    watches_.on_applied(effects.result);
    lessor_.on_applied(*command, effects.result);
  } else if (std::holds_alternative<state::RevisionCopied>(effects.change)) {
    return watches_.on_applied(effects.result);  // The entry is not finished.
  } else if (const auto* copied = std::get_if<state::ReplicationApplied>(&effects.change)) {
    if (roles_.on_state_changed()) {
      lessor_.on_role_changed();
      watches_.on_role_changed();
    }
    watches_.on_applied(effects.result);
    if (copied->auth_changed) users_.on_state_loaded();
    if (copied->v2_index_before != state().v2().index()) v2_.on_state_replaced(copied->v2_index_before);
  } else if (std::holds_alternative<state::V2Applied>(effects.change)) {
    v2_.on_applied(effects.v2);
  } else if (const auto* auth = std::get_if<state::AuthChange>(&effects.change)) {
    users_.on_applied(*auth);
  } else if (const auto* alarm = std::get_if<state::AlarmCommand>(&effects.change)) {
    alarms_.on_applied(*alarm);
    space_.on_alarms_changed(*alarm);
  } else if (const auto* member = std::get_if<state::Member>(&effects.change)) {
    publisher_.on_applied(*member);
  } else if (const auto* change = std::get_if<state::MemberChange>(&effects.change)) {
    roster_.on_change_applied();
    membership_.on_applied(effects.envelope, *change);
    removal_.leave_if_removed();
  } else if (const auto* version = std::get_if<state::VersionChanged>(&effects.change)) {
    versions_.on_version_changed(*version);
  } else if (std::holds_alternative<state::FeatureLevelRaised>(effects.change)) {
    versions_.on_feature_level_raised();
    v2_.on_feature_level_raised();
  }
  if (effects.envelope.kind != state::kEntryMembers) proposals_.on_applied(effects, batch_began);
  lessor_.maybe_promote(leadership_.soft_state());
}

void Node::on_soft_state(const raft::SoftState& soft) {
  const raft::SoftState before = leadership_.soft_state();
  const bool led = before.role == raft::Role::kLeader, leads = soft.role == raft::Role::kLeader;
  leadership_.on_soft_state(soft);
  if (led && (!leads || soft.term != before.term)) lessor_.demote();
  if (soft.leader != before.leader) {
    peer_calls_.on_leader_changed(soft.leader);
    if (soft.leader.value != 0) leadership_.finish_moves(soft.leader);
  }
  if (soft.leader) proposals_.retry_submitted();
  if (leads && !led) {
    ++replica_->stats.elections_won;
    if (removal_.forced()) timelines_.branch_after_quorum_recovery();
    histories_.propose_term_leader();
    lessor_.maybe_promote(soft);
  } else if (!leads && replica_->stopping && soft.leader.value != 0) {
    finish_stop_soon();  // not before: until they know the successor, the others ask this member
  }
}

// Long work, cut into pieces: what is left causes another iteration.
void Node::housekeeping() {
  divide_memory();
  // A compaction waits for the checkpoint earlier than writes do, so that it does not stall them.
  bool more = !checkpointer_.behind(2) && applier_.compact_some();
  more |= replica_->keyspace().trim_histories(kCompactKeysPerIteration);
  more |= replica_->keyspace().pack_keys(kCompactKeysPerIteration);
  more |= replica_->keyspace().trim_cache(kCacheChunksPerIteration);
  more |= quotas_.count_some(kCountedKeysPerIteration);
  watches_.read_history();
  more |= watches_.hub().catching_up() && !installing();
  versions_.decide_version();
  versions_.raise_feature_level();
  timelines_.start_if_missing();
  checkpointer_.serve_pins();
  space_.count_local_writes();
  checkpointer_.maybe_checkpoint();
  checkpointer_.maybe_defragment();
  hasher_.serve_waiting();
  // Answers of this iteration may have brought new calls.
  more |= applier_.has_work() || proposals_.has_new() || barrier_.has_new();
  if (more || replica_->raft->has_ready()) replica_->schedule_iteration();
}

void Node::divide_memory() {
  memory_.update(watches_.hub().stats().bytes);
  watches_.set_memory_limits(memory_.watcher_bytes_max(), memory_.buffer_bytes_max() / 2);
  v2_.set_memory_left(saturating_sub(memory_.data_max(), memory_.data().total()));
  if (published()) {
    memory_.publish();
    space_.check_memory();
  }
  // No alarm protects a learner, or a member that replays its log with less memory than before.
  if (published() && !is_learner()) return;
  if (Status s = check_data_fits(config(), memory_.data()); !s.is_ok()) replica_->fatal(s);
}

void Node::schedule_tick() {
  const io::Nanos skipped = is_leader() ? leader_tick_interval(*replica_) - config().heartbeat_interval : 0;
  replica_->after(replica_->last_tick + skipped + config().heartbeat_interval - replica_->now(), [this, skipped] {
    replica_->last_tick += skipped;
    tick();
  });
}

void Node::tick() {
  if (replica_->stopped) return;
  io::Nanos now = replica_->now();
  io::Nanos late = now - replica_->last_tick - replica_->config.heartbeat_interval;
  if (late > replica_->config.election_timeout) {
    ++replica_->stats.stalls;
    replica_->logger().warn("the process was paused for longer than an election timeout",
                            {{"took-ms", (now - iteration_.began) / io::kMillisecond}});
  }
  log_writer_.tick();
  // A leader that cannot apply because its log is stalled would let its requests time out.
  if (is_leader() && applied() > raft().durable_index() && checkpoint_blocked(*replica_, checkpointer_) &&
      now - applier_.last_applied_at() > config().election_timeout &&
      replica_->raft->transfer_leader(raft().transfer_candidate()).is_ok())
    replica_->logger().warn("transferring leadership because a write to the WAL is stalled");
  if (replica_->raft->is_leader() && late > replica_->config.heartbeat_interval) ++replica_->stats.heartbeats_late;
  // Missed ticks are not made up for: what the others said meanwhile may not be read yet, and who stood still with this
  // member, as on a suspended machine, said nothing. Neither is a reason to elect, or to give up leading.
  replica_->last_tick =
      late < replica_->config.heartbeat_interval ? replica_->last_tick + replica_->config.heartbeat_interval : now;
  replica_->raft->tick();
  progress_.tick();
  leadership_.tick(progress_.apply_delay());
  proposals_.tick();
  barrier_.tick();
  peer_calls_.tick();
  membership_.tick();
  replacer_.tick();
  histories_.tick();
  users_.tick();
  v2_.tick();
  changes_.tick();
  leadership_.log_no_leader(now);
  schedule_tick();
}

// ---- another state

void Node::on_state_loaded() {
  users_.on_state_loaded();
  versions_.on_state_loaded();
  lessor_.on_state_loaded();
  if (roles_.on_state_changed()) watches_.on_role_changed();
}

// The index is about to go. Reads that come from now on wait for the next state.
void Node::end_reads() {
  reads_.before_state_replaced();
  hasher_.fail_waiting(err_leader_changed());
  watches_.end_history_reads();
  changes_.reset();
}

void Node::replace_state(state::State next) {
  watches_.before_state_replaced(next);
  const uint64_t v2_index = state().v2().index();
  applier_.replace_state(std::move(next));
  on_state_loaded();
  lessor_.maybe_promote(leadership_.soft_state());
  FAILPOINT(raftBeforeApplySnap);
  replica_->raft->installed_snapshot(applied(), state().applied_term(), state().configuration());
  FAILPOINT(raftAfterApplySnap);
  checkpointer_.on_state_replaced();
  quotas_.on_state_replaced();
  roster_.on_state_replaced();
  publisher_.on_state_replaced();
  v2_.on_state_replaced(v2_index);
  removal_.leave_if_removed();
}

// ---- start

Result<bool> Node::first_start(const io::World& world, const std::string& data_dir) {
  io::World copy = world;
  ASSIGN_OR_RETURN(std::optional<storage::Identity> known, storage::Store::peek(copy, data_dir));
  return !known;
}

Result<std::unique_ptr<Node>> Node::open(const io::World& world, Config config) {
  auto replica = std::make_unique<Replica>(world, std::move(config));
  ASSIGN_OR_RETURN(storage::RecoveredLog recovered, replica->recover());
  std::unique_ptr<Node> node(new Node(std::move(replica)));
  RETURN_IF_ERROR(node->restore(std::move(recovered)));
  return node;
}

Node::Node(std::unique_ptr<Replica> replica)
    : replica_(std::move(replica)),
      serving_gate_(*replica_),
      import_(*replica_),
      log_writer_(*replica_),
      progress_(*replica_, log_writer_),
      peer_calls_(*replica_),
      proposals_(*replica_),
      memory_(*replica_, proposals_),
      barrier_(*replica_, serving_gate_),
      applier_(*replica_,
               {.on_applied = [this](const state::Effects& effects, io::Nanos began) { on_applied(effects, began); },
                .awaits_repair = [this](const Status& why) { return repair_.apply_waits(why); },
                .backlog_full = [this] { return watches_.hub().backlog_full(); },
                .checkpoint_behind =
                    [this] { return checkpointer_.behind(1) || checkpoint_blocked(*replica_, checkpointer_); },
                .response_limit =
                    [this](const state::Envelope& entry) {
                      return proposals_.awaits(entry) ? std::optional(reads_.response_memory_available())
                                                      : std::nullopt;
                    }}),
      roster_(*replica_),
      watches_(*replica_, barrier_),
      reads_(*replica_, barrier_),
      v2_(*replica_, serving_gate_, proposals_),
      alarms_(*replica_, proposals_, barrier_),
      checkpointer_(*replica_, applier_,
                    {.log_bytes_max = [this] { return space_.log_bytes_max(); },
                     .oldest_snapshot = [this] { return senders_.oldest_needed(space_.catch_up_log_bytes_max()); },
                     .on_written = [this] { finish_stop(); }}),
      space_(*replica_, serving_gate_, proposals_, alarms_, checkpointer_, memory_),
      quotas_(*replica_, serving_gate_),
      roles_(*replica_, proposals_, space_),
      changes_(*replica_, space_),
      users_(*replica_, proposals_, space_),
      lessor_(*replica_, serving_gate_, import_, proposals_, barrier_, peer_calls_, space_),
      hasher_(*replica_, checkpointer_),
      corruption_(*replica_, import_, barrier_, peer_calls_, hasher_, v2_, alarms_),
      membership_(*replica_, proposals_, barrier_, peer_calls_, roster_, checkpointer_),
      replacer_(*replica_, membership_),
      leadership_(*replica_, import_, roster_, peer_calls_),
      versions_(*replica_, proposals_, roster_, checkpointer_),
      timelines_(*replica_, proposals_, versions_),
      publisher_(*replica_, proposals_),
      removal_(*replica_, roster_, publisher_, membership_),
      histories_(*replica_, proposals_, peer_calls_),
      gate_(*replica_, peer_calls_, roster_, versions_, publisher_, removal_, histories_),
      senders_(*replica_, checkpointer_),
      install_(*replica_, import_, applier_,
               {.end_reads = [this] { end_reads(); },
                .replace_state = [this](state::State next) { replace_state(std::move(next)); },
                .on_durable = [this] { receiver_.installed(); }}),
      repair_(*replica_, barrier_, peer_calls_, versions_, checkpointer_, senders_, install_,
              {.receiving = [this] { return receiver_.receiving(); },
               .installing = [this] { return receiver_.installing(); }}),
      receiver_(*replica_, install_, space_, repair_),
      scrubber_(replica_->world, store(), config().scrubber) {}

Status Node::restore(storage::RecoveredLog recovered) {
  on_state_loaded();
  import_.on_log_recovered(recovered.hard_state);
  checkpointer_.on_log_recovered(recovered.start);
  for (const raft::Entry& entry : recovered.entries) on_appended(entry);
  Bytes forced_change;
  if (config().force_new_cluster && !replica_->is_first_start()) {
    ASSIGN_OR_RETURN(forced_change, removal_.force_new_cluster());
  }
  replica_->restore_raft(std::move(recovered), std::move(forced_change));
  auto on_durable = [this](raft::WriteSeq upto) {
    log_writer_.on_durable(upto);
    install_.on_log_durable(upto);
  };
  replica_->log->set_callbacks(on_durable, [this](const Status& why) { replica_->fatal(why); });
  return {};
}

// Clients cannot renew their leases while the gate is closed, so every lease starts again when it opens.
void Node::set_gated(bool gated) {
  serving_gate_.set_closed(gated);
  if (iteration_.hook == 0) return;
  lessor_.on_role_changed();
  lessor_.maybe_promote(leadership_.soft_state());
}

void Node::start() {
  CHECK(iteration_.hook == 0, "node started twice");
  replica_->last_tick = iteration_.began = replica_->now_precise();  // recovery may have taken long
  peer_calls_.set_handler(kCallHashKv, [this](const PeerCall& call, std::string_view payload) {
    Repair::is_repair_request(payload) ? repair_.on_repair_request(call) : corruption_.on_peer_call(call, payload);
  });
  auto on_new_incarnation = [this] {
    proposals_.on_new_incarnation();
    membership_.fail_all(err_timeout());
  };
  gate_.start([this](std::unique_ptr<peer::Channel> channel) { receiver_.take(std::move(channel)); },
              on_new_incarnation);
  roster_.connect();
  iteration_.hook = replica_->world.loop->add_turn_hook([this] { iterate(); });
  schedule_tick();
  leadership_.start();
  histories_.start();
  membership_.start();
  lessor_.start();
  space_.start();
  checkpointer_.start(replica_->last_tick);
  watches_.schedule_progress();
  repair_.start();
  scrubber_.start();
  corruption_.start();
  if (config().initial_corrupt_check && !removal_.forced() && members().size() > 1 && applied().value > 0)
    corruption_.initial_check(replica_->now() + config().request_timeout(), [this] { publisher_.publish(); });
  else
    publisher_.publish();
  replica_->schedule_iteration();
}

// ---- stop

Node::~Node() {
  if (iteration_.hook != 0) replica_->world.loop->remove_turn_hook(iteration_.hook);
}

void Node::stop(std::function<void()> done) {
  if (std::exchange(replica_->stopping, true)) return replica_->world.loop->post(std::move(done));
  stop_.done = std::move(done);
  if (iteration_.hook == 0) return finish_stop();
  if (!leadership_.hand_over()) return finish_stop_soon();
  stop_.timer = replica_->after(config().election_timeout, [this] { finish_stop(); });
  replica_->schedule_iteration();
}

// Not inside an iteration, which may still have something to write.
void Node::finish_stop_soon() {
  replica_->post([this] { finish_stop(); });
}

// Called again as its steps complete: the checkpoint, then the log's durable mark. Does nothing before stop().
void Node::finish_stop() {
  if (replica_->stopped || !stop_.done) return;
  replica_->world.loop->cancel_timer(std::exchange(stop_.timer, 0));
  proposals_.fail_all(err_stopped());
  v2_.fail_queued(err_stopped());
  reads_.fail_all(err_stopped());
  membership_.fail_all(err_stopped());
  checkpointer_.serve_pins();
  hasher_.fail_waiting(err_stopped());
  checkpointer_.stop_cleaner();
  scrubber_.stop();
  if (checkpointer_.running() || installing() || store().busy()) {
    stop_.timer = replica_->after(10 * io::kMillisecond, [this] { finish_stop(); });
    return;
  }
  if (!stop_.checkpoint_tried && applied() != store().state().applied && applied() <= raft().durable_index()) {
    stop_.checkpoint_tried = true;
    checkpointer_.request();
    checkpointer_.maybe_checkpoint();
    if (checkpointer_.running()) return finish_stop();
  }
  replica_->stopped = true;
  senders_.close();
  receiver_.close();
  repair_.stop();
  replica_->log->stop(replica_->guard([this] { std::exchange(stop_.done, nullptr)(); }));
}

// ---- status

bool Node::is_learner() const {
  auto it = members().find(replica_->id());
  return it != members().end() && it->second.is_learner;
}

NodeStatus Node::status() const {
  NodeStatus out;
  out.cluster = replica_->cluster_id();
  out.member = replica_->id();
  out.leader = raft().leader() ? raft().leader() : raft().failover().suspect();
  out.term = replica_->raft->term();
  out.raft_index = replica_->raft->commit();
  out.applied = applied();
  out.is_learner = is_learner();
  out.revision = replica_->keyspace().revision();
  mvcc::KeyspaceStats k = replica_->keyspace().stats();
  const uint64_t in_use = state::quota_usage(keyspace());
  out.db_size_in_use_bytes = kManifestBytes + in_use;  // never 0: etcd's is not
  out.db_size_bytes = kManifestBytes + std::max(replica_->store->stats().bytes + k.bytes_tail, in_use);
  out.db_quota_bytes =
      replica_->config.quota_bytes < 0 ? replica_->config.quota_bytes : static_cast<int64_t>(space_.quota_bytes());
  return out;
}

std::optional<Stages> Node::stages() const {
  if (replica_->answering.since == 0) return std::nullopt;
  return replica_->marks.of(replica_->answering, replica_->now_precise());
}

}  // namespace fairlead::node
