// Implements `snapshot list`: the snapshots, the recoverable windows of an archive, and the timelines.
#include <cstdio>
#include <nlohmann/json.hpp>
#include <numeric>
#include <set>

#include "base/join.h"
#include "base/text.h"
#include "base/time.h"
#include "base/units.h"
#include "ctl/backup/commands/commands.h"
#include "ctl/backup/contents/contents.h"
#include "ctl/backup/history/conflicts.h"
#include "ctl/backup/history/endings.h"
#include "ctl/backup/history/messages.h"
#include "ctl/cli/exit.h"
#include "ctl/cli/go_format.h"
#include "ctl/cli/print.h"
#include "ctl/cli/result_file.h"

namespace fairlead::ctl {
namespace {

using archive::format_time;
using archive::Generation;
using backup::Backup;
using backup::Location;
using backup::Reason;

// ---- an archive's recoverable windows, the gaps between them, and the spans without consistent points

const std::vector<std::string> kWindowColumns = {"name", "timeline",  "state",       "from",
                                                 "to",   "revisions", "stored size", "location"};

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
                                 : contents.inventory.ancestry(g.timeline).own().branch_revision;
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

// ---- timelines

// Scripts know test data by the state "drill".
std::string state_of(const history::Inventory& inventory, uint64_t timeline) {
  if (inventory.is_test_data(timeline)) return "drill";
  if (history::has_ended(inventory, timeline)) return "ended";
  return inventory.is_recorded(timeline) ? "current" : "unknown";
}

void print_timelines(const history::Inventory& inventory) {
  const std::vector<uint64_t> timelines = inventory.timelines();
  flush_output();
  for (const uint64_t id : timelines) {
    if (timelines.size() > 1)
      fprintf(stderr, "%s: timeline %s%s\n", inventory.is_test_data(id) ? "test data" : state_of(inventory, id).c_str(),
              history::describe_timeline(inventory, id).c_str(), history::describe_ending(inventory, id).c_str());
    if (history::has_open_conflict(inventory, id))
      fprintf(stderr, "Warning: the backups of timeline %s contradict each other, so a restore needs the URL of one\n",
              hex(id).c_str());
  }
}

std::string timelines_json(const history::Inventory& inventory) {
  auto list = nlohmann::ordered_json::array();
  for (const uint64_t id : inventory.timelines()) {
    const Ancestry line = inventory.ancestry(id);
    nlohmann::ordered_json entry = {{"timeline", hex(id)},
                                    {"state", state_of(inventory, id)},
                                    {"origin", std::string(origin_name(line.own().origin))}};
    if (line.parent() != 0) entry["parent"] = hex(line.parent());
    if (line.own().branch_revision != 0) entry["branchRevision"] = line.own().branch_revision;
    if (line.own().began_ms != 0) entry["began"] = format_time(line.own().began_ms);
    if (const std::optional<history::Ending> ending = history::ending_of(inventory, id))
      entry.update({{"endedBy", hex(ending->by)}, {"reason", std::string(history::reason_name(ending->reason))}});
    list.push_back(std::move(entry));
  }
  return one_line(list);
}

// ---- snapshots, and the whole list

const std::vector<std::string> kColumns = {"name",        "created", "revision", "size",
                                           "stored size", "key",     "state",    "location"};

std::vector<std::string> row_of(const Backup& b, const backup::Store& store) {
  const backup::Manifest& m = b.manifest;
  return {m.name,
          format_rfc3339({m.created}),
          std::to_string(m.revision),
          format_bytes(m.snapshot_bytes),
          format_bytes(m.object_bytes),
          m.key_id,
          b.problem.empty() ? (m.confirmed ? "verified" : "verified (unconfirmed)")
                            : (b.is_damaged() ? "damaged: " : "unreadable: ") + b.problem,
          store.url(b.object)};
}

void print_rows(const std::vector<std::string>& columns, const std::vector<std::vector<std::string>>& rows,
                Format format) {
  if (format == Format::kTable) return void(fputs(table(columns, rows).c_str(), stdout));
  for (const std::vector<std::string>& row : rows) {
    for (size_t i = 0; i < row.size() && format == Format::kFields; i++)
      printf("\"%s\" : %s\n", columns[i].c_str(), go_quote(row[i]).c_str());
    printf("%s\n", format == Format::kSimple ? join(row, ", ").c_str() : "");
  }
}

void print(const std::vector<Backup>& all, const archive::Contents& contents, const backup::Store& store,
           Format format) {
  const std::vector<archive::Generation>& generations = contents.archive.generations;
  if (format == Format::kProtobuf) fail(kExitBadFeature, "protobuf not supported as output format");
  if (format == Format::kJson) {
    std::string items;
    for (const Backup& b : all) items += (items.empty() ? "" : ",") + metadata_json(b, store, -1);
    std::string windows = generations.empty() ? "" : ",\"archive\":" + windows_json(contents, store);
    if (!contents.inventory.timelines().empty()) windows += ",\"timelines\":" + timelines_json(contents.inventory);
    return void(printf("{\"backups\":[%s]%s}\n", items.c_str(), windows.c_str()));
  }
  std::vector<std::vector<std::string>> rows;
  for (const Backup& b : all) rows.push_back(row_of(b, store));
  if (!rows.empty() || generations.empty()) print_rows(kColumns, rows, format);
  if (!generations.empty()) print_rows(kWindowColumns, window_rows(contents, store), format);
  print_timelines(contents.inventory);
}

std::string name_of(const archive::Contents& contents, size_t item) {
  if (!contents.inventory.item(item).snapshot) return contents.generation(item).name();
  const std::optional<Backup>& saved = contents.backup(item).backup;
  return saved ? saved->manifest.name : std::string();
}

// The newest snapshot may be from a member that was behind, or from a reverted disk.
int64_t highest_revision_like(const archive::Contents& contents, size_t newest) {
  const history::Inventory& inventory = contents.inventory;
  const history::Item& item = inventory.item(newest);
  int64_t revision = item.last_revision;
  for (size_t i = 0; i < inventory.items().size() && item.timeline != 0; ++i)
    if (const history::Item& other = inventory.item(i); other.timeline == item.timeline &&
                                                        other.last_revision > revision &&
                                                        name_of(contents, i) == name_of(contents, newest))
      revision = other.last_revision;
  return revision;
}

// Describes the newest data of each name, for the operator. Test data and empty clusters do not count.
std::string summary_json(const archive::Contents& contents) {
  constexpr size_t kHistoriesMax = 8;  // A result file has at most 4096 bytes.
  const std::vector<history::Item>& items = contents.inventory.items();
  std::vector<size_t> order(items.size());
  std::iota(order.begin(), order.end(), 0);
  std::ranges::stable_sort(order, std::greater(), [&](size_t i) { return items[i].last_ms; });
  nlohmann::ordered_json result = {{"histories", nlohmann::json::array()}};
  std::set<std::string> names;
  for (const size_t i : order) {
    const history::Item& item = items[i];
    if (contents.inventory.is_test_data(item.timeline)) continue;
    const std::optional<Backup> none, &saved = item.snapshot ? contents.backup(i).backup : none;
    if (saved && !saved->manifest.note.empty()) result.emplace("note", saved->manifest.note);
    const std::string name = name_of(contents, i);
    const bool may_have_data = item.has_more_than_root() || item.broken || (saved && !saved->problem.empty());
    if (!may_have_data || names.size() == kHistoriesMax || !names.insert(name).second) continue;
    result["histories"].push_back({{"name", name.substr(0, 128)},
                                   {"timeline", hex(item.timeline)},
                                   {"revision", highest_revision_like(contents, i)},
                                   {"time", format_rfc3339({item.last_ms / 1000})}});
  }
  result["unreadable"] = contents.archive.unreadable.size();
  return one_line(result);
}

}  // namespace

void list_store(Context& c) {
  begin_result(c, Reason::kError);
  const Printer printer(c);
  const Location location = existing_location(c, "list");
  Result<std::vector<Backup>> all = backup::list_backups(*location.store, location.dir());
  if (backup::reason_of(all.status()) == Reason::kUnreachable) fail_backup(all.status());
  archive::Catalog catalog(*location.store);
  Result<archive::Listing> listing = archive::read_archives(catalog, location, "*");
  if (!listing.is_ok()) fail_backup(listing.status());
  if (!all.is_ok() && !listing->generations.empty()) all = backup::list_backups(*location.store, location.dir(), true);
  if (!all.is_ok()) fail_backup(all.status());
  if (!c.text("name").empty()) std::erase_if(*all, [&](const Backup& b) { return b.manifest.name != c.text("name"); });
  if (!c.text("name").empty())
    std::ignore = archive::select_archive(*listing, c.text("name"));  // Several are no error.
  for (const std::string& name : listing->unreadable)
    fprintf(stderr, "Warning: cannot read %s\n", location.store->url(name).c_str());
  std::vector<backup::Candidate> backups;
  for (const Backup& b : *all) backups.push_back({b.object, b, b.is_damaged()});
  const archive::Contents contents = archive::make_contents(*location.store, *std::move(listing), backups, unix_ms());
  print(*all, contents, *location.store, printer.format());
  write_result(summary_json(contents));
}

}  // namespace fairlead::ctl
