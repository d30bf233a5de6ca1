// Implements `snapshot list`, `snapshot verify` and `snapshot prune`.
#include <cstdio>
#include <ctime>
#include <filesystem>
#include <nlohmann/json.hpp>
#include <numeric>
#include <set>

#include "base/join.h"
#include "base/text.h"
#include "base/time.h"
#include "base/units.h"
#include "ctl/backup/store/checksum.h"
#include "ctl/cli/exit.h"
#include "ctl/cli/go_format.h"
#include "ctl/cli/print.h"
#include "ctl/cli/result_file.h"
#include "ctl/backup/archiver/maintenance.h"
#include "ctl/backup/commands/archives.h"
#include "ctl/snapshot/verbs.h"

namespace fairlead::ctl {
namespace {

using backup::Backup;
using backup::Location;
using backup::Reason;

Location location_argument(Context& c, const char* verb) {
  if (c.args().size() != 1)
    fail_backup(invalid_argument(std::string("snapshot ") + verb + " requires exactly one argument, a URL"));
  return open_location(c, c.args()[0]);
}

// A mistyped directory must fail a scheduled job, instead of looking like one without backups.
Location existing_location(Context& c, const char* verb) {
  Location location = location_argument(c, verb);
  std::error_code error;
  if (backup::is_url(location.url()) || std::filesystem::exists(location.url(), error) || error) return location;
  record_no_data(true);
  fail_backup(not_found(location.url() + " does not exist. Check the path, or save a backup there first"));
}

// ---- list -----------------------------------------------------------------------------------------------------------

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
          b.problem.empty() ? "verified" : (b.is_damaged() ? "damaged: " : "unreadable: ") + b.problem,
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

// Describes the newest data of each name, for the operator. Drills and empty clusters do not count.
std::string summary_json(const archive::Contents& contents) {
  constexpr size_t kHistoriesMax = 8;  // A result file has at most 4096 bytes.
  const std::vector<archive::Item>& items = contents.inventory.items;
  std::vector<size_t> order(items.size());
  std::iota(order.begin(), order.end(), 0);
  std::ranges::stable_sort(order, std::greater(), [&](size_t i) { return items[i].last_ms; });
  nlohmann::ordered_json result = {{"histories", nlohmann::json::array()}};
  const auto name_of = [&](size_t i) {
    if (!items[i].snapshot) return contents.generation(i).name();
    const std::optional<Backup>& saved = contents.backup(i).backup;
    return saved ? saved->manifest.name : std::string();
  };
  std::set<std::string> names;
  for (const size_t i : order) {
    const archive::Item& item = items[i];
    if (contents.inventory.is_drill(item.timeline)) continue;
    const std::optional<Backup> none, &saved = item.snapshot ? contents.backup(i).backup : none;
    if (saved && !saved->manifest.note.empty()) result.emplace("note", saved->manifest.note);
    const std::string name = name_of(i);
    const bool may_have_keys = item.last_revision > 1 || item.broken || (saved && !saved->problem.empty());
    if (!may_have_keys || names.size() == kHistoriesMax || !names.insert(name).second) continue;
    int64_t revision = item.last_revision;  // The newest snapshot may be from a member that was behind.
    for (const size_t other : order)
      if (item.timeline != 0 && items[other].timeline == item.timeline && name_of(other) == name &&
          !contents.inventory.was_reverted(items[other]))
        revision = std::max(revision, items[other].last_revision);
    result["histories"].push_back({{"name", name.substr(0, 128)},
                                   {"timeline", hex(item.timeline)},
                                   {"revision", revision},
                                   {"time", format_rfc3339({item.last_ms / 1000})}});
  }
  result["unreadable"] = contents.archive.unreadable.size();
  return result.dump(-1, ' ', false, nlohmann::ordered_json::error_handler_t::replace);
}

void list_backups(Context& c) {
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
  const archive::Contents contents = archive::make_contents(*location.store, *std::move(listing), backups);
  print(*all, contents, *location.store, printer.format());
  write_result(summary_json(contents));
}

// ---- verify ---------------------------------------------------------------------------------------------------------

// Returns the result as JSON.
Result<std::string> verify_snapshot(backup::Store& store, const backup::Candidate& chosen,
                                    const std::optional<backup::Key>& key) {
  backup::NullSink discard;
  backup::SnapshotVerifier snapshot(discard);
  RETURN_IF_ERROR(backup::read_candidate(store, chosen, key, snapshot));
  printf("%s is intact: %s, SHA-256 %s\n", store.url(chosen.object).c_str(), format_bytes(snapshot.bytes()).c_str(),
         snapshot.sha256().c_str());
  return chosen.backup ? metadata_json(*chosen.backup, store, -1)
                       : metadata_json(store.url(chosen.object), snapshot.bytes(), snapshot.sha256());
}

Result<std::string> verify_location(const Location& location, const std::string& name,
                                    const std::optional<backup::Key>& key) {
  backup::Store& store = *location.store;
  archive::Catalog catalog(store);
  ASSIGN_OR_RETURN(const archive::Contents contents, archive::read_contents(catalog, location, name));
  RETURN_IF_ERROR(verify_generations(catalog, contents, key));
  const std::vector<archive::Generation>& generations = contents.archive.generations;
  if (!contents.archive.unreadable.empty())
    return backup::failure(Reason::kAccessDenied, "cannot read " + store.url(contents.archive.unreadable.front()));
  const auto newest = std::ranges::find(contents.backups, false, &backup::Candidate::known_damaged);
  if (newest == contents.backups.end()) {
    if (std::ranges::none_of(generations, &archive::Generation::base))
      return backup::choose_backup(location, name).status();
    return "{\"generations\":" + std::to_string(generations.size()) + "}";
  }
  ASSIGN_OR_RETURN(const std::string result, verify_snapshot(store, *newest, key));
  for (const archive::RetainedLine& line : archive::lines_to_retain(contents.inventory, true, now_unix_ms())) {
    if (!line.latest || &contents.backup(*line.latest) == &*newest) continue;
    backup::Candidate other = contents.backup(*line.latest);
    const Status status = verify_snapshot(store, other, key).status();
    if (backup::reason_of(status) != Reason::kWrongKey || !other.backup) {
      RETURN_IF_ERROR(status);
      continue;
    }
    fprintf(stderr, "Warning: %s has another key, so only its checksum is verified\n", store.url(other.object).c_str());
    RETURN_IF_ERROR(backup::verify_object(store, *other.backup));
    if (!other.backup->problem.empty())
      return backup::failure(other.backup->reason, store.url(other.object) + ": " + other.backup->problem);
  }
  for (const backup::Candidate& other : contents.backups)
    if (other.backup && !other.backup->problem.empty() && !other.known_damaged)
      return backup::failure(other.backup->reason, store.url(other.object) + ": " + other.backup->problem);
  return result;
}

void verify(Context& c) {
  begin_result(c, Reason::kError);
  const Location location = location_argument(c, "verify");
  const Result<std::string> result = verify_location(location, c.text("name"), encryption_key(c));
  if (!result.is_ok()) fail_backup(result.status());
  write_result(*result);
}

// ---- prune ----------------------------------------------------------------------------------------------------------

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

void prune(Context& c) {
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
    if (Status s = prune_timeline(location, name, timeline, c.on("dry-run")); !s.is_ok()) fail_backup(s);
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
      *location.store, location.dir(), name,
      archive::retention_by_line(*location.store, *listing, rules, now_unix_ms()), time(nullptr), dry_run);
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

}  // namespace

Command& add_save_flags(Command& verb) {
  return add_key_flag(add_store_flags(verb))
      .flag(Kind::kString, "s3-sse", "",
            "server-side encryption: AES256, aws:kms or aws:kms:dsse (default: the bucket's)")
      .flag(Kind::kString, "s3-sse-kms-key-id", "", "ID, alias or ARN of the KMS key; implies --s3-sse aws:kms");
}

void add_backup_verbs(Command& snapshot) {
  add_save_flags(*snapshot.child("save"))
      .flag(Kind::kString, "to", "",
            "save a backup to this location instead of a file: s3://BUCKET/PREFIX or a directory")
      .flag(Kind::kString, "name", "",
            "with --to, the name that groups this cluster's backups (default: the cluster ID)")
      .flag(Kind::kString, "note", "", "with --to, a line of text to keep in the backup's manifest, unencrypted");

  Command& restore = *snapshot.child("restore");
  restore
      .flag(Kind::kString, "backup-name", "",
            "if <filename> is a bucket or directory, restore the newest backup saved with this --name ('*': any)")
      .flag(Kind::kString, "ancestry", "",
            "restore the latest point of this line of timelines, given as ID:LAST_REVISION,...,ID from the oldest")
      .flag(Kind::kBool, "skip-damaged", "false", "if the newest backup is damaged, try older ones")
      .flag(Kind::kUint, "min-revision", "0", "raise --bump-revision if needed to reach at least this revision")
      .flag(Kind::kBool, "disarm", "false", "clear the alarms in the restored data")
      .flag(Kind::kBool, "reset-auth", "false", "drop all users and roles, and disable authentication");
  add_point_flags(add_key_flag(add_store_flags(restore)))
      .flag(Kind::kInt, "to-rev", "0", "revision to restore from an archive");

  add_store_flags(snapshot.add("list <url>",
                               "Lists the backups and recoverable windows in a bucket or directory, oldest first",
                               list_backups))
      .flag(Kind::kString, "name", "", "list only the backups that were saved with this --name");
  add_key_flag(
      add_store_flags(snapshot.add(
          "verify <url>",
          "Verifies the checksums of a backup, or of the newest one and the archive in a bucket or directory", verify)))
      .flag(Kind::kString, "name", "", "verify the newest backup that was saved with this --name");
  add_store_flags(snapshot.add("delete <url>...", "Deletes the given backups", delete_backups))
      .flag(Kind::kBool, "force", "false", "delete even the last good backup in a directory");
  add_store_flags(snapshot.add("prune <url>",
                               "Deletes old backups by retention rules; always keeps the newest of each history",
                               prune))
      .flag(Kind::kString, "name", "", "prune the backups that were saved with this --name (required)")
      .flag(Kind::kUint, "keep-last", "0", "keep the N newest backups")
      .flag(Kind::kDuration, "keep-within", "0s", "keep all backups taken within this duration before the newest")
      .flag(Kind::kUint, "keep-daily", "0", "keep the newest backup of each of the last N days that have one")
      .flag(Kind::kUint, "keep-weekly", "0", "keep the newest backup of each of the last N weeks that have one")
      .flag(Kind::kUint, "keep-monthly", "0", "keep the newest backup of each of the last N months that have one")
      .flag(Kind::kDuration, "recovery-window", "0s",
            "prune the archive, keeping what a restore to this long before its end needs")
      .flag(Kind::kString, "remove-timeline", "", "remove all backups of this timeline, such as those of a test copy")
      .flag(Kind::kBool, "dry-run", "false", "only print what would be removed");
}

}  // namespace fairlead::ctl
