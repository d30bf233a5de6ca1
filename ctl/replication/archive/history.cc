#include "ctl/replication/archive/history.h"

#include <algorithm>
#include <set>

#include "base/join.h"
#include "base/planted.h"
#include "base/text.h"
#include "base/time.h"

namespace fairlead::archive {
namespace {

using state::Ancestry;
using state::Origin;
using ItemFilter = std::function<bool(const Item&)>;

constexpr std::string_view kUnknownAncestry =
    "this backup was chosen by its time. It does not record its ancestry, because it comes from etcd, from an older "
    "release, or through a gRPC proxy";

Status refusal(const Inventory& inventory, const std::string& problem, const std::vector<uint64_t>& choices) {
  std::string text = problem + ". Choose one with --timeline, or pass the URL of a backup:";
  for (const uint64_t timeline : choices) text += "\n  " + inventory.describe(timeline);
  return invalid_argument(text);
}

bool has_point(const Item& item, const Request& request) {
  if (item.snapshot || !item.complete) return false;
  if (request.revision) return item.first_revision <= *request.revision && *request.revision <= item.last_revision;
  return item.first_ms <= request.time_ms && request.time_ms <= item.latest_ms;
}

std::string point_text(const Request& request) {
  return request.revision ? "revision " + std::to_string(*request.revision)
                          : format_rfc3339(Timestamp::from_ms(request.time_ms.value_or(0)), 3);
}

Stage stage_of(const Inventory& inventory, uint64_t timeline, const ItemFilter& filter) {
  Stage stage{timeline};
  for (size_t i = 0; i < inventory.items.size(); ++i)
    if (const Item& item = inventory.items[i]; filter(item))
      (item.snapshot ? stage.snapshots : stage.generations).push_back(i);
  // On one timeline a higher revision is later, whatever the clocks say.
  const bool by_revision = timeline != 0 && !PLANTED(kLatestByClock);
  std::ranges::stable_sort(stage.snapshots, std::greater(), [&](size_t i) {
    const Item& item = inventory.items[i];
    return std::tuple(by_revision ? item.last_revision : 0, by_revision && item.primary, item.last_ms,
                      item.last_revision);
  });
  return stage;
}

bool is_usable(const Inventory& inventory, const Stage& stage) {
  const auto usable = [&](size_t i) { return inventory.items[i].complete || inventory.items[i].broken; };
  return std::ranges::any_of(stage.generations, usable) || std::ranges::any_of(stage.snapshots, usable);
}

const Item* newest_of(const Inventory& inventory, const Stage& stage) {
  const Item* newest = nullptr;
  for (const std::vector<size_t>* indexes : {&stage.generations, &stage.snapshots})
    for (const size_t i : *indexes)
      if (const Item& item = inventory.items[i];
          item.complete && (newest == nullptr || std::pair(item.last_ms, item.last_revision) >
                                                     std::pair(newest->last_ms, newest->last_revision)))
        newest = &item;
  return newest;
}

// Returns the complete item with the highest revision. Of several, it returns the last.
std::optional<size_t> most_advanced(const Inventory& inventory, const ItemFilter& filter) {
  std::optional<size_t> best;
  for (size_t i = 0; i < inventory.items.size(); ++i)
    if (const Item& item = inventory.items[i];
        item.complete && filter(item) && (!best || item.last_revision >= inventory.items[*best].last_revision))
      best = i;
  return best;
}

void add_warning(Stage& stage, const std::string& text) {
  if (!text.empty()) stage.warning += (stage.warning.empty() ? "" : "; ") + text;
}

// Returns one stage for each timeline of the line, the newest first.
std::vector<Stage> stages_of_line(const Inventory& inventory, const Ancestry& line) {
  std::vector<Stage> stages;
  int64_t limit = INT64_MAX;
  for (auto branch = line.rbegin(); branch != line.rend(); ++branch) {
    Stage& stage = stages.emplace_back(stage_of(inventory, branch->id, [&](const Item& item) {
      return item.timeline == branch->id && item.first_revision <= limit &&
             (limit != INT64_MAX || !inventory.was_reverted(item));
    }));
    stage.revision_max = limit;
    if (branch != line.rbegin())
      stage.warning = "timeline " + hex(line.back().id) + " has no usable backup of its own, so its ancestor " +
                      hex(branch->id) + " is used up to revision " + std::to_string(limit) + ", where they branched";
    if (!PLANTED(kAncestorBeyondBranch)) limit = std::min(limit, branch->branch_revision);
  }
  return stages;
}

// Names the backups that are later than the chosen ones by their time or by their revision.
std::string left_behind(const Inventory& inventory, const Ancestry& line) {
  std::vector<std::string> others;
  for (const Stage& stage : stages_of_line(inventory, line))
    if (inventory.last_revision(stage.timeline) > stage.revision_max)
      others.push_back(inventory.describe(stage.timeline));
  for (const uint64_t id : inventory.timelines())
    if (inventory.is_recorded(id) && inventory.last_revision(id) != 0 &&
        std::ranges::count(line, id, &state::Branch::id) == 0)
      others.push_back(inventory.describe(id));
  for (const Item& item : inventory.items)
    if (item.timeline == line.back().id && inventory.was_reverted(item))
      others.push_back(item.url + ", which is from before the cluster was reverted to an older copy of its data");
  if (others.empty()) return "";
  return "using timeline " + hex(line.back().id) + ", and leaving behind the writes of " + join(others, " and of ");
}

// Fails if the line was created empty after a backup without ancestry had reached this revision. A damaged backup counts too.
Status check_no_earlier_cluster(const Inventory& inventory, const Ancestry& line, int64_t revision) {
  if (line.front().origin != Origin::kCreated) return {};
  const Item* earlier = nullptr;
  for (const Item& item : inventory.items) {
    if (inventory.is_recorded(item.timeline) || item.last_revision < revision) continue;
    // A time in whole seconds may seem to precede the creation of the backup's own cluster.
    const bool may_be_own = item.complete || inventory.last_revision(line.back().id) > 1;
    if (item.last_ms < line.front().began_ms - (may_be_own ? 1000 : 0) &&
        (earlier == nullptr || item.last_ms > earlier->last_ms))
      earlier = &item;
  }
  if (earlier == nullptr) return {};
  return refusal(inventory,
                 "this cluster was created empty, and an earlier one has a backup with keys: " + earlier->url,
                 {line.back().id});
}

Result<std::vector<Stage>> latest_of_line(const Inventory& inventory, const Ancestry& line, bool exact) {
  std::vector<Stage> stages = stages_of_line(inventory, line);
  for (Stage& stage : stages) add_warning(stage, left_behind(inventory, line));
  if (exact) {
    if (std::ranges::any_of(stages, [&](const Stage& stage) { return is_usable(inventory, stage); })) return stages;
    return refusal(inventory, "timeline " + hex(line.back().id) + " has no backup here", inventory.timelines());
  }
  int64_t line_ms = inventory.began_ms(line.back().id);
  for (const Item& item : inventory.items)
    if (item.timeline == line.back().id && item.complete) line_ms = std::max(line_ms, item.last_ms);
  // A snapshot without a readable manifest, or one of an older release, has its time in whole seconds.
  const auto is_newer = [&](const Item& item) {
    return item.last_ms > line_ms ||
           (item.last_ms / 1000 == line_ms / 1000 && item.last_revision > inventory.last_revision(line.back().id));
  };
  const auto unrecorded = [&](bool newer) {
    Stage stage = stage_of(inventory, 0, [&](const Item& item) {
      return !inventory.is_recorded(item.timeline) && is_newer(item) == newer;
    });
    stage.warning = kUnknownAncestry;
    return stage;
  };
  RETURN_IF_ERROR(check_no_earlier_cluster(inventory, line, 2));
  // A job may have continued to back up the etcd that this cluster has replaced.
  stages.insert(stages.begin(), unrecorded(true));
  if (const Item* newer = newest_of(inventory, stages.front());
      newer != nullptr && newer->first_revision != 0 && newer->last_revision < inventory.last_revision(line.back().id))
    return refusal(
        inventory,
        "the newest backup has a lower revision than an earlier one, and may be of another cluster: " + newer->url,
        {line.back().id});
  stages.push_back(unrecorded(false));
  return stages;
}

Result<std::vector<Stage>> latest(const Inventory& inventory, const Request& request) {
  if (!request.line.empty()) return latest_of_line(inventory, request.line, request.exact_line);
  const std::vector<uint64_t> current = inventory.current_timelines(request.now_ms);
  if (current.size() > 1) return refusal(inventory, "several histories are current", current);
  if (current.size() == 1) return latest_of_line(inventory, inventory.ancestry(current.front()), false);
  // No timeline is current. Any recorded backup is of a drill, or of a timeline whose successor has no backup.
  const auto is_recorded = [&](const Item& item) { return inventory.is_recorded(item.timeline); };
  if (std::ranges::any_of(inventory.items, [&](const Item& item) { return is_recorded(item) && item.complete; }))
    return refusal(inventory, "no backup here belongs to a current history, and that of a drill is never the default",
                   inventory.timelines());
  Stage stage = stage_of(inventory, 0, [](const Item&) { return true; });
  if (stage.generations.size() + stage.snapshots.size() > 1) stage.warning = kUnknownAncestry;
  const Item* newest = newest_of(inventory, stage);
  const std::optional<size_t> best = most_advanced(inventory, [](const Item&) { return true; });
  if (newest != nullptr && best && newest->last_revision != 0 &&
      newest->last_revision < inventory.items[*best].last_revision) {
    const std::string earlier = "an earlier backup has revision " +
                                std::to_string(inventory.items[*best].last_revision) + ": " +
                                inventory.items[*best].url;
    if (newest->last_revision == 1)
      return invalid_argument("the newest backup is empty: " + newest->url + ", but " + earlier +
                              ". Pass the URL of the backup that you want");
    add_warning(stage, earlier);
  }
  return std::vector{stage};
}

// Returns the timeline of this line that wrote the revision, or 0 if a bump has skipped it.
uint64_t writer_of(const Ancestry& line, int64_t revision) {
  auto branch = line.rbegin();
  while (std::next(branch) != line.rend() && revision <= branch->branch_revision) ++branch;
  return branch->branch_revision < revision && revision < branch->start_revision ? 0 : branch->id;
}

// Returns whether `other` may have had other data than `chosen` at the requested point.
bool is_rival(const Inventory& inventory, const Request& request, uint64_t chosen, uint64_t other) {
  if (other == chosen || !inventory.is_recorded(other) || inventory.is_drill(other) || inventory.is_empty(other) ||
      PLANTED(kPointIgnoresRivals))
    return false;
  if (request.revision) {
    const uint64_t writer = writer_of(inventory.ancestry(other), *request.revision);
    const auto may_have_it = [&](const Item& item) {
      return item.timeline == other && (item.broken || item.last_revision >= request.revision);
    };
    return writer != 0 && writer != writer_of(inventory.ancestry(chosen), *request.revision) &&
           std::ranges::any_of(inventory.items, may_have_it);
  }
  const int64_t time_ms = request.time_ms.value_or(0);
  return inventory.began_ms(other) <= time_ms && !inventory.has_ended(other, request.now_ms, time_ms);
}

Result<std::vector<Stage>> point_of_any_line(const Inventory& inventory, const Request& request) {
  uint64_t chosen = 0, drill = 0;
  for (const Item& item : inventory.items)
    if (has_point(item, request) && inventory.is_recorded(item.timeline) &&
        (chosen == 0 || !inventory.is_empty(item.timeline)))
      (inventory.is_drill(item.timeline) ? drill : chosen) = item.timeline;
  std::vector<uint64_t> choices = inventory.timelines();
  std::erase_if(choices, [&](uint64_t id) { return id != chosen && !is_rival(inventory, request, chosen, id); });
  if (chosen != 0 && choices.size() > 1)
    return refusal(inventory, "several histories have " + point_text(request), choices);
  if (chosen != 0 && request.revision)
    RETURN_IF_ERROR(check_no_earlier_cluster(inventory, inventory.ancestry(chosen), *request.revision));
  const auto unrecorded = [&](const Item& item) {
    return !inventory.is_recorded(item.timeline) && has_point(item, request);
  };
  const bool has_unrecorded = std::ranges::any_of(inventory.items, unrecorded);
  if (chosen == 0 && drill != 0 && !has_unrecorded)
    return refusal(inventory, "only a drill has " + point_text(request), {drill});
  // Timelines that share the revision have the same data there. Without any match, the error lists all windows.
  Stage stage = stage_of(inventory, chosen, [&](const Item& item) {
    return !item.snapshot && !inventory.is_drill(item.timeline) &&
           (chosen == 0 || item.timeline == chosen || unrecorded(item));
  });
  for (const uint64_t id : inventory.current_timelines(request.now_ms))
    if (chosen != 0 && request.revision &&
        writer_of(inventory.ancestry(id), *request.revision) !=
            writer_of(inventory.ancestry(chosen), *request.revision))
      add_warning(stage, point_text(request) + " is not in the history of the timeline " + inventory.describe(id));
  return std::vector{stage};
}

Result<std::vector<Stage>> point_of_line(const Inventory& inventory, const Request& request) {
  const Ancestry& line = request.line;
  const auto covers = [&](size_t i) { return has_point(inventory.items[i], request); };
  // Returns whether the point is before the start of this timeline.
  const auto precedes = [&](const state::Branch& branch) {
    if (PLANTED(kAncestorBeyondBranch)) return true;
    if (request.revision) return branch.origin == Origin::kUnknown || *request.revision <= branch.branch_revision;
    return branch.began_ms == 0 || branch.origin == Origin::kUnknown || request.time_ms < branch.began_ms;
  };
  auto branch = line.rbegin();
  for (Stage& stage : stages_of_line(inventory, line)) {
    stage.warning.clear();
    if (std::ranges::any_of(stage.generations, covers)) return std::vector{stage};
    if (!precedes(*branch)) break;
    ++branch;
  }
  if (branch == line.rend() && line.front().origin != Origin::kCreated && !request.exact_line) {
    Stage stage = stage_of(inventory, 0,
                           [&](const Item& item) { return !item.snapshot && !inventory.is_recorded(item.timeline); });
    if (line.front().origin == Origin::kRestore) stage.revision_max = line.front().branch_revision;
    stage.warning = kUnknownAncestry;
    if (std::ranges::any_of(stage.generations, covers)) return std::vector{stage};
  }
  std::set<uint64_t> others;
  for (const Item& item : inventory.items)
    if (has_point(item, request)) others.insert(item.timeline);
  if (others.empty()) return std::vector{stage_of(inventory, 0, [](const Item& item) { return !item.snapshot; })};
  return refusal(
      inventory,
      "the archive has " + point_text(request) + " only outside the history of timeline " + hex(line.back().id),
      {others.begin(), others.end()});
}

}  // namespace

Result<std::vector<Stage>> choose_history(const Inventory& inventory, const Request& request) {
  if (!request.time_ms && !request.revision) return latest(inventory, request);
  return request.line.empty() ? point_of_any_line(inventory, request) : point_of_line(inventory, request);
}

uint64_t timeline_to_follow(const Inventory& inventory, const Ancestry& standby, int64_t now_ms) {
  const auto may_enter = [&](const state::Branch& parent, const state::Branch& child) {
    const bool failover = child.origin == Origin::kForcedPromotion || child.origin == Origin::kQuorumRecovery;
    return child.origin == Origin::kSwitchover || (failover && inventory.has_ended(parent.id, now_ms)) ||
           PLANTED(kFollowerTakesNewest);
  };
  uint64_t found = 0;
  size_t steps_max = 0;
  for (const Item& item : inventory.items) {
    if (item.snapshot || !(item.complete || item.broken)) continue;
    const Ancestry line = inventory.ancestry(item.timeline);
    auto branch = std::ranges::find(line, state::timeline_of(standby), &state::Branch::id);
    const auto steps = static_cast<size_t>(line.end() - branch);
    while (branch != line.end() && std::next(branch) != line.end() && may_enter(*branch, branch[1])) ++branch;
    if (steps == 0 || steps < steps_max || branch->id != item.timeline) continue;
    found = item.timeline;
    steps_max = steps;
  }
  return found;
}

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
    const Ancestry ancestry = inventory.ancestry(head);
    RetainedLine& line = add_line([&](const Item& item) {
      if (!inventory.is_recorded(item.timeline))
        return ancestry.front().origin != Origin::kCreated || item.last_ms >= ancestry.front().began_ms;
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
  return lines;
}

}  // namespace fairlead::archive
