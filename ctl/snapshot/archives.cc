#include "ctl/snapshot/archives.h"

#include <chrono>
#include <nlohmann/json.hpp>

#include "base/point_in_time.h"
#include "base/text.h"
#include "base/units.h"
#include "ctl/archive/maintenance.h"
#include "ctl/cli/exit.h"
#include "ctl/cli/result_file.h"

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

std::vector<Span> spans_of(const std::vector<Generation>& all) {
  std::vector<Span> spans;
  for (const Generation& g : all) {
    if (archive::follows_gap(all, g)) {
      const Generation& before = *archive::predecessor(all, g);
      spans.push_back({g, "gap", before.last_ms(), g.first_ms(), before.last_revision(), g.first_revision()});
    }
    if (g.base() != nullptr)
      spans.push_back({g, "recoverable", g.first_ms(), g.last_ms(), g.first_revision(), g.last_revision(), g.bytes()});
    for (const auto& [from, to] : g.interruptions())
      spans.push_back({g, from < to ? "no consistent points" : "clock set back", from, to});
    if (!g.problem.is_ok())
      spans.push_back({g, "damaged: " + message_of(g.problem), g.last_ms()});
    else if (g.base() == nullptr)
      spans.push_back({g, "incomplete base backup"});
  }
  return spans;
}

}  // namespace

Command& add_point_flags(Command& verb) {
  return verb.flag(Kind::kString, "to-time", "", "time to restore from an archive: RFC 3339, or like '10m ago'")
      .flag(Kind::kString, "timeline", "", "use only this timeline of the archive, as `snapshot list` shows it");
}

archive::Goal goal_of(const Context& c) {
  archive::Goal goal;
  if (c.given("to-time") && c.given("to-rev")) fail(kExitBadArgs, "--to-time and --to-rev are mutually exclusive");
  if (c.given("to-time")) {
    const auto now = std::chrono::system_clock::now().time_since_epoch();
    goal.time_ms = parse_point_in_time(c.text("to-time"), now / std::chrono::milliseconds(1));
    if (!goal.time_ms) fail(kExitBadArgs, "--to-time: " + std::string(kPointInTimeHelp));
  }
  if (c.given("to-rev")) goal.revision = c.number("to-rev");
  if (goal.revision.value_or(1) < 1) fail(kExitBadArgs, "--to-rev needs a revision of 1 or more");
  goal.timeline = parse_integer<uint64_t>(c.text("timeline"), 16).value_or(0);
  if (c.given("timeline") && goal.timeline == 0) fail(kExitBadArgs, "--timeline needs a hexadecimal timeline ID");
  goal.skip_damaged = c.on("skip-damaged");
  return goal;
}

Result<std::vector<Generation>> find_generations(archive::Catalog& catalog, const backup::Location& location,
                                                 const std::string& name) {
  // Reading a single backup needs no permission to list the bucket.
  if (!location.name.empty())
    if (const auto object = location.store->find(location.name); object.is_ok() && *object)
      return std::vector<Generation>();
  ASSIGN_OR_RETURN(std::vector<Generation> all, catalog.load(location.dir()));
  RETURN_IF_ERROR(archive::select_archive(all, name));
  return all;
}

std::string report_point(const backup::Store& store, const Generation& generation, const archive::Goal& goal,
                         const archive::Point& point) {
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

std::vector<std::vector<std::string>> window_rows(const std::vector<Generation>& all, const backup::Store& store) {
  std::vector<std::vector<std::string>> rows;
  const auto time = [](int64_t ms) { return ms == 0 ? "" : format_time(ms); };
  for (const Span& s : spans_of(all))
    rows.push_back(
        {s.generation.name(), hex(s.generation.timeline), s.state, time(s.from_ms), time(s.to_ms),
         s.last_revision == 0 ? "" : std::to_string(s.first_revision) + " to " + std::to_string(s.last_revision),
         s.bytes == 0 ? "" : format_bytes(s.bytes), s.bytes == 0 ? "" : store.url(s.generation.dir)});
  return rows;
}

std::string windows_json(const std::vector<Generation>& all, const backup::Store& store) {
  auto list = nlohmann::ordered_json::array();
  for (const Span& s : spans_of(all)) {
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

Status verify_generations(archive::Catalog& catalog, const std::vector<Generation>& all,
                          const std::optional<backup::Key>& key) {
  Status result;
  for (const Generation& g : all) {
    if (g.base() == nullptr && g.problem.is_ok()) continue;
    const Result<archive::Replay> replay = archive::Replay::open(catalog, {g}, {}, key);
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
    if (archive::follows_gap(all, g))
      fprintf(stderr, "Warning: there is a gap before %s\n", format_time(g.first_ms()).c_str());
    if (!status.is_ok()) result = status;
  }
  return result;
}

Status prune_generations(const backup::Location& location, const std::string& name, int64_t window_ms, bool dry_run) {
  archive::Catalog catalog(*location.store);
  ASSIGN_OR_RETURN(const std::vector<Generation> all, catalog.load(location.dir() + name + "/archive/"));
  if (all.empty()) fprintf(stderr, "there is no archive named %s in %s\n", name.c_str(), location.url().c_str());
  const std::vector<const Generation*> expired = archive::expired_generations(all, window_ms);
  for (const Generation& g : all) {
    if (std::ranges::count(expired, &g) > 0 || g.base() == nullptr) continue;
    if (!expired.empty()) RETURN_IF_ERROR(verify_checksums(catalog, g));
    printf("kept %s (%s)\n", location.store->url(g.dir).c_str(), g.window().c_str());
  }
  for (const Generation* g : expired) {
    if (!dry_run) RETURN_IF_ERROR(archive::remove_generation(*location.store, *g));
    printf("%s %s\n", dry_run ? "would remove" : "removed", location.store->url(g->dir).c_str());
  }
  return {};
}

}  // namespace fairlead::ctl
