// Implements `snapshot prune`: retention of snapshots and of an archive, and the removal of a timeline.
#include <unistd.h>

#include <cstdio>
#include <ctime>
#include <nlohmann/json.hpp>

#include "base/join.h"
#include "base/text.h"
#include "ctl/backup/commands/commands.h"
#include "ctl/backup/contents/pruning.h"
#include "ctl/backup/history/endings.h"
#include "ctl/backup/history/messages.h"
#include "ctl/cli/input.h"
#include "ctl/cli/result_file.h"

namespace fairlead::ctl {
namespace {

using archive::Generation;
using backup::Backup;
using backup::Location;
using backup::Reason;

// The snapshots count too, because they show whether a timeline has ended.
Result<archive::Contents> contents_of_name(archive::Catalog& catalog, const std::string& root) {
  ASSIGN_OR_RETURN(archive::Listing listing, catalog.list(root));
  std::erase_if(listing.generations, [&](const Generation& g) { return g.root != root; });
  std::erase_if(listing.records, [&](const archive::TimelineRecord& r) { return r.root != root; });
  std::vector<backup::Candidate> backups;
  if (const Result<std::vector<backup::Backup>> all = backup::list_backups(catalog.store(), root); all.is_ok())
    for (const backup::Backup& b : *all)
      if (backup::dir_of(b.object) == root) backups.push_back({b.object, b, b.is_damaged()});
  return archive::make_contents(catalog.store(), std::move(listing), std::move(backups), unix_ms());
}

Status remove_listed(const std::string& url, bool dry_run, const std::function<Status()>& remove) {
  if (!dry_run) RETURN_IF_ERROR(remove());
  printf("%s %s\n", dry_run ? "would remove" : "removed", url.c_str());
  return {};
}

Status prune_generations(const backup::Location& location, const std::string& name, int64_t window_ms, bool dry_run) {
  archive::Catalog catalog(*location.store);
  ASSIGN_OR_RETURN(archive::Contents contents, contents_of_name(catalog, location.dir() + name + "/"));
  std::vector<Generation>& all = contents.archive.generations;
  if (all.empty()) fprintf(stderr, "there is no archive named %s in %s\n", name.c_str(), location.url().c_str());
  std::vector<const Generation*> expired = archive::expired_generations(contents, window_ms);
  // A generation that fails the verification does not count for the window, so an older one is kept in its place.
  Status damage;
  for (auto g = all.rbegin(); g != all.rend() && !expired.empty(); ++g) {
    if (std::ranges::count(expired, &*g) > 0 || g->base() == nullptr || !g->problem.is_ok()) continue;
    g->problem = archive::verify_checksums(catalog, *g);
    if (g->problem.is_ok()) continue;
    if (backup::reason_of(g->problem) == backup::Reason::kUnreachable) return g->problem;
    damage = g->problem;
    expired = archive::expired_generations(contents, window_ms);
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
  for (const archive::TimelineRecord* record : archive::expired_records(contents))
    if (!dry_run) RETURN_IF_ERROR(location.store->remove(record->name));
  return damage;
}

bool has_the_only_data(const history::Inventory& inventory, uint64_t timeline) {
  const auto is_substitute = [&](const history::Item& item) {
    return item.timeline != timeline && item.complete && item.has_more_than_root() &&
           !inventory.is_test_data(item.timeline);
  };
  return !inventory.is_test_data(timeline) && !inventory.is_empty(timeline) &&
         std::ranges::none_of(inventory.items(), is_substitute);
}

// Removes all snapshots and generations of a timeline, unless they are the only ones with this name.
Status prune_timeline(const Context& c, const backup::Location& location, const std::string& name, uint64_t timeline) {
  const bool dry_run = c.on("dry-run");
  backup::Store& store = *location.store;
  archive::Catalog catalog(store);
  ASSIGN_OR_RETURN(const archive::Contents contents, contents_of_name(catalog, location.dir() + name + "/"));
  const history::Inventory& inventory = contents.inventory;
  if (std::ranges::count(inventory.timelines(), timeline) == 0)
    return not_found("the backups named " + name + " have no timeline " + hex(timeline) +
                     "; `snapshot list` shows the timelines");
  const auto is_other = [&](const archive::Item& item) { return item.timeline != timeline && item.complete; };
  if (std::ranges::none_of(inventory.items(), is_other))
    return invalid_argument("timeline " + hex(timeline) + " has the only backups named " + name +
                            "; nothing was removed");
  for (const uint64_t current : history::current_timelines(inventory))
    if (inventory.ancestry(current).descends_from(timeline))
      fprintf(stderr, "Warning: the current timeline %s descends from this one, and loses its earlier restore points\n",
              hex(current).c_str());
  if (has_the_only_data(inventory, timeline)) {
    fprintf(stderr, "Warning: this is the only history with data: %s. All other backups are empty, or are test data\n",
            history::describe_timeline(inventory, timeline).c_str());
    if (!dry_run && !c.on("yes") && isatty(STDIN_FILENO) != 0) confirm();
  }
  for (size_t i = 0; i < inventory.items().size(); ++i) {
    if (inventory.item(i).timeline != timeline) continue;
    RETURN_IF_ERROR(remove_listed(inventory.item(i).url, dry_run, [&] {
      return inventory.item(i).snapshot ? backup::remove_backup(store, contents.backup(i).object)
                                        : archive::remove_generation(store, contents.generation(i));
    }));
  }
  for (const archive::TimelineRecord& record : contents.archive.records)
    if (record.ancestry.timeline() == timeline)
      RETURN_IF_ERROR(remove_listed(store.url(record.name), dry_run, [&] { return store.remove(record.name); }));
  return {};
}

backup::Retention rules_of(Context& c) {
  const backup::Retention rules = {.last = c.number("keep-last"),
                                   .within_seconds = c.nanos("keep-within") / 1'000'000'000,
                                   .daily = c.number("keep-daily"),
                                   .weekly = c.number("keep-weekly"),
                                   .monthly = c.number("keep-monthly")};
  if (rules.last + rules.daily + rules.weekly + rules.monthly == 0 && rules.within_seconds <= 0)
    fail_backup(
        invalid_argument("snapshot prune needs a rule: --keep-last, --keep-within, --keep-daily, --keep-weekly or "
                         "--keep-monthly; for an archive, --recovery-window"));
  return rules;
}

}  // namespace

void prune_store(Context& c) {
  begin_result(c, Reason::kError);
  const Location location = existing_location(c, "prune");
  const std::string name = c.text("name"), why = backup::backup_name_error(name);
  if (!why.empty())
    fail_backup(invalid_argument(name.empty() ? "snapshot prune requires --name to select the backups" : why));
  const auto is_rule = [](const Flag& flag) { return flag.changed && flag.name.starts_with("keep-"); };
  if (c.given("remove-timeline")) {
    const uint64_t timeline = parse_integer<uint64_t>(c.text("remove-timeline"), 16).value_or(0);
    if (timeline == 0) fail_backup(invalid_argument("--remove-timeline needs a hexadecimal timeline ID"));
    if (c.given("recovery-window") || std::ranges::any_of(c.command().own_flags(), is_rule))
      fail_backup(invalid_argument("--remove-timeline cannot be combined with retention rules"));
    if (Status s = prune_timeline(c, location, name, timeline); !s.is_ok()) fail_backup(s);
    return write_result("{}");
  }
  if (c.given("recovery-window")) {
    const int64_t window_ms = c.nanos("recovery-window") / 1'000'000;
    if (window_ms <= 0) fail_backup(invalid_argument("--recovery-window must be positive"));
    if (Status s = prune_generations(location, name, window_ms, c.on("dry-run")); !s.is_ok()) fail_backup(s);
    if (std::ranges::none_of(c.command().own_flags(), is_rule)) return write_result("{}");
  }
  const backup::Retention rules = rules_of(c);
  const bool dry_run = c.on("dry-run");
  archive::Catalog catalog(*location.store);
  const Result<archive::Listing> listing = catalog.list(location.dir() + name + "/");
  if (!listing.is_ok()) fail_backup(listing.status());
  Result<backup::PruneResult> pruned = backup::prune_backups(
      *location.store, location.dir(), name, archive::retention_by_line(*location.store, *listing, rules, unix_ms()),
      time(nullptr), dry_run);
  if (!pruned.is_ok()) fail_backup(pruned.status());

  if (pruned->backups.empty())
    fprintf(stderr, "there are no backups named %s in %s\n", name.c_str(), location.url().c_str());
  const char* removed = dry_run ? "would remove" : "removed";
  size_t kept = 0;
  for (const backup::PruneResult::Item& item : pruned->backups) {
    const std::string url = location.store->url(item.backup.object);
    kept += item.kept_by.empty() ? 0 : 1;
    if (item.kept_by.empty())
      printf("%s %s\n", removed, url.c_str());
    else
      printf("kept %s (%s)\n", url.c_str(), join(item.kept_by, ", ").c_str());
  }
  for (const std::string& object : pruned->leftovers)
    printf("%s %s (left by an interrupted save)\n", removed, location.store->url(object).c_str());
  for (const Backup& b : pruned->damaged)
    fprintf(stderr, "skipped %s, which is %s: %s\n", location.store->url(b.object).c_str(),
            b.is_damaged() ? "damaged" : "unreadable", b.problem.c_str());
  write_result(nlohmann::ordered_json{{"kept", kept},
                                      {"removed", pruned->backups.size() - kept},
                                      {"leftOver", pruned->leftovers.size()},
                                      {"damaged", pruned->damaged.size()}}
                   .dump());
}

}  // namespace fairlead::ctl
