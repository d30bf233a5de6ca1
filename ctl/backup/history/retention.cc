// Divides the backups in a store into the lines that retention treats separately.
#include <algorithm>
#include <set>

#include "base/planted.h"
#include "ctl/backup/history/stages.h"

namespace fairlead::archive {

namespace {

// Returns the last backups from before the revision went back, for a few such events on each timeline.
std::vector<size_t> last_before_reversions(const Inventory& inventory, bool snapshots) {
  constexpr size_t kKeptMax = 3;
  std::vector<size_t> kept;
  std::map<uint64_t, std::pair<const Item*, size_t>> later;  // by timeline: the next backup, and the number kept
  for (size_t i = inventory.items.size(); i-- > 0;) {
    const Item& item = inventory.items[i];
    if (item.snapshot != snapshots || !item.complete || !item.primary) continue;
    auto& [next, count] = later[item.timeline];
    const bool went_back =
        next != nullptr &&
        (next->epoch > item.epoch || (next->last_revision < item.last_revision && next->last_ms > item.last_ms));
    if (went_back && item.last_revision > 1 && count++ < kKeptMax) kept.push_back(i);
    next = &item;
  }
  return kept;
}

}  // namespace

std::vector<RetainedLine> lines_to_retain(const Inventory& inventory, bool snapshots, int64_t now_ms) {
  std::vector<RetainedLine> lines;
  std::set<size_t> assigned;
  const auto add_line = [&](const ItemFilter& filter) -> RetainedLine& {
    RetainedLine& line = lines.emplace_back();
    for (size_t i = 0; i < inventory.items.size(); ++i)
      if (inventory.items[i].snapshot == snapshots && filter(inventory.items[i])) line.items.push_back(i);
    assigned.insert(line.items.begin(), line.items.end());
    return line;
  };
  if (PLANTED(kRetentionAcrossLines)) return {add_line([](const Item&) { return true; })};
  std::set<uint64_t> ended;
  for (const uint64_t id : inventory.timelines())
    if (!inventory.is_drill(id) && inventory.has_ended(id, now_ms)) ended.insert(id);

  for (const uint64_t head : inventory.current_timelines(now_ms)) {
    const state::Ancestry ancestry = inventory.ancestry(head);
    RetainedLine& line = add_line([&](const Item& item) {
      if (!inventory.is_recorded(item.timeline))
        return ancestry.front().origin != state::Origin::kCreated || item.last_ms >= ancestry.front().began_ms;
      // The backups of a demoted cluster, or of a standby that has stalled, must not crowd out those of the primary.
      const auto is_ahead = [&](const Item& other) {
        return other.snapshot && other.timeline == item.timeline && other.last_ms < item.last_ms &&
               other.last_revision > item.last_revision;
      };
      if (item.timeline == head) return item.primary || std::ranges::none_of(inventory.items, is_ahead);
      return ended.contains(item.timeline) && inventory.are_related(item.timeline, head) &&
             (item.primary || item.last_ms <= inventory.began_ms(head));
    });
    for (Stage& stage : stages_of_line(inventory, ancestry)) {
      if (stage.timeline == head) drop_reverted(inventory, stage);
      std::ranges::reverse(stage.generations);
      const std::vector<size_t>& best_first = snapshots ? stage.snapshots : stage.generations;
      const auto best = std::ranges::find_if(best_first, [&](size_t i) { return inventory.items[i].complete; });
      if (best != best_first.end() && !line.latest) line.latest = *best;
    }
  }
  // The rest are drills, backups of unknown ancestry, and histories that ended without a related successor.
  std::set<uint64_t> rest;
  const auto group_of = [&](const Item& item) { return inventory.is_recorded(item.timeline) ? item.timeline : 0; };
  for (size_t i = 0; i < inventory.items.size(); ++i)
    if (inventory.items[i].snapshot == snapshots && !assigned.contains(i)) rest.insert(group_of(inventory.items[i]));
  for (const uint64_t group : rest)
    add_line([&](const Item& item) {
      return group_of(item) == group && !assigned.contains(&item - inventory.items.data());
    });
  // Writes that no later timeline has are never expired: a parent that seems to have ended may be production, and its child
  // a test copy. A backup without ancestry may be the last one from before its cluster restarted empty.
  std::set<uint64_t> groups;
  for (const Item& item : inventory.items) groups.insert(group_of(item));
  for (const uint64_t group : groups) {
    const std::optional<size_t> last =
        most_advanced(inventory, [&](const Item& item) { return group_of(item) == group; });
    if (!last || inventory.items[*last].snapshot != snapshots) continue;
    const int64_t revision = inventory.items[*last].last_revision;
    const auto has_its_writes = [&](uint64_t head) {
      const std::vector<Stage> stages = stages_of_line(inventory, inventory.ancestry(head));
      if (group == 0) return inventory.last_revision(head) >= revision;
      return std::ranges::any_of(stages,
                                 [&](const Stage& s) { return s.timeline == group && s.revision_max >= revision; });
    };
    const std::vector<uint64_t> current = inventory.current_timelines(now_ms);
    if (revision > 1 && std::ranges::none_of(current, has_its_writes)) lines.push_back({{}, last});
  }
  for (const size_t last : last_before_reversions(inventory, snapshots)) lines.push_back({{}, last});
  return lines;
}

}  // namespace fairlead::archive
