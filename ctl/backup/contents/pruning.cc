#include "ctl/backup/contents/pruning.h"

#include <algorithm>
#include <set>

#include "ctl/backup/history/endings.h"
#include "ctl/backup/history/retention.h"

namespace fairlead::archive {

std::vector<const Generation*> expired_generations(const Contents& contents, int64_t window_ms) {
  const history::RetentionPlan plan = history::plan_retention(contents.inventory, false);
  std::set<size_t> kept;
  for (const std::vector<size_t>& line : plan.lines) {
    int64_t covered_ms = 0, end_ms = 0;
    for (auto i = line.rbegin(); i != line.rend(); ++i) {
      const Generation& g = contents.generation(*i);
      if (covered_ms < window_ms || g.last_ms() >= end_ms - window_ms) kept.insert(*i);
      if (g.problem.is_ok()) covered_ms += g.covered_ms();
      if (end_ms == 0) end_ms = g.last_ms();
    }
  }
  std::vector<const Generation*> expired;
  for (size_t i = 0; i < contents.archive.generations.size(); ++i)
    if (!kept.contains(i) && !plan.protected_items.contains(i)) expired.push_back(&contents.generation(i));
  return expired;
}

Status remove_generation(backup::Store& store, const Generation& generation) {
  if (generation.objects.front().unreadable) return generation.problem;
  for (const std::string& marker : generation.markers) RETURN_IF_ERROR(store.remove(marker));
  for (auto object = generation.objects.rbegin(); object != generation.objects.rend(); ++object)
    RETURN_IF_ERROR(store.remove(object->name));
  return {};
}

std::vector<const TimelineRecord*> expired_records(const Contents& contents) {
  std::vector<const TimelineRecord*> expired;
  for (const TimelineRecord& record : contents.archive.records) {
    // The record also shows that the timeline's parent has ended.
    const auto is_in_line = [&](const history::Item& item) { return record.ancestry.includes(item.timeline); };
    if (history::has_ended(contents.inventory, record.ancestry.timeline()) &&
        std::ranges::none_of(contents.inventory.items(), is_in_line))
      expired.push_back(&record);
  }
  return expired;
}

backup::KeptBy retention_by_line(const backup::Store& store, Listing archive, const backup::Retention& rules,
                                 int64_t now_ms) {
  return [&store, archive = std::move(archive), rules, now_ms](const std::vector<backup::Backup>& intact,
                                                               const std::vector<backup::Backup>& damaged) {
    std::vector<backup::Candidate> candidates;
    candidates.reserve(intact.size() + damaged.size());
    for (const backup::Backup& b : intact) candidates.push_back({b.object, b});
    for (const backup::Backup& b : damaged) candidates.push_back({b.object, b, true});
    history::RetentionPlan plan =
        history::plan_retention(make_contents(store, archive, candidates, now_ms).inventory, true);
    const size_t first = archive.generations.size();  // the index of the first snapshot among the items
    std::vector<std::vector<std::string>> kept(candidates.size());
    for (std::vector<size_t>& line : plan.lines) {
      std::erase_if(line, [&](size_t i) { return i - first >= intact.size(); });
      std::vector<backup::Backup> own;
      own.reserve(line.size());
      for (const size_t i : line) own.push_back(intact[i - first]);
      const std::vector<std::vector<std::string>> by_rules = backup::retention_by_time(rules)(own, {});
      for (size_t i = 0; i < own.size(); ++i)
        if (!by_rules[i].empty()) kept[line[i] - first] = by_rules[i];
    }
    for (const auto& [i, protection] : plan.protected_items)
      if (kept[i - first].empty()) kept[i - first] = {std::string(history::explain(protection))};
    kept.resize(intact.size());
    return kept;
  };
}

}  // namespace fairlead::archive
