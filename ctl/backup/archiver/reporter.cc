#include "ctl/backup/archiver/reporter.h"

#include <algorithm>

#include "ctl/backup/history/endings.h"
#include "ctl/backup/history/messages.h"

namespace fairlead::archive {
namespace {

// A cluster that was a standby in between has not failed to archive that period: its primary was responsible for it.
bool was_primary_elsewhere(const Ancestry& line, uint64_t last_archived) {
  const Origin origin = line.own().origin;
  return (origin == Origin::kSwitchover || origin == Origin::kForcedPromotion) &&
         line.of_parent().descends_from(last_archived);
}

std::vector<uint64_t> other_histories(const history::Inventory& inventory, uint64_t timeline) {
  if (inventory.last_revision(timeline) == 0 || inventory.is_test_data(timeline)) return {};
  const bool was_replaced = history::has_ended(inventory, timeline);  // The archiver is still on the former primary.
  std::vector<uint64_t> others = history::current_timelines(inventory);
  std::erase_if(others, [&](uint64_t id) {
    return id == timeline || (was_replaced && inventory.ancestry(id).descends_from(timeline));
  });
  return others;
}

Report report_of(const Contents& contents, uint64_t timeline, const std::optional<backup::Key>& key) {
  const history::Inventory& inventory = contents.inventory;
  const Ancestry line = inventory.ancestry(timeline);
  Report report;
  for (const Generation& g : contents.archive.generations) {
    report.bytes += g.bytes();
    if (g.base() == nullptr) continue;
    const bool own = timeline == 0 || g.timeline == timeline;
    // After a rotation that has dropped its key, a generation no longer counts as recoverable.
    const std::string& key_id = g.files.back().key_id;
    const bool has_key = key_id.empty() || (key && key->find(key_id));
    if (report.first_ms == 0 && has_key && (own || line.includes(g.timeline) || !inventory.is_recorded(g.timeline)))
      report.first_ms = g.first_ms();
    if (!own) continue;
    report.last_ms = has_key ? g.last_ms() : 0;
    const Handover handover = handover_to(contents, g);
    if (!handover.is_gap) continue;
    ++report.gaps;
    if (!was_primary_elsewhere(inventory.ancestry(g.timeline), handover.before->timeline))
      report.last_gap_ms = std::max(report.last_gap_ms, g.first_ms());
  }
  return report;
}

}  // namespace

void Reporter::update(const Contents& contents, uint64_t timeline, const std::optional<backup::Key>& key) {
  const std::vector<uint64_t> others = other_histories(contents.inventory, timeline);
  Report report = report_of(contents, timeline, key);
  report.other_histories = std::ssize(others);
  session_.uploaded_ms = 0;
  const std::lock_guard lock(mutex_);
  if (report.other_histories > report_.other_histories)
    for (const uint64_t id : others)
      session_.env.log(
          "warning: the archive also has a current history that is not this cluster's, so a restore will ask for "
          "--timeline: " +
          history::describe_timeline(contents.inventory, id));
  report.last_gap_ms = std::max(report.last_gap_ms, report_.last_gap_ms);
  report_ = report;
}

void Reporter::note_damage() {
  const std::lock_guard lock(mutex_);
  report_.last_gap_ms = session_.unix_ms();
}

Report Reporter::report() {
  const std::lock_guard lock(mutex_);
  Report report = report_;
  if (const int64_t uploaded_ms = session_.uploaded_ms; report.last_ms != 0 && uploaded_ms != 0)
    report.last_ms = uploaded_ms;  // The last listing may be minutes old.
  return report;
}

}  // namespace fairlead::archive
