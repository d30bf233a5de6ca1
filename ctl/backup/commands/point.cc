#include "ctl/backup/commands/point.h"

#include <nlohmann/json.hpp>

#include "base/point_in_time.h"
#include "base/text.h"
#include "ctl/cli/exit.h"

namespace fairlead::ctl {

using archive::format_time;
using archive::Generation;

Command& add_point_flags(Command& verb) {
  return verb.flag(Kind::kString, "to-time", "", "time to restore from an archive: RFC 3339, or like '10m ago'")
      .flag(Kind::kString, "timeline", "", "use the history of this timeline, as `snapshot list` shows it");
}

archive::Goal goal_of(const Context& c) {
  archive::Goal goal;
  if (c.given("to-time") && c.given("to-rev")) fail(kExitBadArgs, "--to-time and --to-rev are mutually exclusive");
  if (c.given("to-time")) {
    goal.time_ms = parse_point_in_time(c.text("to-time"), unix_ms());
    if (!goal.time_ms) fail(kExitBadArgs, "--to-time: " + std::string(kPointInTimeHelp));
  }
  if (c.given("to-rev")) goal.revision = c.number("to-rev");
  if (goal.revision.value_or(1) < 1) fail(kExitBadArgs, "--to-rev needs a revision of 1 or more");
  goal.timeline = parse_integer<uint64_t>(c.text("timeline"), 16).value_or(0);
  if (c.given("timeline") && goal.timeline == 0) fail(kExitBadArgs, "--timeline needs a hexadecimal timeline ID");
  goal.skip_damaged = c.on("skip-damaged");
  return goal;
}

archive::Recovery recovery_of(Context& c, const backup::Location& location, const archive::Contents& contents,
                              std::optional<backup::Key> key) {
  archive::Recovery recovery{goal_of(c), std::move(key)};
  archive::choose_named_item(location, contents, recovery);
  for (const std::string& name : contents.archive.unreadable)
    fprintf(stderr, "Warning: cannot read %s, which may have later backups\n", location.store->url(name).c_str());
  return recovery;
}

std::string report_point(const backup::Store& store, const archive::Replay& replay, const archive::Point& point) {
  const Generation& generation = replay.generation();
  const archive::Goal& goal = replay.goal();
  if (point.metadata_revision > point.revision)
    fputs("Warning: this revision precedes the base backup, so the leases, users and v2 keys are later than the keys\n",
          stderr);
  if (!point.damage.is_ok())
    fprintf(stderr, "Warning: later changes are skipped: %s\n", message_of(point.damage).c_str());
  for (const auto& [from, to] : generation.interruptions())
    if (std::min(from, to) < goal.time_ms && goal.time_ms < std::max(from, to))
      fprintf(stderr,
              "Warning: the archiver was interrupted, or its clock jumped, from %s to %s; use --to-rev to select a "
              "later write\n",
              format_time(from).c_str(), format_time(to).c_str());
  fprintf(stderr, "read %s: keys as of revision %s; leases, users and v2 keys as of revision %s at %s\n",
          store.url(generation.dir).c_str(), std::to_string(point.revision).c_str(),
          std::to_string(point.metadata_revision).c_str(), format_time(point.time_ms).c_str());
  return one_line({{"name", generation.name()},
                   {"timeline", hex(generation.timeline)},
                   {"revision", point.revision},
                   {"metadataRevision", point.metadata_revision},
                   {"created", format_time(point.time_ms)},
                   {"location", store.url(generation.dir)}});
}

}  // namespace fairlead::ctl
