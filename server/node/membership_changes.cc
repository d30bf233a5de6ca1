#include "server/node/membership_changes.h"

#include <algorithm>
#include <optional>
#include <vector>

#include "base/codec.h"
#include "base/planted.h"
#include "base/text.h"
#include "server/state/replacement.h"

namespace fairlead::node {
namespace {

constexpr io::Nanos kChangeRetry = 50 * io::kMillisecond;
constexpr io::Nanos kHealthInterval = 5 * io::kSecond;  // how long a connection must have been up, as in etcd
constexpr double kLearnerReady = 0.9;                   // required fraction of the leader's log, as in etcd

// The leader's response to a forwarded change.
enum Outcome : uint8_t {
  kAppended = 0,  // the call completes when the entry is applied
  kRefused = 1,   // rejected permanently; a status follows
  kAgain = 2,     // not appended; retry
  kDone = 3,      // it was done before, under the same request id; the change follows
};

std::string_view change_name(state::MemberChange::Kind kind) {
  switch (kind) {
    case state::MemberChange::Kind::kAdd:
      return "added a member";
    case state::MemberChange::Kind::kRemove:
      return "removed a member";
    case state::MemberChange::Kind::kUpdate:
      return "updated a member's peer URLs";
    case state::MemberChange::Kind::kPromote:
      return "promoted a member";
    case state::MemberChange::Kind::kAlone:
      return "removed all other members";
  }
  return "?";
}

std::string outcome(Outcome what) { return std::string(1, static_cast<char>(what)); }

std::string refusal(const Status& status) {
  std::string out = outcome(kRefused);
  put_fixed(out, static_cast<uint8_t>(status.code()));
  put_lengthed(out, status.message());
  return out;
}

std::string done_before(state::MemberChange change, MemberId member) {
  change.id = member;
  std::string out = outcome(kDone);
  put_lengthed(out, state::encode_change(change));
  return out;
}

std::string encode_request(uint64_t request, io::Nanos time_left, const state::MemberChange& change) {
  std::string payload;
  put_fixed(payload, request);
  put_varint(payload, static_cast<uint64_t>(std::max<io::Nanos>(0, time_left)));
  put_lengthed(payload, state::encode_change(change));
  return payload;
}

}  // namespace

void MembershipChanges::start() {
  peer_calls_.set_handler(kCallMemberChange, std::bind_front(&MembershipChanges::on_peer_call, this));
}

// ---- the member that received the request

void MembershipChanges::change(state::MemberChange change, io::Nanos deadline, ChangeDone done, CallActive active) {
  Status refused;
  bool has_urls = change.kind == state::MemberChange::Kind::kAdd || change.kind == state::MemberChange::Kind::kUpdate;
  // The URLs of an update keep their order, as in etcd.
  for (std::string& url : change.peer_urls) url = state::tidy_peer_urls({url}).front();
  if (change.kind == state::MemberChange::Kind::kAdd)
    change.peer_urls = state::tidy_peer_urls(std::move(change.peer_urls));
  if (has_urls) refused = state::check_peer_urls(change.peer_urls);
  if (change.request_id.size() > state::kRequestIdBytesMax)
    refused = invalid_argument("fairlead: a request id must be at most " + std::to_string(state::kRequestIdBytesMax) +
                               " bytes");
  if (change.replaces && replica_.state().feature_level() < state::kLevelReplace)
    refused = {Code::kUnimplemented,
               "fairlead: not all members have run a release with ReplaceMember yet: use member remove and member add"};
  if (replica_.stopping) refused = err_stopped();
  if (calls_.size() >= kMemberCallsMax) refused = err_too_many_requests();
  if (!refused.is_ok()) {
    replica_.post([done = std::move(done), refused] { done(refused, nullptr); });
    return;
  }
  io::Nanos latest = replica_.now() + replica_.config.request_timeout();
  if (deadline > 0) latest = std::min(latest, deadline);
  uint64_t id = proposals_.next_request_id();
  calls_.emplace(id, Call{std::move(change), latest, std::move(done), std::move(active)});
  forward_to_leader(id);
}

void MembershipChanges::forward_to_leader(uint64_t id) {
  auto it = calls_.find(id);
  if (it == calls_.end() || replica_.stopping) return;
  const Call& call = it->second;
  if (has_ended(call.active)) return replica_.post([this, id] { finish(id, err_canceled(), nullptr); });
  if (replica_.raft->is_leader())
    return add_task({replica_.id(), kCallMemberChange, 0}, id, call.change, call.deadline);
  if (!replica_.transport->connected(replica_.raft->leader())) return retry_later(id);
  peer_calls_.call_leader(kCallMemberChange, encode_request(id, call.deadline - replica_.now(), call.change),
                          [this, id](const Status& status, std::string_view reply) {
                            // If the call fails, the outcome is unknown. Wait for the entry or the deadline.
                            if (status.is_ok()) on_outcome(id, reply);
                          });
}

void MembershipChanges::retry_later(uint64_t id) {
  replica_.after(kChangeRetry, [this, id] { forward_to_leader(id); });
}

void MembershipChanges::on_outcome(uint64_t id, std::string_view reply) {
  Reader in(reply);
  switch (in.fixed<uint8_t>()) {
    case kAppended:
      return;
    case kAgain:
      return retry_later(id);
    case kDone: {
      Result<state::MemberChange> change = state::decode_change(in.lengthed());
      if (!in.ok() || !change.is_ok()) return;
      // The response may refer to a change that is not applied locally yet.
      return barrier_.wait([this, id, change = *change](const Status& status) { finish(id, status, &change); });
    }
    default: {
      auto code = static_cast<Code>(in.fixed<uint8_t>());
      Status status(code, std::string(in.lengthed()));
      if (in.ok()) finish(id, status, nullptr);
    }
  }
}

void MembershipChanges::on_applied(const state::Envelope& envelope, const state::MemberChange& change) {
  replica_.logger().info(change_name(change.kind), {{"member-id", hex(change.id.value)},
                                                    {"name", replica_.name_of(change.id)},
                                                    {"members", replica_.state().members().size()},
                                                    {"index", replica_.state().applied().value}});
  if (change.replaces)
    replica_.logger().info("started replacing a member",
                           {{"member-id", hex(change.replaces.value)}, {"new-member-id", hex(change.id.value)}});
  const uint64_t id = envelope.request;
  if (envelope.proposer != replica_.id() || !calls_.contains(id)) return;
  if (change.kind != state::MemberChange::Kind::kPromote || change.id == replica_.id())
    return finish(id, Status(), &change);
  // The client may contact the promoted member next, so wait until that member has applied the promotion.
  peer_calls_.call(change.id, kCallMemberChange, encode_request(id, 0, change), replica_.config.election_timeout,
                   [this, id, change](const Status&, std::string_view) { finish(id, Status(), &change); });
}

void MembershipChanges::finish(uint64_t id, const Status& status, const state::MemberChange* change) {
  auto it = calls_.find(id);
  if (it == calls_.end()) return;
  ChangeDone done = std::move(it->second.done);
  calls_.erase(it);
  done(status, change);
}

void MembershipChanges::tick() {
  std::vector<uint64_t> late;
  for (const auto& [id, call] : calls_)
    if (call.deadline <= replica_.now()) late.push_back(id);
  for (uint64_t id : late) finish(id, err_timeout(), nullptr);
}

void MembershipChanges::fail_all(const Status& reason) {
  tasks_.clear();
  while (!calls_.empty()) finish(calls_.begin()->first, reason, nullptr);
}

// ---- the leader

void MembershipChanges::on_peer_call(const PeerCall& call, std::string_view payload) {
  Reader in(payload);
  auto request = in.fixed<uint64_t>();
  io::Nanos left = static_cast<io::Nanos>(std::min<uint64_t>(in.varint(), replica_.config.request_timeout()));
  Result<state::MemberChange> change = state::decode_change(in.lengthed());
  if (!in.ok() || !change.is_ok() || change->kind == state::MemberChange::Kind::kAlone) return;
  if (change->kind == state::MemberChange::Kind::kPromote && change->id == replica_.id() &&
      !replica_.raft->is_leader()) {
    // The proposer is waiting for this member to apply its own promotion. (Release 0aa57c2 replies immediately.)
    return barrier_.wait([this, call](const Status&) { peer_calls_.reply(call, Status(), outcome(kAgain)); });
  }
  if (!replica_.raft->is_leader()) return peer_calls_.reply(call, Status(), outcome(kAgain));
  add_task(call, request, *std::move(change), replica_.now() + left);
}

void MembershipChanges::add_task(const PeerCall& requester, uint64_t request, state::MemberChange change,
                                 io::Nanos deadline) {
  auto task = std::make_shared<Task>(Task{requester, request, std::move(change), deadline, {}, {}});
  if (tasks_.size() >= kMemberCallsMax) return reply_to_task(*task, refusal(err_too_many_requests()));
  tasks_.push_back(task);
  barrier_.wait([this, task](const Status& status) {
    task->confirmed = true;
    task->failed = status;
    replica_.schedule_iteration();
  });
}

// The reply is always asynchronous.
void MembershipChanges::reply_to_task(const Task& task, std::string reply) {
  if (task.requester.from != replica_.id()) return peer_calls_.reply(task.requester, Status(), reply);
  replica_.post([this, id = task.request, reply = std::move(reply)] { on_outcome(id, reply); });
}

// Runs the tasks one at a time, in arrival order.
void MembershipChanges::run_tasks() {
  while (!tasks_.empty()) {
    std::shared_ptr<Task> task = tasks_.front();
    std::string reply;
    if (replica_.now() >= task->deadline) {
      reply = refusal(err_timeout());
    } else if (is_canceled(*task)) {
      reply = refusal(err_canceled());
    } else if (!replica_.raft->is_leader()) {
      reply = outcome(kAgain);
    } else if (!task->confirmed) {
      return;
    } else if (!task->failed.is_ok()) {
      reply = refusal(task->failed);
    } else {
      reply = try_task(*task);
      if (reply.empty()) return;  // retry later
    }
    tasks_.pop_front();
    reply_to_task(*task, std::move(reply));
  }
}

bool MembershipChanges::is_canceled(const Task& task) const {
  const auto call = calls_.find(task.request);
  return task.requester.from == replica_.id() && call != calls_.end() && has_ended(call->second.active);
}

// Returns the reply, or "" if the task has to wait.
std::string MembershipChanges::try_task(Task& task) {
  if (!roster_.pending().empty() || replica_.raft->config_index() > replica_.state().applied()) return {};
  state::MemberChange& change = task.change;
  for (const state::ChangeLog::Done& done : replica_.state().change_log().done) {
    if (change.request_id.empty() || done.request_id != change.request_id) continue;
    return done.kind == change.kind
               ? done_before(change, done.member)
               : refusal(failed_precondition("fairlead: the request id was used for another change"));
  }
  const state::State& now = replica_.state();
  if (const MemberId successor = state::find_successor(now.members(), now.removed(), now.change_log(), change))
    return done_before(change, successor);
  if (Status refused = validate(change); !refused.is_ok()) {
    if (change.kind == state::MemberChange::Kind::kPromote)
      ++replica_.stats.promotions_refused[std::string(refused.message())];
    return refusal(refused);
  }
  if (change.kind == state::MemberChange::Kind::kAdd) {
    // A new member needs a checkpoint as its snapshot. Write one first, because after the change there may be no
    // quorum.
    if (replica_.store->state().applied.value == 0) {
      checkpointer_.request();
      return {};
    }
    change.id = state::added_member_id(replica_.state().members(), replica_.state().removed(), change.peer_urls,
                                       replica_.world.loop->wall_ms() / 1000);
  }
  if (!append(task)) return {};
  if (change.kind == state::MemberChange::Kind::kPromote) ++replica_.stats.promotions;
  return outcome(kAppended);
}

Status MembershipChanges::validate(const state::MemberChange& change) {
  if (PLANTED(kChangeUnchecked)) return {};
  RETURN_IF_ERROR(state::check_guards(replica_.state().members(), replica_.state().change_log(), change));
  if (change.kind == state::MemberChange::Kind::kPromote) RETURN_IF_ERROR(check_learner_ready(change.id));
  state::Connections connections;
  connections.self = replica_.id();
  connections.any = [this](MemberId id) { return replica_.transport->connected(id); };
  connections.healthy = [this](MemberId id) {
    std::optional<io::Nanos> since = replica_.transport->connected_since(id);
    return since && replica_.now() - *since >= kHealthInterval;
  };
  if (change.replaces)
    RETURN_IF_ERROR(
        state::check_replacement(replica_.state().members(), replica_.state().change_log(), change, connections));
  if (replica_.config.strict_reconfig_check)
    RETURN_IF_ERROR(state::check_quorum_kept(replica_.state().members(), change, connections));
  return state::check_change(replica_.state().members(), replica_.state().removed(), change,
                             replica_.config.learners_max);
}

Status MembershipChanges::check_learner_ready(MemberId id) {
  Index match;
  bool found = id == replica_.id();
  if (found) match = replica_.raft->last_index();
  for (const raft::MemberProgress& p : replica_.raft->progress()) {
    if (p.id != id) continue;
    found = true;
    match = p.lost ? Index() : p.match;
  }
  if (!found) return state::err_member_not_found();
  double share = static_cast<double>(match.value) / static_cast<double>(replica_.raft->last_index().value);
  return share < kLearnerReady ? state::err_learner_not_ready() : Status();
}

bool MembershipChanges::append(const Task& task) {
  std::string entry;
  state::append_envelope(entry, state::kEntryMembers, task.requester.from, task.request);
  entry += state::encode_change(task.change);
  if (task.change.kind == state::MemberChange::Kind::kUpdate)
    return replica_.raft->propose({Bytes::take(std::move(entry))}).ok();
  state::MemberMap next = replica_.state().members();
  std::vector<MemberId> removed = replica_.state().removed();
  state::ChangeLog log;
  state::apply_change({next, removed, log}, task.change);
  Result<raft::Proposed> proposed =
      replica_.raft->propose_config(state::configuration_of(next), Bytes::take(std::move(entry)));
  CHECK(proposed.is_ok() || proposed.code() == Code::kFailedPrecondition,
        "Raft rejected a validated membership change");
  return proposed.is_ok();
}

}  // namespace fairlead::node
