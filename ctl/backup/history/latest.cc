// Chooses the latest data in a store:
//
//   1. The line is the requested one, or that of the only current timeline. With several, the user chooses.
//   2. Its own timeline comes first, and then each ancestor up to the branch point.
//   3. If a timeline's backups contradict each other, the user chooses among URLs.
//   4. Backups of unknown ancestry are ordered by time, before or after the line.
#include <algorithm>

#include "base/join.h"
#include "base/text.h"
#include "ctl/backup/history/choice.h"
#include "ctl/backup/history/conflicts.h"
#include "ctl/backup/history/endings.h"
#include "ctl/backup/history/messages.h"

namespace fairlead::history {
namespace {

const std::string kDemotedSince = "the cluster was demoted after this backup, so its successor may have later writes";

// Names the backups that have writes which the line lacks.
std::string left_behind(const Inventory& inventory, const Ancestry& line) {
  std::vector<std::string> others;
  for (const uint64_t id : inventory.timelines()) {
    const int64_t revision = inventory.last_revision(id);
    if (revision != 0 && !inventory.never_had_keys(id) && (inventory.is_recorded(id) || line.includes(id)) &&
        !line.contains(id, revision))
      others.push_back(describe_timeline(inventory, id));
  }
  const auto is_superseded = [&](const Item& item) {
    return item.timeline == line.timeline() && was_superseded(inventory, item);
  };
  if (const std::optional<size_t> last = most_advanced(inventory, is_superseded))
    others.push_back(inventory.item(*last).url + ", which is from before the cluster was reverted, or from a clone");
  if (others.empty()) return "";
  return "using timeline " + hex(line.timeline()) + ", and leaving behind the writes of " + join(others, " and of ");
}

void add_warnings(const Inventory& inventory, const Ancestry& line, std::vector<Stage>& stages) {
  const std::string others = left_behind(inventory, line);
  for (Stage& stage : stages) {
    if (stage.timeline != line.timeline())
      stage.add_warning("timeline " + hex(line.timeline()) + " has no usable backup of its own, so its ancestor " +
                        hex(stage.timeline) + " is used up to revision " + std::to_string(stage.revision_max) +
                        ", where they branched");
    if (inventory.was_demoted(line.timeline())) stage.add_warning(kDemotedSince);
    stage.add_warning(others);
  }
}

// Once the newest backup has the highest revision again, it is used, but neither side of the conflict is a fallback. An
// ancestor with a conflict is never used, because it is unknown from which side the line has branched.
Status exclude_conflicts(const Inventory& inventory, std::vector<Stage>& stages) {
  const auto in_conflict = [&](size_t i) { return is_in_conflict(inventory, inventory.item(i)); };
  const auto is_usable = [&](const Stage& stage) { return has_usable_item(inventory, stage); };
  for (auto stage = stages.begin(); stage != stages.end(); ++stage) {
    const size_t excluded =
        std::erase_if(stage->generations, in_conflict) + std::erase_if(stage->snapshots, in_conflict);
    if (!has_open_conflict(inventory, stage->timeline) && (excluded == 0 || stage == stages.begin())) continue;
    if (std::none_of(stages.begin(), stage, is_usable))
      return choose_a_url(inventory,
                          "the backups of timeline " + hex(stage->timeline) +
                              " contradict each other, as they do after a disk was cloned or reverted",
                          sides_of_conflict(inventory, stage->timeline));
    stages.erase(stage, stages.end());
    break;
  }
  return {};
}

// A job may have continued to back up the etcd that this cluster has replaced, or the cluster may have returned to etcd.
Status add_unknown_ancestry(const Inventory& inventory, const Ancestry& line, std::vector<Stage>& stages) {
  RETURN_IF_ERROR(check_no_earlier_cluster(inventory, line, 2));
  const int64_t line_ms = inventory.confirmed_ms(line.timeline());
  const int64_t line_revision = inventory.last_revision(line.timeline());
  // A snapshot without a readable manifest, or one of an older release, has its time in whole seconds.
  const ItemFilter is_newer = [&](const Item& item) {
    return !inventory.is_recorded(item.timeline) &&
           (item.last_ms > line_ms || (item.last_ms / 1000 == line_ms / 1000 && item.last_revision > line_revision));
  };
  const ItemFilter is_older = [&](const Item& item) {
    return !inventory.is_recorded(item.timeline) && !is_newer(item);
  };
  if (const std::optional<size_t> newer = newest(inventory, is_newer))
    if (const Item& item = inventory.item(*newer); item.first_revision != 0 && item.last_revision < line_revision)
      return choose_a_timeline(
          inventory,
          "the newest backup has a lower revision than an earlier one, and may be of another cluster: " + item.url,
          {line.timeline()});
  stages.insert(stages.begin(), stage_of(inventory, 0, is_newer));
  stages.push_back(stage_of(inventory, 0, is_older));
  stages.front().warning = stages.back().warning = kUnknownAncestry;
  return {};
}

Result<std::vector<Stage>> latest_of_line(const Inventory& inventory, const Request& request) {
  const Ancestry& line = request.line;
  std::vector<Stage> stages = stages_of_line(inventory, line);
  if (!request.named) RETURN_IF_ERROR(exclude_conflicts(inventory, stages));
  add_warnings(inventory, line, stages);
  if (!request.exact_line)
    RETURN_IF_ERROR(add_unknown_ancestry(inventory, line, stages));
  else if (std::ranges::none_of(stages, [&](const Stage& stage) { return has_usable_item(inventory, stage); }))
    return choose_a_timeline(inventory, "timeline " + hex(line.timeline()) + " has no backup here",
                             inventory.timelines());
  return stages;
}

// Until production is backed up again, a test copy that was not declared looks like its successor.
Result<std::vector<Stage>> latest_of_current(const Inventory& inventory, uint64_t timeline) {
  const Ancestry line = inventory.ancestry(timeline);
  ASSIGN_OR_RETURN(std::vector<Stage> stages, latest_of_line(inventory, {.line = line}));
  Ancestry original = line.of_parent();
  while (original.is_test_data()) original = original.of_parent();
  for (Stage& stage : stages)
    if (stage.timeline == timeline && line.own().origin == Origin::kRestore)
      stage.note =
          "this backup is of a cluster that was itself restored. If that was a restore test, " +
          (original.empty() ? "pass the URL of another backup" : "add --timeline " + hex(original.timeline())) +
          ", and use --test-copy in future tests";
  return stages;
}

// No timeline is current, so only backups of unknown ancestry can be the default.
Result<std::vector<Stage>> latest_by_time(const Inventory& inventory) {
  const ItemFilter is_real = [&](const Item& item) { return !inventory.is_test_data(item.timeline); };
  const auto has = [&](const ItemFilter& filter) { return most_advanced(inventory, filter).has_value(); };
  const bool has_ended_history =
      has([&](const Item& item) { return is_real(item) && inventory.is_recorded(item.timeline); });
  if (has_ended_history || (has(std::not_fn(is_real)) && !has(is_real)))
    return choose_a_timeline(inventory,
                             "no backup here belongs to a current history, and test data is never the default",
                             inventory.timelines());
  Stage stage = stage_of(inventory, 0, is_real);
  if (stage.generations.size() + stage.snapshots.size() > 1) stage.warning = kUnknownAncestry;
  const std::optional<size_t> last = newest(inventory, is_real), best = most_advanced(inventory, is_real);
  if (!last || !best) return std::vector{stage};
  const Item &latest = inventory.item(*last), &highest = inventory.item(*best);
  if (latest.last_revision != 0 && latest.last_revision < highest.last_revision) {
    const std::string earlier =
        "an earlier backup has revision " + std::to_string(highest.last_revision) + ": " + highest.url;
    if (!latest.has_keys())
      return invalid_argument("the newest backup is empty: " + latest.url + ", but " + earlier +
                              ". Pass the URL of the backup that you want");
    stage.add_warning(earlier);
  }
  for (const size_t i : stage.generations)
    if (was_superseded(inventory, inventory.item(i)))
      stage.add_warning("the cluster was restored or replaced after " + inventory.item(i).url);
  if (inventory.was_demoted(latest.timeline)) stage.add_warning(kDemotedSince);
  return std::vector{stage};
}

}  // namespace

// A damaged backup counts too.
Status check_no_earlier_cluster(const Inventory& inventory, const Ancestry& line, int64_t revision) {
  if (line.root().origin != Origin::kCreated) return {};
  const Item* earlier = nullptr;
  for (const Item& item : inventory.items()) {
    if (inventory.is_recorded(item.timeline) || item.last_revision < revision) continue;
    // A time in whole seconds may seem to precede the creation of the backup's own cluster.
    const bool may_be_own = item.complete || inventory.has_keys(line.timeline());
    if (item.last_ms < line.root().began_ms - (may_be_own ? 1000 : 0) &&
        (earlier == nullptr || item.last_ms > earlier->last_ms))
      earlier = &item;
  }
  if (earlier == nullptr) return {};
  return choose_a_timeline(inventory,
                           "this cluster was created empty, and an earlier one has a backup with keys: " + earlier->url,
                           {line.timeline()});
}

Result<std::vector<Stage>> choose_latest(const Inventory& inventory, const Request& request) {
  if (!request.line.empty()) return latest_of_line(inventory, request);
  const std::vector<uint64_t> current = current_timelines(inventory);
  if (current.size() > 1) return choose_a_timeline(inventory, "several histories are current", current);
  return current.empty() ? latest_by_time(inventory) : latest_of_current(inventory, current.front());
}

}  // namespace fairlead::history
