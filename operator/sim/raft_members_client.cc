// Handles the operator's requests to simulated members like server/api and server/node. Where those would wait,
// simulated time advances during the call.
#include <algorithm>

#include "operator/sim/raft_members.h"
#include "operator/sim/raft_members_process.h"
#include "server/state/replacement.h"

namespace fairlead::apisim {
namespace {

using member::Changed;
using state::MemberChange;

constexpr char kVersion[] = "3.7.1";
constexpr int64_t kDbSizeBytes = 20480;
constexpr int kHeartbeatsPerCall = 20;     // a call outlasts an election, as kChangeTimeoutMs does
constexpr int64_t kHealthyAfterMs = 5000;  // minimum connection age, like the server's kHealthInterval
constexpr size_t kLearnersMax = 1;
constexpr double kLearnerReady = 0.9;  // of the leader's log

Status no_answer() { return Status(Code::kDeadlineExceeded, "no answer"); }
Status not_for_learners() { return failed_precondition("etcdserver: rpc not supported for learner"); }

bool is_learner(const MemberProcess& process) {
  const auto self = process.state().members.find(process.id());
  return self != process.state().members.end() && self->second.is_learner;
}

std::vector<member::ListedMember> listed(const state::MemberMap& members) {
  std::vector<member::ListedMember> out;
  for (const auto& [id, m] : members) out.push_back({id, m.name, m.peer_urls, m.is_learner});
  return out;
}

member::Answer status_of(const MemberProcess& process) {
  member::Answer out;
  out.answered = true;
  out.cluster_id = process.data().cluster;
  out.member_id = process.id();
  out.leader_id = process.raft().leader();
  out.term = process.raft().term();
  out.applied = process.state().applied;
  out.learner = is_learner(process);
  out.version = kVersion;
  out.db_size_bytes = kDbSizeBytes;
  if (!out.leader_id) out.errors.push_back("etcdserver: no leader");
  return out;
}

Result<MemberChange> request_of(const member::Change& change) {
  MemberChange out;
  out.kind = change.kind == member::ChangeKind::kAddLearner ? MemberChange::Kind::kAdd
             : change.kind == member::ChangeKind::kPromote  ? MemberChange::Kind::kPromote
             : change.kind == member::ChangeKind::kUpdate   ? MemberChange::Kind::kUpdate
                                                            : MemberChange::Kind::kRemove;
  out.id = change.id;
  out.replaces = change.replaces;
  out.request_id = change.guards.request_id;
  out.expected_members = change.guards.expected_members;
  out.fence = change.guards.fence;
  if (out.request_id.size() > state::kRequestIdBytesMax) {
    return invalid_argument("fairlead: a request id has at most " + std::to_string(state::kRequestIdBytesMax) +
                            " bytes");
  }
  if (!change.peer_urls.empty()) {
    out.peer_urls = state::tidy_peer_urls(change.peer_urls);
    RETURN_IF_ERROR(state::check_peer_urls(out.peer_urls));
  }
  if (out.kind != MemberChange::Kind::kAdd) return out;
  out.id = MemberId();
  out.is_learner = true;
  out.peer_urls = state::tidy_peer_urls(change.peer_urls);
  RETURN_IF_ERROR(state::check_peer_urls(out.peer_urls));
  return out;
}

const state::ChangeLog::Done* find_done(const MemberProcess& leader, const MemberChange& change) {
  const auto& all = leader.state().changes.done;
  const auto it =
      std::find_if(all.begin(), all.end(), [&](const auto& d) { return d.request_id == change.request_id; });
  return change.request_id.empty() || it == all.end() ? nullptr : &*it;
}

Status check_learner_ready(const MemberProcess& leader, MemberId id) {
  const std::vector<raft::MemberProgress> all = leader.raft().progress();
  const auto it = std::find_if(all.begin(), all.end(), [id](const auto& p) { return p.id == id; });
  if (it == all.end()) return id == leader.id() ? Status() : state::err_member_not_found();
  const double match = it->lost ? 0 : static_cast<double>(it->match.value);
  const bool ready = match / static_cast<double>(leader.raft().last_index().value) >= kLearnerReady;
  return ready ? Status() : state::err_learner_not_ready();
}

Status check(const MemberProcess& leader, const MemberChange& change, int64_t now_ms) {
  const ClusterState& state = leader.state();
  RETURN_IF_ERROR(state::check_guards(state.members, state.changes, change));
  if (change.kind == MemberChange::Kind::kPromote) RETURN_IF_ERROR(check_learner_ready(leader, change.id));
  state::Connections connections;
  connections.self = leader.id();
  connections.any = [&](MemberId id) { return leader.linked(id); };
  connections.healthy = [&](MemberId id) {
    const std::optional<int64_t> since = leader.linked_since_ms(id);
    return since && now_ms - *since >= kHealthyAfterMs;
  };
  if (change.replaces) RETURN_IF_ERROR(state::check_replacement(state.members, state.changes, change, connections));
  RETURN_IF_ERROR(state::check_quorum_kept(state.members, change, connections));
  return state::check_change(state.members, state.removed, change, kLearnersMax);
}

}  // namespace

// The first voter that serves both the member list and the probe provides the result. Learners serve neither.
void RaftMembers::probe_cluster(const std::string& name, MemberProcess& process, member::Round* round) {
  if (round->list.answered && round->write.answered) return;
  const ReadId read = process.read();
  const std::optional<MemberProcess::LogPosition> probe = process.propose_probe();
  deliver_messages();
  if (!round->list.answered && process.has_read(read)) {
    round->list = {true, true, name, "", listed(process.state().members)};
  }
  if (!round->write.answered && probe && process.has_applied(*probe)) {
    round->write = {true, true, name, "", process.state().changes.fence};
  }
}

member::Round RaftMembers::ask(const std::string& scope, const std::vector<member::Target>& targets, int64_t now_ms) {
  member::Round round;
  for (const member::Target& target : targets) {
    member::Answer answer;
    Status failure = unavailable("the member has no address yet");
    MemberProcess* process = target.endpoint.empty() ? nullptr : find_process(target, &failure);
    if (process != nullptr) {
      answer = status_of(*process);
      answer.fairlead_version = "0.3.0";
      answer.revision = clients_[process->data().token].revision_base + static_cast<int64_t>(process->state().writes);
      failure = answer.learner ? not_for_learners() : no_answer();  // for the member list and the probe
      if (!answer.learner) probe_cluster(target.name, *process, &round);
    } else {
      answer.error = failure.message();
    }
    answer.name = target.name;
    answer.asked = !target.endpoint.empty();
    if (answer.asked) {
      const std::string error = target.name + ": " + std::string(failure.message());
      round.list.asked = round.write.asked = true;
      if (!round.list.answered && round.list.error.empty()) round.list.error = error;
      if (!round.write.answered && round.write.error.empty()) round.write.error = error;
    }
    round.answers.push_back(std::move(answer));
  }
  if (round.list.answered) round.replication = replication;
  silences_.note(scope, targets, round.answers, now_ms);
  return round;
}

Result<Changed> RaftMembers::change(const member::Target& voter, const member::Change& change) {
  return run_with_faults([&] { return execute(voter, change); });
}

Result<Changed> RaftMembers::run_with_faults(const std::function<Result<Changed>()>& execute) {
  ++changes_;
  const std::optional<Fault> fault = choose_fault_ ? choose_fault_(changes_) : std::nullopt;
  if (!fault) return execute();
  ++faults_hit_;
  const bool crashes = fault->kind == FaultKind::kCrashBefore || fault->kind == FaultKind::kCrashAfter;
  if (fault->kind == FaultKind::kUnavailable) return unavailable("simulated: the member cannot be reached");
  if (fault->kind == FaultKind::kConflict) {
    return failed_precondition("simulated: the members are not those that were expected");
  }
  // After a crash or timeout, the outcome is unknown to the caller.
  if (fault->kind == FaultKind::kCrashAfter || fault->kind == FaultKind::kTimeoutApplied) (void)execute();
  if (!crashes) return no_answer();
  if (crash_) crash_();
  return Status(Code::kCancelled, "this client was stopped by a simulated crash");
}

Result<Changed> RaftMembers::execute(const member::Target& voter, const member::Change& change) {
  Status error;
  MemberProcess* receiver = find_process(voter, &error);
  if (receiver == nullptr) return error;
  if (is_learner(*receiver)) return not_for_learners();
  if (change.kind == member::ChangeKind::kMoveLeader) return move_leader(*receiver, change.id);
  ASSIGN_OR_RETURN(MemberChange request, request_of(change));
  ASSIGN_OR_RETURN(const MemberId id, change_members(*receiver, std::move(request)));
  return Changed{id, listed(receiver->state().members)};
}

Result<Changed> RaftMembers::move_leader(MemberProcess& receiver, MemberId to) {
  if (!receiver.raft().is_leader()) return failed_precondition("etcdserver: not leader");
  const auto it = receiver.state().members.find(to);
  if (it == receiver.state().members.end() || it->second.is_learner) {
    return failed_precondition("etcdserver: bad leader transferee");
  }
  if (to == receiver.id()) return Changed{to, {}};
  RETURN_IF_ERROR(receiver.transfer_leader(to));
  if (wait_until([&] { return receiver.raft().leader() == to; })) return Changed{to, {}};
  return Status(Code::kUnknown, "etcdserver: request timed out, leader transfer took too long");
}

// The leader validates and appends the change. The contacted member responds after applying it.
Result<MemberId> RaftMembers::change_members(MemberProcess& receiver, MemberChange change) {
  Result<MemberId> answer = MemberId();  // without an entry
  std::optional<MemberProcess::LogPosition> position;
  const bool decided = wait_until([&] {
    MemberProcess* leader = receiver.leader();
    if (leader == nullptr || !leader->is_established_leader()) return false;
    const ReadId quorum = leader->read();
    deliver_messages();
    if (!leader->has_read(quorum)) return false;
    if (const state::ChangeLog::Done* done = find_done(*leader, change)) {
      answer = done->member;
      if (done->kind != change.kind) {
        answer = failed_precondition("fairlead: the request id was used for another change");
      }
      return true;
    }
    if (Status refused = check(*leader, change, server_.time_ms()); !refused.is_ok()) {
      answer = refused;
      return true;
    }
    if (change.kind == MemberChange::Kind::kAdd) {
      const ClusterState& state = leader->state();
      change.id = state::added_member_id(state.members, state.removed, change.peer_urls, server_.time_ms() / 1000);
    }
    const Result<raft::Proposed> proposed = leader->propose_change(change);
    if (!proposed.is_ok()) return false;  // leadership is being handed over
    position = {proposed->term, proposed->first_index};
    return true;
  });
  if (!decided) return no_answer();
  if (!position) return answer;
  if (!wait_until([&] { return receiver.has_applied(*position); })) return no_answer();
  return change.id;
}

// As server/node/member_replacer.cc. A step that fails is tried again at the next tick.
void RaftMembers::continue_replacement(MemberProcess& leader) {
  const ClusterState& state = leader.state();
  if (!state.changes.replacement || !leader.is_established_leader() || !leader.has_quorum()) return;
  const auto linked = [&](MemberId id) { return leader.linked(id); };
  const auto in_sync = [&](MemberId id) { return linked(id) && check_learner_ready(leader, id).is_ok(); };
  const auto step = state::next_step(state.members, *state.changes.replacement, {leader.id(), linked, in_sync});
  if (step.kind == state::ReplacementStep::Kind::kTransferLeader) leader.step_down();
  if (step.kind == state::ReplacementStep::Kind::kChange && check(leader, step.change, server_.time_ms()).is_ok())
    (void)leader.propose_change(step.change);
}

Result<member::AuthState> RaftMembers::auth_state(const member::Target& voter, const std::string& password) {
  Status error;
  const MemberProcess* receiver = find_process(voter, &error);
  if (receiver == nullptr) return error;
  const std::string& known = clients_[receiver->data().token].root_password;
  return member::AuthState{!known.empty(), !known.empty() && known == password};
}

Status RaftMembers::set_auth(const member::Target& voter, const std::string& password) {
  return run_with_faults([&]() -> Result<Changed> {
           Status error;
           const MemberProcess* receiver = find_process(voter, &error);
           if (receiver == nullptr) return error;
           clients_[receiver->data().token].root_password = password;
           return Changed{};
         })
      .status();
}

bool RaftMembers::wait_until(const std::function<bool()>& done) {
  deliver_messages();
  for (int i = 0; i < kHeartbeatsPerCall; ++i) {
    if (done()) return true;
    advance_time();
  }
  return done();
}

}  // namespace fairlead::apisim
