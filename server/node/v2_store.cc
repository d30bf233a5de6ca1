#include "server/node/v2_store.h"

#include <algorithm>

#include "base/codec.h"
#include "base/planted.h"

namespace fairlead::node {
namespace {

namespace v2 = state::v2;

constexpr size_t kHeldBytesMax = 16 << 20;

v2::Outcome failure(std::string cause) {
  v2::Outcome outcome;
  outcome.error = {v2::ErrorCode::kRaftInternal, std::move(cause)};
  return outcome;
}

v2::Command command_of(v2::Method method, int64_t time) {
  v2::Command command;
  command.method = method;
  command.time = time;
  return command;
}

}  // namespace

void stamp_v2_commands(raft::Propose& forwarded, int64_t time) {
  constexpr size_t kOffset = state::kEnvelopeBytes + v2::kCommandTimeOffset;
  for (Bytes& entry : forwarded.data) {
    if (entry.size() < kOffset + sizeof time || static_cast<uint8_t>(entry.view().front()) != state::kEntryV2) continue;
    std::string stamped(entry.view());
    store_fixed(&stamped[kOffset], time);
    entry = Bytes::take(std::move(stamped));
  }
}

// ---- writes

void V2Store::write(v2::Command command, WriteDone done, CallActive active) {
  CHECK(v2::is_valid_path(command.path), "a v2 path must be normalized");
  command.time = v2_time(*replica_.world.loop);
  // A deep path creates far more data than its length. The margin lets ordinary writes continue until NOSPACE.
  const uint64_t margin = 2 * replica_.config.request_bytes_max;
  command.quota_bytes =
      std::min(replica_.config.v2_quota_bytes, replica_.state().v2().bytes() + memory_left_ / 2 + margin);
  std::string payload = v2::encode_command(command);
  if (payload.size() > replica_.config.request_bytes_max)
    return refuse(std::move(done), std::string(err_request_too_large().message()));
  if (level_reached() || replica_.stopping)
    return propose(payload, OnFollower::kForward, std::move(done), std::move(active));
  // A new cluster serves clients a moment before its last member has connected.
  if (queued_.size() >= kV2WritesHeldMax || queued_bytes_ >= kHeldBytesMax) return refuse_for_level(std::move(done));
  queued_bytes_ += payload.size();
  queued_.push_back(
      {std::move(payload), std::move(done), std::move(active), replica_.now() + 2 * replica_.config.election_timeout});
}

void V2Store::propose(std::string_view payload, OnFollower on_follower, WriteDone done, CallActive active) {
  auto answer = [this, done = std::move(done)](const Status& status, const mvcc::ApplyResult*) {
    if (status.is_ok()) return done(*applied_);
    if (status == state::err_no_space()) ++stats_.writes_refused;
    done(failure(std::string(status.message())));
  };
  proposals_.propose_entry(state::kEntryV2, payload, on_follower, std::move(answer), std::move(active));
}

void V2Store::refuse(WriteDone done, std::string cause) {
  ++stats_.writes_refused;
  replica_.post([done = std::move(done), outcome = failure(std::move(cause))] { done(outcome); });
}

void V2Store::refuse_for_level(WriteDone done) {
  refuse(std::move(done), "v2 writes need feature level " + std::to_string(state::kLevelV2) +
                              ", and the cluster is at " + std::to_string(replica_.state().feature_level()) +
                              ": it rises once all members run a release with the v2 API and are connected");
}

void V2Store::on_feature_level_raised() {
  if (!level_reached()) return;
  queued_bytes_ = 0;
  for (QueuedWrite& held : std::exchange(queued_, {})) {
    store_fixed(&held.payload[v2::kCommandTimeOffset], v2_time(*replica_.world.loop));
    propose(held.payload, OnFollower::kForward, std::move(held.done), std::move(held.active));
  }
}

void V2Store::fail_queued(const Status& reason) {
  queued_bytes_ = 0;
  for (const QueuedWrite& held : std::exchange(queued_, {})) held.done(failure(std::string(reason.message())));
}

void V2Store::tick() {
  while (!queued_.empty() && queued_.front().deadline <= replica_.now()) {
    queued_bytes_ -= queued_.front().payload.size();
    refuse_for_level(std::move(queued_.front().done));
    queued_.pop_front();
  }
  expire();
}

// Proposes one expiry command at a time, and the next one immediately if more nodes have expired.
void V2Store::expire() {
  const std::optional<int64_t> due = replica_.state().v2().next_expiration();
  if (!due || expiring_ || !replica_.raft->is_leader() || replica_.stopping || !level_reached()) return;
  if (!replica_.state().replication().primary() || gate_.is_closed()) return;
  const int64_t now = v2_time(*replica_.world.loop) + (PLANTED(kV2ExpiresEarly) ? 2 * io::kSecond : 0);
  if (*due > now) return;
  expiring_ = true;
  propose(v2::encode_command(command_of(v2::Method::kExpire, now)), OnFollower::kFail,
          [this](const v2::Outcome& outcome) {
            expiring_ = false;
            if (!outcome.error) expire();
          });
}

// ---- what was applied

void V2Store::on_applied(const v2::Outcome& outcome) {
  applied_ = &outcome;
  if (outcome.method == v2::Method::kHash) {
    if (hashes_.size() == kV2HashesKept) hashes_.pop_front();
    hashes_.push_back({replica_.state().applied(), replica_.state().v2().hash()});
    return;
  }
  auto& [failed, succeeded] = stats_.actions.at(static_cast<size_t>(outcome.action));
  if (outcome.error) ++failed;
  succeeded += outcome.changes.size();
  if (outcome.error.code == v2::ErrorCode::kRaftInternal) ++stats_.writes_refused;
  if (listener_ == nullptr) return;
  for (const v2::Change& change : outcome.changes) listener_->on_change(change);
}

void V2Store::on_state_replaced(uint64_t index_before) {
  on_feature_level_raised();
  if (listener_ != nullptr && !PLANTED(kV2WatchJump)) listener_->on_tree_replaced(index_before);
}

// ---- hashes

void V2Store::propose_hash(std::function<void(std::optional<Hash>)> done) {
  if (!level_reached() || replica_.state().v2().index() == v2::kFirstIndex) return done(std::nullopt);
  propose(v2::encode_command(command_of(v2::Method::kHash, 0)), OnFollower::kFail,
          [this, done = std::move(done)](const v2::Outcome& outcome) {
            done(outcome.error ? std::nullopt : std::optional(hashes_.back()));
          });
}

std::optional<uint64_t> V2Store::hash_at(Index entry) const {
  const auto it = std::ranges::find(hashes_, entry, &Hash::entry);
  return it == hashes_.end() ? std::nullopt : std::optional(it->hash);
}

}  // namespace fairlead::node
