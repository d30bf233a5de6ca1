#include "server/node/repair.h"

#include <algorithm>
#include <string>
#include <tuple>
#include <utility>

#include "base/codec.h"
#include "base/planted.h"
#include "base/text.h"

namespace fairlead::node {
namespace {

constexpr io::Nanos kDamageLogInterval = 600 * io::kSecond;
// Appended to the revision in a kCallHashKv payload to request a snapshot instead of a hash.
constexpr std::string_view kWantsState = "\x01";

}  // namespace

void Repair::start() {
  timer_ = replica_.after(kRepairCheckInterval, [this] { check_damage(); });
}

bool Repair::is_repair_request(std::string_view payload) {
  return payload.size() > sizeof(int64_t) && payload.substr(sizeof(int64_t)) == kWantsState;
}

// After a read barrier and a checkpoint, the snapshot includes everything that the requester has applied.
void Repair::on_repair_request(const PeerCall& call) {
  if (has_corrupt_alarm(replica_.id()) || !replica_.store->damages().empty())
    return peer_calls_.reply(call, data_loss("the data of this member is damaged too"), {});
  barrier_.wait([this, call](const Status& status) {
    if (!status.is_ok()) return peer_calls_.reply(call, status, {});
    checkpointer_.pin_applied([this, call](const Result<storage::PinnedState>& pinned) {
      if (pinned.is_ok() && !replica_.stopped) senders_.send(call.from);
      peer_calls_.reply(call, pinned.status(), {});
    });
  });
}

bool Repair::has_corrupt_alarm(MemberId member) const {
  return replica_.state().alarms().all().contains({member, state::AlarmType::kCorrupt});
}

void Repair::check_damage() {
  io::Nanos now = replica_.now();
  timer_ = replica_.after_about(apply_paused_until_ != 0 ? kRepairCheckInterval / 10 : kRepairCheckInterval,
                                [this] { check_damage(); });
  if (replica_.stopping) return pause_apply(false);
  damages_ = replica_.store->damages();
  if (damages_.empty()) {
    source_ = {};  // compaction may have removed the damaged files
    pause_apply(false);
  }
  bool fit = damages_.empty() && !has_corrupt_alarm(replica_.id());
  fit ? transfer_backoff_.reset() : transfer_leadership();
  if (damages_.empty()) return;
  bool arriving = hooks_.receiving();
  if (apply_paused_until_ != 0 && now >= apply_paused_until_ && !arriving) {
    pause_apply(false);
    retry_later();
  }
  if (now >= next_request_at_ && !arriving && (source_.value == 0 || source_responded_)) request_snapshot();
}

// Transfers leadership to the most up-to-date voter whose data is not suspect. If the others are damaged too,
// leadership returns, so the delay grows with each attempt.
void Repair::transfer_leadership() {
  io::Nanos now = replica_.now();
  if (!replica_.raft->is_leader() || now < next_transfer_at_) return;
  MemberId to;
  Index most;
  for (const raft::MemberProgress& p : replica_.raft->progress()) {
    if (p.learner || !p.active || p.lost || has_corrupt_alarm(p.id)) continue;
    if (to.value == 0 || p.match > most) std::tie(to, most) = std::pair(p.id, p.match);
  }
  if (to.value == 0 || !replica_.raft->transfer_leader(to).is_ok()) return;
  next_transfer_at_ = now + transfer_backoff_.next();
  replica_.logger().warn("this leader's data is damaged; transferring leadership",
                         {{"to", hex(to.value)}, {"to-name", replica_.name_of(to)}});
}

// Rotates through the members, so that a damaged one is not retried forever.
MemberId Repair::next_source() const {
  MemberId first;
  for (const auto& [id, member] : replica_.state().members()) {
    if (id == replica_.id() || member.is_learner || !replica_.transport->connected(id) || has_corrupt_alarm(id) ||
        versions_.level_of(id) < state::kLevelIdentity)
      continue;
    if (id > last_source_) return id;
    if (first.value == 0) first = id;
  }
  return first;
}

void Repair::request_snapshot() {
  // A leader must step down first, because the other members replicate from it.
  if (replica_.raft->is_leader() && replica_.state().members().size() > 1) return;
  MemberId to = next_source();
  if (to.value == 0) return log_no_source();
  source_ = last_source_ = to;
  source_responded_ = false;
  replica_.logger().warn("requesting a snapshot from another member to repair damaged files",
                         {{"member-id", hex(to.value)}, {"name", replica_.name_of(to)}, {"files", damages_.size()}});
  std::string payload;
  put_fixed<int64_t>(payload, 0);
  payload += kWantsState;
  peer_calls_.call(to, kCallHashKv, payload, kRepairResponseTimeout,
                   [this, to](const Status& status, std::string_view) {
                     if (source_ != to) return;
                     source_responded_ = true;
                     retry_later();  // retry if no snapshot arrives
                     if (status.is_ok()) return;
                     source_ = {};
                     pause_apply(false);
                     replica_.logger().warn(
                         "failed to get a snapshot for repair from another member",
                         {{"member-id", hex(to.value)}, {"name", replica_.name_of(to)}, {"error", status.message()}});
                   });
}

void Repair::retry_later() { next_request_at_ = replica_.now() + backoff_.next(); }

void Repair::log_no_source() {
  io::Nanos now = replica_.now();
  if (logged_no_source_at_ != 0 && now - logged_no_source_at_ < kDamageLogInterval) return;
  logged_no_source_at_ = now;
  bool alone = replica_.state().members().size() <= 1;
  replica_.logger().error(
      "cannot repair damaged data",
      {{"files", damages_.size()},
       {"first-file", damages_.front().file},
       {"offset", damages_.front().offset},
       {"error", alone ? "this cluster has no other member: restore the last good backup into a new data directory "
                         "(snapshot restore)"
                       : "no member that can send a snapshot is connected: check that the other members are running "
                         "and on this release"}});
}

bool Repair::accepts(Index applied) const {
  // Clients may have seen the first revisions of a standby's unfinished batch.
  const Index seen = replica_.state().applied() + (replica_.keyspace().applying() ? 1 : 0);
  return source_.value != 0 && (applied >= seen || PLANTED(kRepairGoesBack)) && !replica_.raft->is_leader();
}

// Pauses applying and requests again, so that the next snapshot is not older than the local state.
void Repair::on_snapshot_outdated() {
  if (source_.value == 0 || replica_.stopping) return;
  last_source_ = MemberId(source_.value - 1);  // use the same member, so that received files are reused
  if (next_source().value == 0) return;
  pause_apply(true);
  request_snapshot();
}

// The record is fetched again when applying resumes, unless the snapshot already covers the entry.
bool Repair::apply_waits(const Status& reason) {
  if (replica_.state().members().size() <= 1) return false;
  replica_.logger().error("cannot apply an entry because data is damaged; waiting for a snapshot from another member",
                          {{"error", reason.message()}});
  return true;
}

void Repair::pause_apply(bool on) {
  if (on == (apply_paused_until_ != 0)) return;
  apply_paused_until_ = on ? replica_.now() + kRepairHoldMax : 0;
  if (hooks_.installing()) return;  // applying resumes when the install finishes
  install_.set_paused(on);
  replica_.schedule_iteration();
}

void Repair::installed() {
  apply_paused_until_ = 0;
  if (std::exchange(source_, MemberId()).value == 0) return;
  for (const storage::Damage& damage : damages_)
    replica_.logger().warn("repaired a damaged file from another member's snapshot",
                           {{"file", damage.file},
                            {"offset", damage.offset},
                            {"member-id", hex(last_source_.value)},
                            {"name", replica_.name_of(last_source_)}});
  damages_.clear();
  next_request_at_ = 0;
  backoff_.reset();
}

}  // namespace fairlead::node
