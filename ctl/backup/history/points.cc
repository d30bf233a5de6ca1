// Chooses the generations that have a requested time or revision:
//
//   1. With a line, the point must be on it. Without one, no other history may have had other data at that point.
//   2. If the timeline has a conflict, the point may be on its abandoned side.
//   3. If the point is missing, the advice names the last one before it. A later one may have the mistake to be undone.
#include <algorithm>
#include <set>

#include "base/planted.h"
#include "base/text.h"
#include "base/time.h"
#include "ctl/backup/history/choice.h"
#include "ctl/backup/history/conflicts.h"
#include "ctl/backup/history/endings.h"
#include "ctl/backup/history/messages.h"

namespace fairlead::history {
namespace {

bool has_point(const Item& item, const Request& request) {
  if (item.snapshot || !item.complete) return false;
  if (request.revision) return item.first_revision <= *request.revision && *request.revision <= item.last_revision;
  return item.first_ms <= request.time_ms && request.time_ms <= item.latest_ms;
}

std::string time_text(int64_t unix_ms) { return format_rfc3339(Timestamp::from_ms(unix_ms), 3); }

std::string point_text(const Request& request) {
  return request.revision ? "revision " + std::to_string(*request.revision) : time_text(request.time_ms.value_or(0));
}

// Returns whether a cluster may have served this timeline at that time.
bool was_current_at(const Inventory& inventory, uint64_t timeline, int64_t time_ms) {
  return inventory.began_ms(timeline) <= time_ms && !has_ended(inventory, timeline, time_ms);
}

// ---- advice

bool ends_before_point(const Item& item, const Request& request) {
  if (PLANTED(kAdviceIgnoresPoint)) return true;
  if (request.revision) return item.last_revision <= *request.revision;
  return !item.broken && (item.snapshot ? item.last_ms : item.latest_ms) <= request.time_ms;
}

// An archiver may still add to a generation, so its URL alone would not do.
std::string arguments_for(const Item& item, int64_t revision_max) {
  if (item.last_revision > revision_max) return item.url + " --to-rev " + std::to_string(revision_max);
  return item.url + (item.snapshot ? "" : " --to-time " + time_text(item.latest_ms)) + " " + describe_item(item);
}

// Returns the arguments that restore the line's last point before the requested one, or "".
std::string last_point_of_line(const Inventory& inventory, const Request& request, const Ancestry& line) {
  for (const Stage& stage : stages_of_line(inventory, line)) {
    const std::optional<size_t> last = newest(inventory, [&](const Item& item) {
      return item.timeline == stage.timeline && item.first_revision <= stage.revision_max &&
             ends_before_point(item, request);
    });
    if (last)
      return arguments_for(inventory.item(*last), stage.revision_max) + ", for timeline " + hex(line.timeline());
  }
  return "";
}

// Returns the lines that the user may mean. A cluster that has restarted empty is never among them.
std::vector<Ancestry> lines_in_question(const Inventory& inventory, const Request& request) {
  if (!request.line.empty()) return {request.line};
  std::vector<Ancestry> lines;
  for (const uint64_t id : inventory.timelines())
    if (inventory.is_recorded(id) && !inventory.is_test_data(id) && !inventory.is_empty(id) &&
        (request.time_ms ? was_current_at(inventory, id, *request.time_ms) : !has_ended(inventory, id)))
      lines.push_back(inventory.ancestry(id));
  return lines;
}

std::string advise_earlier_point(const Inventory& inventory, const Request& request) {
  std::string points;
  for (const Ancestry& line : lines_in_question(inventory, request))
    if (const std::string point = last_point_of_line(inventory, request, line); !point.empty())
      points += "\n  " + point;
  const std::optional<size_t> unrecorded = newest(inventory, [&](const Item& item) {
    return !inventory.is_recorded(item.timeline) && item.last_revision != 1 && ends_before_point(item, request);
  });
  if (unrecorded && (request.line.empty() || (points.empty() && !request.exact_line)))
    points += "\n  " + arguments_for(inventory.item(*unrecorded), Ancestry::kNoLimit) + ", of unknown ancestry";
  return points.empty() ? ""
                        : "\nTo restore the last point before it, use this in place of the URL and the point:" + points;
}

// Refuses a point that only other histories have. They are offered last, and only if they have data.
Status only_in_other_histories(const Inventory& inventory, const Request& request, const std::string& problem) {
  std::set<uint64_t> others;
  for (const Item& item : inventory.items())
    if (has_point(item, request) && !inventory.never_had_keys(item.timeline)) others.insert(item.timeline);
  std::string text = problem + advise_earlier_point(inventory, request);
  if (!others.empty()) text += "\nTo use the data of another history anyway, pass its --timeline:";
  for (const uint64_t id : others) text += "\n  " + describe_timeline(inventory, id, false);
  return invalid_argument(text);
}

// ---- the choice

// Returns whether `other` may have had other data than `chosen` at the requested point.
bool is_rival(const Inventory& inventory, const Request& request, uint64_t chosen, uint64_t other) {
  if (other == chosen || !inventory.is_recorded(other) || inventory.is_test_data(other) || inventory.is_empty(other) ||
      PLANTED(kPointIgnoresRivals))
    return false;
  if (!request.revision) return was_current_at(inventory, other, request.time_ms.value_or(0));
  const uint64_t writer = inventory.ancestry(other).writer_of(*request.revision);
  const auto may_have_it = [&](const Item& item) {
    return item.timeline == other && (item.broken || item.last_revision >= request.revision);
  };
  return writer != 0 && writer != inventory.ancestry(chosen).writer_of(*request.revision) &&
         std::ranges::any_of(inventory.items(), may_have_it);
}

// Returns the last recorded timeline that has the point and is not test data, preferably one that is not empty, or 0.
uint64_t timeline_with_point(const Inventory& inventory, const Request& request) {
  uint64_t chosen = 0;
  for (const Item& item : inventory.items())
    if (has_point(item, request) && inventory.is_recorded(item.timeline) && !inventory.is_test_data(item.timeline) &&
        (chosen == 0 || !inventory.is_empty(item.timeline)))
      chosen = item.timeline;
  return chosen;
}

Result<Stage> point_of_any_line(const Inventory& inventory, const Request& request) {
  const uint64_t chosen = timeline_with_point(inventory, request);
  const auto is_unrecorded = [&](const Item& item) {
    return has_point(item, request) && !inventory.is_recorded(item.timeline);
  };
  const auto is_test_data = [&](const Item& item) {
    return has_point(item, request) && inventory.is_test_data(item.timeline);
  };
  if (chosen == 0) {
    if (std::ranges::any_of(inventory.items(), is_test_data) && std::ranges::none_of(inventory.items(), is_unrecorded))
      return only_in_other_histories(inventory, request, "only a drill or a test copy has " + point_text(request));
    return stage_of(inventory, 0,
                    [&](const Item& item) { return !item.snapshot && !inventory.is_test_data(item.timeline); });
  }
  std::vector<uint64_t> choices = inventory.timelines();
  std::erase_if(choices, [&](uint64_t id) { return id != chosen && !is_rival(inventory, request, chosen, id); });
  if (choices.size() > 1 && inventory.never_had_keys(chosen))
    return only_in_other_histories(inventory, request, "only a cluster without keys has " + point_text(request));
  if (choices.size() > 1)
    return choose_a_timeline(inventory, "several histories have " + point_text(request), choices, false);
  Stage stage = stage_of(inventory, chosen, [&](const Item& item) {
    return !item.snapshot && (item.timeline == chosen || is_unrecorded(item));
  });
  if (!request.revision) return stage;
  const Ancestry line = inventory.ancestry(chosen);
  RETURN_IF_ERROR(check_no_earlier_cluster(inventory, line, *request.revision));
  for (const uint64_t id : current_timelines(inventory))
    if (inventory.ancestry(id).writer_of(*request.revision) != line.writer_of(*request.revision))
      stage.add_warning(point_text(request) + " is not in the history of the timeline " +
                        describe_timeline(inventory, id));
  return stage;
}

// Returns whether the point may be from before the start of this timeline.
bool may_precede(const Request& request, const Branch& branch) {
  if (branch.origin == Origin::kUnknown || PLANTED(kAncestorBeyondBranch)) return true;
  if (request.revision) return *request.revision <= branch.branch_revision;
  return branch.began_ms == 0 || request.time_ms < branch.began_ms;
}

Result<Stage> point_of_line(const Inventory& inventory, const Request& request) {
  const Ancestry& line = request.line;
  const auto covers = [&](const Stage& stage) {
    return std::ranges::any_of(stage.generations, [&](size_t i) { return has_point(inventory.item(i), request); });
  };
  Ancestry rest = line;
  for (const Stage& stage : stages_of_line(inventory, line)) {
    if (covers(stage)) return stage;
    if (!may_precede(request, rest.own())) break;
    rest = rest.of_parent();
  }
  if (rest.empty() && line.root().origin != Origin::kCreated && !request.exact_line) {
    Stage stage = stage_of(inventory, 0,
                           [&](const Item& item) { return !item.snapshot && !inventory.is_recorded(item.timeline); });
    if (line.root().origin == Origin::kRestore) stage.revision_max = line.root().branch_revision;
    stage.warning = kUnknownAncestry;
    if (covers(stage)) return stage;
  }
  // If no generation has the point, the replay fails with a list of all windows.
  Stage all = stage_of(inventory, 0, [](const Item& item) { return !item.snapshot; });
  if (!covers(all)) return all;
  return only_in_other_histories(
      inventory, request,
      "the archive has " + point_text(request) + " only outside the history of timeline " + hex(line.timeline()));
}

// The user may mean the abandoned side, so a warning is enough, unless the point can exist on both sides, or the data is for
// a running cluster.
Status check_conflicts(const Inventory& inventory, const Request& request, Stage& stage) {
  std::vector<size_t> with_point = stage.generations;
  std::erase_if(with_point, [&](size_t i) { return !has_point(inventory.item(i), request); });
  const auto is_doubtful = [&](size_t i) {
    return inventory.item(i).disputed || was_superseded(inventory, inventory.item(i));
  };
  const auto doubtful = std::ranges::find_if(with_point, is_doubtful);
  if (doubtful == with_point.end()) return {};
  const Item& item = inventory.item(*doubtful);
  const auto reuses_revision = [&](const Item& other) {
    return request.revision && other.timeline == item.timeline && other.last_revision >= request.revision &&
           !was_superseded(inventory, other);
  };
  const auto is_other_side = [&](size_t i) {
    return inventory.item(i).epoch != item.epoch || inventory.item(i).disputed;
  };
  const bool on_both_sides =
      std::ranges::any_of(inventory.items(), reuses_revision) || std::ranges::any_of(with_point, is_other_side);
  const std::string problem = "the cluster has been restored, replaced or cloned since " + point_text(request) +
                              " was archived, and may have discarded those writes";
  if (on_both_sides || (!request.line.empty() && !request.exact_line))
    return choose_a_url(inventory, problem, with_point);
  stage.add_warning(problem);
  return {};
}

}  // namespace

Result<Stage> choose_point(const Inventory& inventory, const Request& request) {
  ASSIGN_OR_RETURN(Stage stage,
                   request.line.empty() ? point_of_any_line(inventory, request) : point_of_line(inventory, request));
  if (!request.named) RETURN_IF_ERROR(check_conflicts(inventory, request, stage));
  if (std::ranges::none_of(stage.generations, [&](size_t i) { return has_point(inventory.item(i), request); }))
    stage.advice = advise_earlier_point(inventory, request);
  return stage;
}

}  // namespace fairlead::history
