#include "ctl/backup/history/retention.h"

#include <algorithm>
#include <set>

#include "base/planted.h"
#include "ctl/backup/history/conflicts.h"
#include "ctl/backup/history/endings.h"
#include "ctl/backup/history/stages.h"

namespace fairlead::history {
namespace {

constexpr int64_t kGracePeriodMs = int64_t{24} * 3'600'000;

class RetentionPlanner {
 public:
  RetentionPlanner(const Inventory& inventory, bool snapshots) : inventory_(inventory), snapshots_(snapshots) {
    for (const uint64_t id : inventory.timelines())
      if (!inventory.is_test_data(id) && has_ended(inventory, id)) ended_.insert(id);
    for (const Item& item : inventory.items()) groups_.insert(group_of(item));
  }

  RetentionPlan run() && {
    if (PLANTED(kRetentionAcrossLines)) {
      add_line([](const Item&) { return true; });
      return std::move(plan_);
    }
    for (const uint64_t head : current_) protect_latest_of_line(head);
    for (const uint64_t group : groups_) protect_writes_that_no_history_has(group);
    for (const uint64_t group : groups_) protect_conflict(group);
    protect_last_before_falls();
    exempt(Protection::kFutureDate, [](const Item& item) { return item.in_future; });
    for (const uint64_t group : groups_)
      if (!PLANTED(kNoGracePeriod)) exempt_if_recently_ended(group);
    for (const uint64_t head : current_) add_line([&](const Item& item) { return counts_for(head, item); });
    // The rest are test data, backups of unknown ancestry, and histories that ended without a related successor.
    const std::set<size_t> taken = in_lines_;
    for (const uint64_t group : groups_)
      add_line([&](const Item& item) { return group_of(item) == group && !taken.contains(index_of(item)); });
    return std::move(plan_);
  }

 private:
  // All backups of unknown ancestry form the group 0.
  uint64_t group_of(const Item& item) const { return inventory_.is_recorded(item.timeline) ? item.timeline : 0; }
  size_t index_of(const Item& item) const { return &item - inventory_.items().data(); }

  // The backups of a demoted cluster, of a stalled standby or of a member that is cut off must not crowd out the primary's.
  bool counts_for(uint64_t head, const Item& item) const {
    if (inventory_.is_outdated(item)) return false;
    if (item.timeline == head) return true;
    if (group_of(item) == 0) {
      const Branch root = inventory_.ancestry(head).root();
      return root.origin != Origin::kCreated || item.last_ms >= root.began_ms;
    }
    return ended_.contains(item.timeline) && inventory_.are_related(item.timeline, head) &&
           (item.confirmed || item.last_ms <= inventory_.began_ms(head));
  }

  void add_line(const ItemFilter& filter) {
    std::vector<size_t> current, outdated;
    for (const Item& item : inventory_.items())
      if (item.snapshot == snapshots_ && !exempt_.contains(index_of(item)) && filter(item))
        (inventory_.is_outdated(item) ? outdated : current).push_back(index_of(item));
    for (std::vector<size_t>* line : {&current, &outdated}) {
      in_lines_.insert(line->begin(), line->end());
      if (!line->empty()) plan_.lines.push_back(std::move(*line));
    }
  }

  void protect(std::optional<size_t> item, Protection why) {
    if (item && inventory_.item(*item).snapshot == snapshots_) plan_.protected_items.emplace(*item, why);
  }

  void exempt(Protection why, const ItemFilter& filter) {
    for (const Item& item : inventory_.items()) {
      if (!filter(item)) continue;
      exempt_.insert(index_of(item));
      protect(index_of(item), why);
    }
  }

  void protect_latest_of_line(uint64_t head) {
    for (Stage& stage : stages_of_line(inventory_, inventory_.ancestry(head))) {
      std::ranges::reverse(stage.generations);
      for (const size_t i : snapshots_ ? stage.snapshots : stage.generations)
        if (inventory_.item(i).complete) return protect(i, Protection::kLatest);
    }
  }

