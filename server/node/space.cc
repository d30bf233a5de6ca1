// The room on the disks (room.h), looked at every few seconds, every second when there is little, and at once when the
// member's own writes say so. When it is low this member refuses what adds to the store and raises NOSPACE for itself:
// before the log or a checkpoint fails, while there is room for deletes, compaction and cleaning, which it begins by
// itself. The alarm ends by itself soon after there is room again.
#include <algorithm>
#include <memory>

#include "server/node/node.h"
#include "server/storage/ballast.h"

namespace fairlead::node {
namespace {

constexpr io::Nanos kLookSoon = io::kSecond;
constexpr io::Nanos kHelpInterval = 5 * io::kSecond;
constexpr uint64_t kJudgeShare = 16;      // of the floor, written since the last time
constexpr uint64_t kJudgeStep = 1 << 20;  // before the first look

struct SpaceLook {
  Room::Free free;
  Status status;
};

// On a worker.
void look_at_space(io::Disk& disk, const std::string& dir, const std::string& log_dir, uint64_t ballast_bytes,
                   uint64_t ballast_from, SpaceLook& out) {
  Result<uint64_t> data = disk.free_bytes(dir);
  Result<uint64_t> log = log_dir.empty() ? data : disk.free_bytes(log_dir);
  out.status = data.is_ok() ? log.status() : data.status();
  if (!out.status.is_ok()) return;
  out.free = {*data, *log, !log_dir.empty()};
  if (ballast_bytes > 0 && *data >= ballast_from) storage::make_ballast(disk, dir, ballast_bytes);
}

}  // namespace

Room::Taken Node::taken_space() const {
  return {store_->stats().bytes, log_->bytes_on_disk(), keyspace_->stats().bytes_tail};
}

Status Node::room_for(uint64_t bytes) const {
  if (!room_.known()) return {};
  const uint64_t free = room_.for_data(taken_space());
  return free >= bytes ? Status() : storage::no_room(config_.data_dir, bytes, free);
}

void Node::watch_space() {
  if (config_.free_space_floor_bytes == 0 || stopped_ || looking_at_space_) return;
  looking_at_space_ = true;
  world_.loop->cancel_timer(std::exchange(space_timer_, 0));
  const Room::Taken then = taken_space();
  const uint64_t ballast_from = 2 * (room_.known() ? room_.floor() : 0) + 2 * config_.ballast_bytes;
  auto look = std::make_shared<SpaceLook>();
  world_.workers->run(
      [look, disk = world_.disk, dir = config_.data_dir, log_dir = config_.log_dir, ballast = config_.ballast_bytes,
       ballast_from] { look_at_space(*disk, dir, log_dir, ballast, ballast_from, *look); },
      [this, look, then, alive = alive_] {
        if (!*alive || stopped_) return;
        looking_at_space_ = false;
        if (look->status.is_ok()) {
          room_.looked(look->free, then);
          stats_.free_bytes = std::min(look->free.data, look->free.log);
        }
        judge_space();
        const bool soon = room_.low() || room_.tight(taken_space());
        const io::Nanos after = soon ? std::min(kLookSoon, config_.space_look_interval) : config_.space_look_interval;
        space_timer_ = world_.loop->add_timer(world_.loop->now() + after, [this] {
          space_timer_ = 0;
          watch_space();
        });
      });
}

// Every turn: cheap while little was written.
void Node::mind_space() {
  const uint64_t written = log_->stats().bytes;
  const uint64_t step = room_.known() ? room_.floor() / kJudgeShare : kJudgeStep;
  if (written - space_judged_at_ < step && log_->short_of_room() == space_log_waits_) return;
  space_judged_at_ = written;
  const bool before = room_.low();
  judge_space();
  if (room_.low() && !before) watch_space();
}

void Node::judge_space() {
  const bool before = room_.low();
  space_log_waits_ = log_->short_of_room();
  if (!room_.judge(taken_space(), space_log_waits_)) return;
  space_was_low_ = true;
  if (!before)
    world_.log->error("the disk is almost full, or has no inodes left: free some of it",
                      {{"free-bytes", stats_.free_bytes}, {"floor-bytes", room_.floor()}});
  state::Alarm own{member_id(), state::AlarmType::kNoSpace};
  if (has_leader() && !stopping_ && !alarms_.all().contains(own) && !space_alarm_proposed_) {
    space_alarm_proposed_ = true;
    alarm(state::AlarmAction::kActivate, own, [this, alive = alive_](const Status&, const std::vector<state::Alarm>&) {
      if (*alive) space_alarm_proposed_ = false;
    });
  }
  // What is dead goes without waiting for the share at which it usually does.
  const io::Nanos now = world_.loop->now();
  const bool dead = keyspace_->stats().deaths_unwritten > 0 || store_->stats().dead_records > 0;
  if (!dead || defragment_wanted_ || cleaner_->stats().round_running || now - space_helped_at_ < kHelpInterval) return;
  space_helped_at_ = now;
  defragment();
}

}  // namespace fairlead::node
