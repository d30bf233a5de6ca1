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
// Behind the revision of a call for a hash: not the hash is asked for, but the state.
constexpr std::string_view kWantsState = "\x01";

}  // namespace

void Repair::start() {
  timer_ = replica_.after(kRepairLook, [this] { look(); });
}

bool Repair::asks_for_state(std::string_view payload) {
  return payload.size() > sizeof(int64_t) && payload.substr(sizeof(int64_t)) == kWantsState;
}

// All that the requester has applied is applied here behind a barrier, and in the checkpoint after it.
void Repair::on_asked_for_state(const PeerCall& call) {
  if (doubted(replica_.id()) || !replica_.store->damages().empty())
    return peer_calls_.reply(call, data_loss("the data of this member is damaged too"), {});
  barrier_.wait([this, call](const Status& status) {
    if (!status.is_ok()) return peer_calls_.reply(call, status, {});
    checkpointer_.pin_applied([this, call](const Result<storage::PinnedState>& pinned) {
      if (pinned.is_ok() && !replica_.stopped) senders_.send(call.from);
      peer_calls_.reply(call, pinned.status(), {});
    });
  });
}

bool Repair::doubted(MemberId member) const {
  return replica_.state().alarms().all().contains({member, state::AlarmType::kCorrupt});
}

void Repair::look() {
  io::Nanos now = replica_.now();
  timer_ = replica_.after_about(hold_until_ != 0 ? kRepairLook / 10 : kRepairLook, [this] { look(); });
  if (replica_.stopping) return hold(false);
  damages_ = replica_.store->damages();
  if (damages_.empty()) {
    asked_ = {};  // compaction may have done it
    hold(false);
  }
  bool fit = damages_.empty() && !doubted(replica_.id());
  fit ? void(hand_over_pause_ = kRepairPauseMin) : hand_leadership_over();
  if (damages_.empty()) return;
  bool arriving = hooks_.receiving();
  if (hold_until_ != 0 && now >= hold_until_ && !arriving) {
    hold(false);
    ask_later();
  }
  if (now >= ask_at_ && !arriving && (asked_.value == 0 || answered_)) ask();
}

// To the voter that has most of the log, whose data nobody doubts. Should the others be no better off, leadership comes
// back and stays longer each time.
void Repair::hand_leadership_over() {
  io::Nanos now = replica_.now();
  if (!replica_.raft->is_leader() || now < hand_over_at_) return;
  MemberId to;
  Index most;
  for (const raft::MemberProgress& p : replica_.raft->progress()) {
    if (p.learner || !p.active || p.lost || doubted(p.id)) continue;
    if (to.value == 0 || p.match > most) std::tie(to, most) = std::pair(p.id, p.match);
  }
  if (to.value == 0 || !replica_.raft->transfer_leader(to).is_ok()) return;
  hand_over_at_ = now + hand_over_pause_;
  hand_over_pause_ = std::min(2 * hand_over_pause_, kRepairPauseMax);
  replica_.logger().warn("this leader's data is damaged; transferring leadership",
                         {{"to", hex(to.value)}, {"to-name", replica_.name_of(to)}});
}

// One after the other, so that a damaged one is not asked for ever.
MemberId Repair::next_to_ask() const {
  MemberId first;
  for (const auto& [id, member] : replica_.state().members()) {
    if (id == replica_.id() || member.is_learner || !replica_.transport->connected(id) || doubted(id) ||
        versions_.level_of(id) < state::kLevelIdentity)
      continue;
    if (id > last_asked_) return id;
    if (first.value == 0) first = id;
  }
  return first;
}

void Repair::ask() {
  // Who leads has to be rid of that first: its state is what the others follow.
  if (replica_.raft->is_leader() && replica_.state().members().size() > 1) return;
  MemberId to = next_to_ask();
  if (to.value == 0) return tell_alone();
  asked_ = last_asked_ = to;
  answered_ = false;
  replica_.logger().warn("requesting a snapshot from another member to repair damaged files",
                         {{"member-id", hex(to.value)}, {"name", replica_.name_of(to)}, {"files", damages_.size()}});
  std::string payload;
  put_fixed<int64_t>(payload, 0);
  payload += kWantsState;
  peer_calls_.call(to, kCallHashKv, payload, kRepairAnswerMax, [this, to](const Status& status, std::string_view) {
    if (asked_ != to) return;
    answered_ = true;
    ask_later();  // should nothing come of it
    if (status.is_ok()) return;
    asked_ = {};
    hold(false);
    replica_.logger().warn("failed to get a snapshot for repair from another member",
                           {{"member-id", hex(to.value)}, {"name", replica_.name_of(to)}, {"error", status.message()}});
  });
}

void Repair::ask_later() {
  ask_at_ = replica_.now() + pause_;
  pause_ = std::min(2 * pause_, kRepairPauseMax);
}

void Repair::tell_alone() {
  io::Nanos now = replica_.now();
  if (logged_alone_at_ != 0 && now - logged_alone_at_ < kDamageLogInterval) return;
  logged_alone_at_ = now;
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

bool Repair::takes(Index applied) const {
  return asked_.value != 0 && (applied >= replica_.state().applied() || PLANTED(kRepairGoesBack)) &&
         !replica_.raft->is_leader();
}

// The next offer is of the state as of after the question: nothing is applied here until it has come.
void Repair::overtaken() {
  if (asked_.value == 0 || replica_.stopping) return;
  last_asked_ = MemberId(asked_.value - 1);  // the same one: what has come of its files is not sent again
  if (next_to_ask().value == 0) return;
  hold(true);
  ask();
}

// It is fetched again when applying goes on; and not at all where another member's state brings it.
bool Repair::apply_waits(const Status& why) {
  if (replica_.state().members().size() <= 1) return false;
  replica_.logger().error("cannot apply an entry because data is damaged; waiting for a snapshot from another member",
                          {{"error", why.message()}});
  return true;
}

void Repair::hold(bool on) {
  if (on == (hold_until_ != 0)) return;
  hold_until_ = on ? replica_.now() + kRepairHoldMax : 0;
  if (hooks_.installing()) return;  // its end sees to it
  install_.set_paused(on);
  replica_.schedule_iteration();
}

void Repair::installed() {
  hold_until_ = 0;
  if (std::exchange(asked_, MemberId()).value == 0) return;
  for (const storage::Damage& damage : damages_)
    replica_.logger().warn("repaired a damaged file from another member's snapshot",
                           {{"file", damage.file},
                            {"offset", damage.offset},
                            {"member-id", hex(last_asked_.value)},
                            {"name", replica_.name_of(last_asked_)}});
  damages_.clear();
  ask_at_ = 0;
  pause_ = kRepairPauseMin;
}

}  // namespace fairlead::node
