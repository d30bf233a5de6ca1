#include "server/node/proposals.h"

#include <algorithm>
#include <cstring>

#include "base/codec.h"
#include "base/planted.h"
#include "server/node/memory_plan.h"

namespace fairlead::node {

uint64_t Proposals::peek_request_id() const { return (PLANTED(kRequestIdsReused) ? 0 : request_base_) + next_request_; }

uint64_t Proposals::next_request_id() {
  const uint64_t id = peek_request_id();
  ++next_request_;
  return id;
}

void Proposals::propose_command(const state::Caller& caller, const mvcc::Command& command, OnFollower on_follower,
                                ApplyDone done, CallActive active) {
  constexpr size_t kLargeBytes = 16 << 10, kSlackBytes = 512;
  const bool grant = std::holds_alternative<mvcc::LeaseGrantRequest>(command);
  const size_t growth = grant ? state::kLeaseMemoryBytes : state::quota_cost(command);
  // A large command is encoded into a buffer of its own, which becomes the entry without another copy.
  const bool large = growth >= kLargeBytes;
  std::string own;
  if (large) own.reserve(growth + kSlackBytes);
  std::string& buffer = large ? own : payload_;
  buffer.resize(state::kEnvelopeBytes);
  const state::EntryKind kind = state::append_command_payload(buffer, caller, command);
  if (buffer.size() - state::kEnvelopeBytes > replica_.config.request_bytes_max)
    return replica_.post([done = std::move(done)] { done(err_request_too_large(), nullptr); });
  store_envelope(buffer.data(), kind);
  const bool fits = large && own.capacity() - own.size() <= own.size() / 8;
  enqueue(fits ? Bytes::take(std::move(own)) : Bytes::copy(buffer), on_follower, std::move(done), std::move(active),
          growth);
}

void Proposals::propose_entry(state::EntryKind kind, std::string_view payload, OnFollower on_follower, ApplyDone done,
                              CallActive active, size_t growth) {
  const size_t size = state::kEnvelopeBytes + payload.size();
  BytesBuilder builder(size);
  store_envelope(builder.data(), kind);
  if (!payload.empty()) std::memcpy(builder.data() + state::kEnvelopeBytes, payload.data(), payload.size());
  enqueue(std::move(builder).finish(size), on_follower, std::move(done), std::move(active), growth);
}

// The ID is used up only if enqueue() accepts the entry, because the replicated state records every gap.
void Proposals::store_envelope(char* to, state::EntryKind kind) const {
  *to = static_cast<char>(kind);
  store_fixed(to + 1, replica_.id().value);
  store_fixed(to + 9, peek_request_id());
}

void Proposals::enqueue(Bytes entry, OnFollower on_follower, ApplyDone done, CallActive active, size_t growth) {
  const auto kind = static_cast<state::EntryKind>(entry.view().front());
  const std::string_view payload = entry.view().substr(state::kEnvelopeBytes);
  constexpr size_t kSmallEntryBytes = 256;
  const size_t bytes = std::max(state::kEnvelopeBytes + payload.size(), growth);
  const bool no_memory = bytes > kSmallEntryBytes && pending_bytes_ + window_.waiting_bytes() > client_bytes_max_;
  Status refused;
  if (replica_.stopping)
    refused = err_stopped();
  else if (no_memory || pending_.size() >= kProposalsMax || pending_bytes_ + payload.size() > kProposalBytesMax)
    refused = err_too_many_requests();
  if (!refused.is_ok()) {
    ++replica_.stats.proposals_failed;
    replica_.post([done = std::move(done), refused] { done(refused, nullptr); });
    return;
  }
  group_commit_.add(bytes, !pending_.empty(), on_follower == OnFollower::kFail);
  uint64_t id = next_request_id();
  pending_bytes_ += bytes;
  pending_.emplace(id, Pending{std::move(done), std::move(active), bytes, on_follower == OnFollower::kFail,
                               state::operation_of(kind, payload), replica_.now(), std::move(entry)});
  deadlines_.emplace_back(replica_.now() + replica_.config.request_timeout(), id);
  queue_.push_back(id);
  has_new_ = true;
}

void Proposals::propose_first(state::EntryKind kind, std::string_view payload) {
  const size_t before = queue_.size();
  propose_entry(kind, payload, OnFollower::kFail, [](const Status&, const mvcc::ApplyResult*) {});
  if (queue_.size() > before) std::rotate(queue_.begin(), std::prev(queue_.end()), queue_.end());
}

void Proposals::probe_write(Done done) {
  propose_entry(state::kEntryProbe, {}, OnFollower::kForward,
                [done = std::move(done)](const Status& status, const mvcc::ApplyResult*) { done(status); });
}

// A proposal that was submitted before may still be applied, and its callback may have to undo that, as for a lock.
Proposals::Pending* Proposals::find_active(uint64_t id) {
  const auto it = pending_.find(id);
  if (it == pending_.end() || it->second.entry.empty()) return nullptr;
  Pending& pending = it->second;
  if (!has_ended(pending.active) || PLANTED(kCanceledWriteSent)) return &pending;
  ++canceled_;
  pending.entry = {};
  if (!pending.submitted) replica_.post([this, id] { fail(id, err_canceled()); });
  return nullptr;
}

// Without a leader, or if the leader is at its limit, proposals wait for a later iteration or their deadline.
void Proposals::submit() {
  has_new_ = false;
  if (queue_.empty()) return;
  if (!replica_.raft->is_leader()) {
    std::vector<uint64_t> dropped;
    std::erase_if(queue_, [&](uint64_t id) {
      auto it = pending_.find(id);
      if (it == pending_.end()) return true;  // timed out meanwhile
      if (it->second.leader_only) dropped.push_back(id);
      return it->second.leader_only;
    });
    for (uint64_t id : dropped) fail(id, err_leader_changed());
    if (queue_.empty() || replica_.raft->leader().value == 0 || replica_.now() < forward_at_) return;
  }
  if (group_commit_.should_wait(saturating_sub(pending_.size(), queue_.size()))) return;
  // Use half of the leader's limit for uncommitted data, so that smaller batches cannot starve this one.
  const size_t batch_bytes_max = MemoryPlan{replica_.config.memory_bytes}.share(64, kProposeBatchBytesMax);
  std::vector<Bytes> data;
  data.reserve(queue_.size());
  size_t bytes = 0;
  uint64_t last = 0;
  auto end = queue_.begin();
  for (; end != queue_.end(); ++end) {
    Pending* pending = find_active(*end);
    if (pending == nullptr) continue;
    bytes += pending->entry.size();
    if (!data.empty() && bytes > batch_bytes_max) break;
    data.push_back(pending->entry);
    pending->submitted = true;
    last = *end;
  }
  if (data.empty()) return queue_.clear();
  if (replica_.raft->is_leader()) {
    if (!replica_.raft->propose(std::move(data)).ok()) return;
  } else {
    Result<raft::ForwardId> id = replica_.raft->forward(std::move(data));
    if (!id.is_ok()) return;
    forwarded_[*id].assign(queue_.begin(), end);
  }
  replica_.marks.proposed(last, replica_.now());
  group_commit_.on_submitted(last);
  queue_.erase(queue_.begin(), end);
  if (!queue_.empty()) replica_.schedule_iteration();
}

// Proposals that only a leader may make are not retried: the decision may be outdated in another term.
void Proposals::retry_submitted() {
  retried_at_ = replica_.now();
  forward_at_ = refusals_ = 0;
  forwarded_.clear();
  std::vector<uint64_t> queued(queue_.begin(), queue_.end());
  std::sort(queued.begin(), queued.end());
  queue_.clear();
  for (const auto& [deadline, id] : deadlines_) {
    const Pending* pending = find_active(id);
    if (pending == nullptr) continue;
    const bool submitted = !std::binary_search(queued.begin(), queued.end(), id);
    if (submitted && pending->leader_only) continue;
    retried_ += submitted;
    queue_.push_back(id);
  }
  has_new_ = !queue_.empty();
}

// A rejected batch was not appended, and is submitted again.
void Proposals::on_forwarded(const raft::ProposeReply& reply) {
  auto it = forwarded_.find(reply.id);
  if (it == forwarded_.end()) return;
  // A leader that applies slowly refuses batches for a while, and each attempt sends the whole batch again.
  constexpr int kImmediateRetries = 8, kPauseMsMax = 100;
  refusals_ = reply.error == raft::ProposeError::kTooMuchPending ? std::min(refusals_ + 1, kPauseMsMax) : 0;
  if (refusals_ > kImmediateRetries) {
    forward_at_ = replica_.now() + (refusals_ - kImmediateRetries) * io::kMillisecond;
    replica_.after(forward_at_ - replica_.now(), [this] { replica_.schedule_iteration(); });
  }
  if (reply.error != raft::ProposeError::kNone) {
    for (auto p = it->second.rbegin(); p != it->second.rend(); ++p)
      if (pending_.contains(*p)) queue_.push_front(*p);
  }
  forwarded_.erase(it);
}

void Proposals::on_applied(const state::Effects& effects, io::Nanos batch_began) {
  if (effects.envelope.proposer != replica_.id()) return;
  const uint64_t id = effects.envelope.request;
  group_commit_.on_applied(id);
  // The outcome is unknown: the entry was committed too late, or its first copy was part of a snapshot.
  if (effects.repeated) return fail(id, err_timeout());
  auto it = pending_.find(id);
  if (it == pending_.end()) return;  // timed out, or proposed by an earlier process
  ApplyDone done = std::move(it->second.done);
  replica_.observe_request(effects.operation, effects.result.status.is_ok(), it->second.since);
  replica_.answering = {it->second.since, id, replica_.state().applied(), 0, 0, batch_began};
  pending_bytes_ -= it->second.bytes;
  pending_.erase(it);
  done(effects.result.status, effects.is_command() ? &effects.result : nullptr);
  replica_.answering = {};
}

void Proposals::fail(uint64_t id, const Status& reason) {
  auto it = pending_.find(id);
  if (it == pending_.end()) return;
  ApplyDone done = std::move(it->second.done);
  replica_.observe_request(it->second.operation, false, it->second.since);
  replica_.answering = {it->second.since, id, Index(), 0, 0, 0};
  pending_bytes_ -= it->second.bytes;
  pending_.erase(it);
  ++replica_.stats.proposals_failed;
  done(reason, nullptr);
  replica_.answering = {};
}

// Fails the proposals oldest first. New proposals made by the callbacks are kept.
void Proposals::fail_all(const Status& reason) {
  for (const auto& [deadline, id] : std::exchange(deadlines_, {})) fail(id, reason);
}

// Pending proposals were numbered from a stale start counter. The log may contain other requests with the same IDs.
void Proposals::on_new_incarnation() {
  request_base_ = replica_.request_id_base();
  queue_.clear();
  fail_all(err_timeout());
}

// Times out proposals. Their outcome is unknown.
void Proposals::tick() {
  io::Nanos now = replica_.now();
  while (!deadlines_.empty() && deadlines_.front().first <= now) {
    uint64_t id = deadlines_.front().second;
    deadlines_.pop_front();
    fail(id, err_timeout());
  }
  // Drop the deadlines of completed proposals from the front.
  while (!deadlines_.empty() && !pending_.contains(deadlines_.front().second)) deadlines_.pop_front();
  std::erase_if(queue_, [this](uint64_t id) { return find_active(id) == nullptr; });
  std::erase_if(forwarded_, [this](const auto& f) {
    return std::none_of(f.second.begin(), f.second.end(), [this](uint64_t id) { return pending_.contains(id); });
  });
  // A connection can also be replaced without a change of Raft's state.
  if (replica_.has_leader() && replica_.transport->connected_since(replica_.raft->leader()).value_or(0) > retried_at_)
    retry_submitted();
}

}  // namespace fairlead::node