  // A parent that seems to have ended may be production, and its child a test copy. A backup without ancestry may be the
  // last one from before its cluster restarted empty.
  void protect_writes_that_no_history_has(uint64_t group) {
    const std::optional<size_t> last =
        most_advanced(inventory_, [&](const Item& item) { return group_of(item) == group; });
    if (!last || inventory_.item(*last).is_empty()) return;
    const int64_t revision = inventory_.item(*last).last_revision;
    const auto has_its_writes = [&](uint64_t head) {
      return group == 0 ? inventory_.last_revision(head) >= revision
                        : inventory_.ancestry(head).contains(group, revision);
    };
    if (std::ranges::none_of(current_, has_its_writes)) protect(last, Protection::kLatest);
  }

  // Without the item that contradicts it, the highest revision would be restored again without a question.
  void protect_conflict(uint64_t timeline) {
    const auto is_superseded = [&](const Item& item) {
      return item.timeline == timeline && was_superseded(inventory_, item);
    };
    const std::optional<size_t> superseded = most_advanced(inventory_, is_superseded);
    if (!superseded) return;
    protect(superseded, Protection::kConflict);
    protect(newest(inventory_, [&](const Item& item) { return contradicts(item, inventory_.item(*superseded)); }),
            Protection::kConflict);
  }

  // This also covers etcd, which has no timelines.
  void protect_last_before_falls() {
    constexpr size_t kFallsMax = 3;
    std::map<uint64_t, std::pair<const Item*, size_t>> later;  // by timeline: the next backup, and the number of falls
    for (size_t i = inventory_.items().size(); i-- > 0;) {
      const Item& item = inventory_.item(i);
      if (item.snapshot != snapshots_ || !item.complete || !item.confirmed || item.in_future) continue;
      auto& [next, falls] = later[item.timeline];
      const bool went_back =
          next != nullptr &&
          (next->epoch > item.epoch || (next->last_revision < item.last_revision && next->last_ms > item.last_ms));
      if (went_back && item.has_keys() && falls++ < kFallsMax) protect(i, Protection::kConflict);
      next = &item;
    }
  }

  bool began_recently(uint64_t timeline) const {
    const int64_t stored_at = inventory_.first_stored_at(timeline);
    const int64_t began_ms = std::max(inventory_.began_ms(timeline), stored_at == INT64_MAX ? 0 : stored_at * 1000);
    return inventory_.now_ms() - began_ms < kGracePeriodMs;
  }

  // Only a switchover proves that the parent takes no more writes. A restore of a backup without ancestry stands for the
  // ending of all such backups.
  void exempt_if_recently_ended(uint64_t group) {
    const auto is_in_group = [&](const Item& item) { return group_of(item) == group; };
    const auto is_recent_restore = [&](uint64_t head) {
      const Branch root = inventory_.ancestry(head).root();
      return root.origin == Origin::kRestore && began_recently(root.id);
    };
    const auto is_certain = [&](const Ending& ending) {
      return !ending.veto && (ending.reason == EndReason::kSwitchover || !began_recently(ending.by));
    };
    if (group == 0 ? std::ranges::any_of(current_, is_recent_restore)
                   : ended_.contains(group) && std::ranges::none_of(possible_endings(inventory_, group), is_certain))
      exempt(Protection::kRecentlyEnded, is_in_group);
  }

  const Inventory& inventory_;
  const bool snapshots_;
  const std::vector<uint64_t> current_ = current_timelines(inventory_);
  std::set<uint64_t> ended_, groups_;
  std::set<size_t> exempt_, in_lines_;
  RetentionPlan plan_;
};

}  // namespace

std::string_view explain(Protection protection) {
  switch (protection) {
    case Protection::kLatest:
      return "latest of its history";
    case Protection::kConflict:
      return "contradicts another backup";
    case Protection::kFutureDate:
      return "dated in the future";
    case Protection::kRecentlyEnded:
      break;
  }
  return "its timeline ended less than a day ago";
}

RetentionPlan plan_retention(const Inventory& inventory, bool snapshots) {
  return RetentionPlanner(inventory, snapshots).run();
}

}  // namespace fairlead::history
