#include "server/node/repair.h"

#include <algorithm>
#include <tuple>

#include "base/text.h"
#include "server/node/node.h"

namespace fairlead::node {
namespace {
constexpr io::Nanos kTellDamageAgain = 600 * io::kSecond;
}

Repair::Repair(const io::World& world, Node& node, Hooks hooks) : world_(world), node_(node), hooks_(std::move(hooks)) {
  timer_ = world_.loop->add_timer(world_.loop->now() + kRepairLook, [this] { look(); });
}

Repair::~Repair() {
  *alive_ = false;
  world_.loop->cancel_timer(timer_);
}

bool Repair::doubted(MemberId member) const {
  return node_.alarms().all().contains({member, state::AlarmType::kCorrupt});
}

std::string Repair::name_of(MemberId member) const {
  auto it = node_.members().find(member);
  return it == node_.members().end() ? std::string() : it->second.name;
}

void Repair::look() {
  io::Nanos now = world_.loop->now();
  timer_ = world_.loop->add_timer(now + (hold_until_ != 0 ? kRepairLook / 10 : kRepairLook), [this] { look(); });
  if (hooks_.stopping()) return hold(false);
  damages_ = node_.store().damages();
  if (damages_.empty()) {
    asked_ = {};  // compaction may have done it
    hold(false);
  }
  bool fit = damages_.empty() && !doubted(node_.member_id());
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
  io::Nanos now = world_.loop->now();
  if (!node_.is_leader() || now < hand_over_at_) return;
  MemberId to;
  Index most;
  for (const raft::MemberProgress& p : node_.raft().progress()) {
    if (p.learner || !p.active || p.lost || doubted(p.id)) continue;
    if (to.value == 0 || p.match > most) std::tie(to, most) = std::pair(p.id, p.match);
  }
  if (to.value == 0 || !node_.transfer_leader(to).is_ok()) return;
  hand_over_at_ = now + hand_over_pause_;
  hand_over_pause_ = std::min(2 * hand_over_pause_, kRepairPauseMax);
  world_.log->warn("this leader's data is damaged: handing leadership over",
                   {{"to", hex(to.value)}, {"to-name", name_of(to)}});
}

// One after the other, so that a damaged one is not asked for ever.
MemberId Repair::next_to_ask() const {
  MemberId first;
  for (const auto& [id, member] : node_.members()) {
    if (id == node_.member_id() || member.is_learner || !node_.transport().connected(id) || doubted(id) ||
        node_.feature_level().of_peer(id) < state::kLevelIdentity)
      continue;
    if (id > last_asked_) return id;
    if (first.value == 0) first = id;
  }
  return first;
}

void Repair::ask() {
  // Who leads has to be rid of that first: its state is what the others follow.
  if (node_.is_leader() && node_.members().size() > 1) return;
  MemberId to = next_to_ask();
  if (to.value == 0) return tell_alone();
  asked_ = last_asked_ = to;
  answered_ = false;
  world_.log->warn("asking another member for its data in the place of damaged files",
                   {{"member-id", hex(to.value)}, {"name", name_of(to)}, {"files", damages_.size()}});
  hooks_.ask(to, [this, to, alive = alive_](const Status& status) {
    if (!*alive || asked_ != to) return;
    answered_ = true;
    ask_later();  // should nothing come of it
    if (status.is_ok()) return;
    asked_ = {};
    hold(false);
    world_.log->warn("another member cannot send its data",
                     {{"member-id", hex(to.value)}, {"name", name_of(to)}, {"error", status.message()}});
  });
}

void Repair::ask_later() {
  ask_at_ = world_.loop->now() + pause_;
  pause_ = std::min(2 * pause_, kRepairPauseMax);
}

void Repair::tell_alone() {
  io::Nanos now = world_.loop->now();
  if (told_alone_at_ != 0 && now - told_alone_at_ < kTellDamageAgain) return;
  told_alone_at_ = now;
  bool alone = node_.members().size() <= 1;
  world_.log->error(
      "damaged data cannot be replaced",
      {{"files", damages_.size()},
       {"first-file", damages_.front().file},
       {"offset", damages_.front().offset},
       {"error", alone ? "this cluster has no other member: restore the last good backup into a new data directory "
                         "(snapshot restore)"
                       : "no member that could send its data is connected: see that the others run, and in this "
                         "release"}});
}

bool Repair::takes(Index applied) const {
  return asked_.value != 0 && applied >= node_.applied() && !node_.is_leader();
}

// The next offer is of the state as of after the question: nothing is applied here until it has come.
void Repair::overtaken() {
  if (asked_.value == 0 || hooks_.stopping()) return;
  last_asked_ = MemberId(asked_.value - 1);  // the same one: what has come of its files is not sent again
  if (next_to_ask().value == 0) return;
  hold(true);
  ask();
}

// It is fetched again when applying goes on; and not at all where another member's state brings it.
bool Repair::apply_waits(const Status& why) {
  if (node_.members().size() <= 1) return false;
  world_.log->error("an entry needs data that is damaged: it waits for another member's", {{"error", why.message()}});
  return true;
}

void Repair::hold(bool on) {
  if (on == (hold_until_ != 0)) return;
  hold_until_ = on ? world_.loop->now() + kRepairHoldMax : 0;
  hooks_.hold(on);
}

void Repair::installed() {
  hold_until_ = 0;
  if (std::exchange(asked_, MemberId()).value == 0) return;
  for (const storage::Damage& damage : damages_)
    world_.log->warn("a damaged file was replaced by another member's data", {{"file", damage.file},
                                                                              {"offset", damage.offset},
                                                                              {"member-id", hex(last_asked_.value)},
                                                                              {"name", name_of(last_asked_)}});
  damages_.clear();
  ask_at_ = 0;
  pause_ = kRepairPauseMin;
}

}  // namespace fairlead::node
