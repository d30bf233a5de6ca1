#include "ctl/backup/commands/archives.h"

#include <chrono>
#include <nlohmann/json.hpp>

#include "base/point_in_time.h"
#include "base/text.h"
#include "base/units.h"
#include "ctl/cli/exit.h"
#include "ctl/cli/result_file.h"
#include "ctl/backup/archiver/maintenance.h"

namespace fairlead::ctl {

using archive::format_time;
using archive::Generation;

namespace {

std::string one_line(const nlohmann::ordered_json& json) {
  return json.dump(-1, ' ', false, nlohmann::ordered_json::error_handler_t::replace);
}

Status verify_checksums(archive::Catalog& catalog, const Generation& g) {
  return archive::Cursor(catalog, g, 1).read_to(g.files.back().last, [](const archive::Block&) { return true; });
}

struct Span {
  const Generation& generation;
  std::string state;
  int64_t from_ms = 0, to_ms = 0;
  int64_t first_revision = 0, last_revision = 0;
  uint64_t bytes = 0;
};

std::vector<Span> spans_of(const archive::Contents& contents) {
  std::vector<Span> spans;
  for (const Generation& g : contents.archive.generations) {
    if (const archive::Handover from = archive::handover_to(contents, g); from.is_gap || from.is_interrupted) {
      // A parent may have continued after the branch.
      const int64_t branch = from.before->timeline == g.timeline
                                 ? INT64_MAX
                                 : contents.inventory.ancestry(g.timeline).back().branch_revision;
      spans.push_back({g, from.is_gap ? "gap" : "no consistent points", std::min(from.before->last_ms(), g.first_ms()),
                       g.first_ms(), std::min(from.before->last_revision(), branch), g.first_revision()});
    }
    if (g.base() != nullptr)
      spans.push_back({g, "recoverable", g.first_ms(), g.last_ms(), g.first_revision(), g.last_revision(), g.bytes()});
    for (const auto& [from, to] : g.interruptions())
      spans.push_back({g, from < to ? "no consistent points" : "clock set back", from, to});
    if (!g.problem.is_ok())
      spans.push_back({g, (g.problem.code() == Code::kDataLoss ? "damaged: " : "unreadable: ") + message_of(g.problem),
                       g.last_ms()});
    else if (g.base() == nullptr)
      spans.push_back({g, "incomplete base backup"});
  }
  return spans;
}

std::string_view state_of(const archive::Inventory& inventory, uint64_t timeline) {
  if (inventory.is_drill(timeline)) return "drill";
  if (inventory.has_ended(timeline, now_unix_ms())) return "ended";
  return inventory.is_recorded(timeline) ? "current" : "unknown";
}

// The snapshots count too, because they show whether a timeline has ended.
Result<archive::Contents> contents_of_name(archive::Catalog& catalog, const std::string& root) {
  ASSIGN_OR_RETURN(archive::Listing listing, catalog.list(root));
  std::erase_if(listing.generations, [&](const Generation& g) { return g.root != root; });
  std::erase_if(listing.records, [&](const archive::TimelineRecord& r) { return r.root != root; });
  std::vector<backup::Candidate> backups;
  if (const Result<std::vector<backup::Backup>> all = backup::list_backups(catalog.store(), root); all.is_ok())
    for (const backup::Backup& b : *all)
      if (backup::dir_of(b.object) == root) backups.push_back({b.object, b, b.is_damaged()});
  return archive::make_contents(catalog.store(), std::move(listing), std::move(backups));
}

Status remove_listed(const std::string& url, bool dry_run, const std::function<Status()>& remove) {
  if (!dry_run) RETURN_IF_ERROR(remove());
  printf("%s %s\n", dry_run ? "would remove" : "removed", url.c_str());
  return {};
}

}  // namespace

int64_t now_unix_ms() { return std::chrono::system_clock::now().time_since_epoch() / std::chrono::milliseconds(1); }

Command& add_point_flags(Command& verb) {
  return verb.flag(Kind::kString, "to-time", "", "time to restore from an archive: RFC 3339, or like '10m ago'")
      .flag(Kind::kString, "timeline", "", "use the history of this timeline, as `snapshot list` shows it");
}

archive::Goal goal_of(const Context& c) {
  archive::Goal goal;
  if (c.given("to-time") && c.given("to-rev")) fail(kExitBadArgs, "--to-time and --to-rev are mutually exclusive");
  if (c.given("to-time")) {
    goal.time_ms = parse_point_in_time(c.text("to-time"), now_unix_ms());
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
  archive::Recovery recovery{goal_of(c), std::move(key), {}, now_unix_ms()};
  // The URL of one backup or generation is a choice of its timeline, even if that is a drill or another cluster's.
  const std::vector<archive::Item>& items = contents.inventory.items;
  const bool is_named =
      items.size() == 1 && (items[0].snapshot ? backup::object_of(location.name) == contents.backup(0).object
                                              : location.dir() == contents.generation(0).dir);
  if (is_named && recovery.goal.timeline == 0) recovery.goal.timeline = items[0].timeline;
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

std::vector<std::vector<std::string>> window_rows(const archive::Contents& contents, const backup::Store& store) {
  std::vector<std::vector<std::string>> rows;
  const auto time = [](int64_t ms) { return ms == 0 ? "" : format_time(ms); };
  for (const Span& s : spans_of(contents))
    rows.push_back(
        {s.generation.name(), hex(s.generation.timeline), s.state, time(s.from_ms), time(s.to_ms),
         s.last_revision == 0 ? "" : std::to_string(s.first_revision) + " to " + std::to_string(s.last_revision),
         s.bytes == 0 ? "" : format_bytes(s.bytes), s.bytes == 0 ? "" : store.url(s.generation.dir)});
  return rows;
}

std::string windows_json(const archive::Contents& contents, const backup::Store& store) {
  auto list = nlohmann::ordered_json::array();
  for (const Span& s : spans_of(contents)) {
    list.push_back({{"name", s.generation.name()},
                    {"timeline", hex(s.generation.timeline)},
                    {"state", s.state},
                    {"location", store.url(s.generation.dir)}});
    if (s.from_ms != 0) list.back()["from"] = format_time(s.from_ms);
    if (s.to_ms != 0) list.back()["to"] = format_time(s.to_ms);
    if (s.last_revision != 0)
      list.back().update({{"firstRevision", s.first_revision}, {"lastRevision", s.last_revision}, {"bytes", s.bytes}});
  }
  return one_line(list);
}

void print_timelines(const archive::Inventory& inventory) {
  const std::vector<uint64_t> timelines = inventory.timelines();
  if (timelines.size() < 2) return;
  flush_output();
  for (const uint64_t id : timelines)
    fprintf(stderr, "%s: timeline %s\n", std::string(state_of(inventory, id)).c_str(), inventory.describe(id).c_str());
}

std::string timelines_json(const archive::Inventory& inventory) {
  auto list = nlohmann::ordered_json::array();
  for (const uint64_t id : inventory.timelines()) {
    const state::Ancestry line = inventory.ancestry(id);
    list.push_back({{"timeline", hex(id)},
                    {"state", std::string(state_of(inventory, id))},
                    {"origin", std::string(state::origin_name(line.back().origin))}});
    if (line.size() > 1) list.back()["parent"] = hex(line.end()[-2].id);
    if (line.back().branch_revision != 0) list.back()["branchRevision"] = line.back().branch_revision;
    if (line.back().began_ms != 0) list.back()["began"] = format_time(line.back().began_ms);
  }
  return one_line(list);
}

Status verify_generations(archive::Catalog& catalog, const archive::Contents& contents,
                          const std::optional<backup::Key>& key) {
  const std::vector<Generation>& all = contents.archive.generations;
  Status result;
  for (const Generation& g : all) {
    if (g.base() == nullptr && g.problem.is_ok()) continue;
    const Result<archive::Replay> replay = archive::Replay::open(catalog, {g}, {.verify = true}, key);
    archive::Metadata metadata;
    Status status =
        replay.is_ok() ? replay->read([](const mvcc::KeyRecord&) { return Status(); }, &metadata).status() : g.problem;
    const std::string url = catalog.store().url(g.dir);
    if (backup::reason_of(status) == backup::Reason::kWrongKey && key && &g != &all.back()) {
      fprintf(stderr, "Warning: %s has another key, so only its checksums are verified\n", url.c_str());
      status = verify_checksums(catalog, g);
    }
    printf("%s %s\n", url.c_str(),
           (status.is_ok() ? "is intact: " + g.window() : "failed: " + message_of(status)).c_str());
    if (archive::handover_to(contents, g).is_gap)
      fprintf(stderr, "Warning: there is a gap before %s\n", format_time(g.first_ms()).c_str());
    if (!status.is_ok()) result = status;
  }
  return result;
}

Status prune_generations(const backup::Location& location, const std::string& name, int64_t window_ms, bool dry_run) {
  archive::Catalog catalog(*location.store);
  ASSIGN_OR_RETURN(archive::Contents contents, contents_of_name(catalog, location.dir() + name + "/"));
  std::vector<Generation>& all = contents.archive.generations;
  if (all.empty()) fprintf(stderr, "there is no archive named %s in %s\n", name.c_str(), location.url().c_str());
  std::vector<const Generation*> expired = archive::expired_generations(contents, window_ms, now_unix_ms());
  // A generation that fails the verification does not count for the window, so an older one is kept in its place.
  Status damage;
  for (auto g = all.rbegin(); g != all.rend() && !expired.empty(); ++g) {
    if (std::ranges::count(expired, &*g) > 0 || g->base() == nullptr || !g->problem.is_ok()) continue;
    g->problem = verify_checksums(catalog, *g);
    if (g->problem.is_ok()) continue;
    if (backup::reason_of(g->problem) == backup::Reason::kUnreachable) return g->problem;
    damage = g->problem;
    expired = archive::expired_generations(contents, window_ms, now_unix_ms());
  }
  for (const Generation& g : all) {
    const std::string url = location.store->url(g.dir);
    if (std::ranges::count(expired, &g) > 0) {
      const Status status = remove_listed(url, dry_run, [&] { return archive::remove_generation(*location.store, g); });
      if (!status.is_ok()) damage = status;
    } else if (g.base() != nullptr) {
      printf("kept %s (%s)\n", url.c_str(), g.window().c_str());
    }
  }
  for (const archive::TimelineRecord* record : archive::expired_records(contents, now_unix_ms()))
    if (!dry_run) RETURN_IF_ERROR(location.store->remove(record->name));
  return damage;
}

Status prune_timeline(const backup::Location& location, const std::string& name, uint64_t timeline, bool dry_run) {
  backup::Store& store = *location.store;
  archive::Catalog catalog(store);
  ASSIGN_OR_RETURN(const archive::Contents contents, contents_of_name(catalog, location.dir() + name + "/"));
  const archive::Inventory& inventory = contents.inventory;
  if (std::ranges::count(inventory.timelines(), timeline) == 0)
    return not_found("the backups named " + name + " have no timeline " + hex(timeline) +
                     "; `snapshot list` shows the timelines");
  const auto is_other = [&](const archive::Item& item) { return item.timeline != timeline && item.complete; };
  if (std::ranges::none_of(inventory.items, is_other))
    return invalid_argument("timeline " + hex(timeline) + " has the only backups named " + name +
                            "; nothing was removed");
  for (const uint64_t current : inventory.current_timelines(now_unix_ms()))
    if (inventory.is_ancestor(timeline, current))
      fprintf(stderr, "Warning: the current timeline %s descends from this one, and loses its earlier restore points\n",
              hex(current).c_str());
  for (size_t i = 0; i < inventory.items.size(); ++i) {
    if (inventory.items[i].timeline != timeline) continue;
    RETURN_IF_ERROR(remove_listed(inventory.items[i].url, dry_run, [&] {
      return inventory.items[i].snapshot ? backup::remove_backup(store, contents.backup(i).object)
                                         : archive::remove_generation(store, contents.generation(i));
    }));
  }
  for (const archive::TimelineRecord& record : contents.archive.records)
    if (state::timeline_of(record.ancestry) == timeline)
      RETURN_IF_ERROR(remove_listed(store.url(record.name), dry_run, [&] { return store.remove(record.name); }));
  return {};
}

}  // namespace fairlead::ctl
