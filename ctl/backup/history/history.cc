#include "ctl/backup/history/history.h"

#include <algorithm>
#include <set>

#include "base/join.h"
#include "base/planted.h"
#include "base/text.h"
#include "base/time.h"
#include "ctl/backup/history/stages.h"

namespace fairlead::archive {
namespace {

using state::Ancestry;
using state::Origin;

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

void add_warning(Stage& stage, const std::string& text) {
  if (!text.empty()) stage.warning += (stage.warning.empty() ? "" : "; ") + text;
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
  drop_reverted(inventory, stages.front());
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
  const auto is_recorded = [&](const Item& item) { return item.complete && inventory.is_recorded(item.timeline); };
  const auto is_no_drill = [&](const Item& item) { return !inventory.is_drill(item.timeline); };
  const auto is_ended = [&](const Item& item) { return is_recorded(item) && is_no_drill(item); };
  const auto is_unrecorded = [&](const Item& item) { return item.complete && !is_recorded(item); };
  if (std::ranges::any_of(inventory.items, std::ranges::any_of(inventory.items, is_unrecorded)
                                               ? ItemFilter(is_ended)
                                               : ItemFilter(is_recorded)))
    return refusal(inventory, "no backup here belongs to a current history, and that of a drill is never the default",
                   inventory.timelines());
  Stage stage = stage_of(inventory, 0, is_no_drill);
  if (stage.generations.size() + stage.snapshots.size() > 1) stage.warning = kUnknownAncestry;
  const Item* newest = newest_of(inventory, stage);
  const std::optional<size_t> best = most_advanced(inventory, is_no_drill);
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
  for (const size_t i : stage.generations)
    if (inventory.was_reverted(inventory.items[i]))
      add_warning(stage, "the cluster was restored or replaced after " + inventory.items[i].url);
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

// A cluster that has gone back without a new timeline has no known branch point, so any earlier point may be abandoned.
Status check_not_reverted(const Inventory& inventory, const Request& request, Stage& stage) {
  std::vector<std::string> urls;
  bool reverted = false, reused = false;
  for (const size_t i : stage.generations) {
    const Item& item = inventory.items[i];
    const bool was_reverted = inventory.was_reverted(item);
    reused = reused || (!was_reverted && request.revision && item.last_revision >= request.revision);
    if (!has_point(item, request)) continue;
    urls.push_back(item.url);
    reverted = reverted || was_reverted;
  }
  if (!reverted) return {};
  const std::string problem = "the cluster has been restored or replaced since " + point_text(request) +
                              " was archived, and may have discarded those writes";
  if (reused || (!request.line.empty() && !request.exact_line))
    return invalid_argument(problem +
                            ". To use that point anyway, pass the URL of a generation, the oldest first:\n  " +
                            join(urls, "\n  "));
  add_warning(stage, problem);
  return {};
}

}  // namespace

Result<std::vector<Stage>> choose_history(const Inventory& inventory, const Request& request) {
  if (!request.time_ms && !request.revision) return latest(inventory, request);
  ASSIGN_OR_RETURN(std::vector<Stage> stages,
                   request.line.empty() ? point_of_any_line(inventory, request) : point_of_line(inventory, request));
  RETURN_IF_ERROR(check_not_reverted(inventory, request, stages.front()));
  return stages;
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

}  // namespace fairlead::archive
