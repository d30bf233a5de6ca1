// Implements `snapshot list`, `snapshot verify` and `snapshot prune`.
#include <cstdio>
#include <ctime>
#include <filesystem>
#include <nlohmann/json.hpp>

#include "base/join.h"
#include "base/time.h"
#include "base/units.h"
#include "ctl/backup/checksum.h"
#include "ctl/cli/exit.h"
#include "ctl/cli/go_format.h"
#include "ctl/cli/print.h"
#include "ctl/cli/result_file.h"
#include "ctl/snapshot/archives.h"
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
  if (!backup::is_url(location.url()) && !std::filesystem::exists(location.url(), error) && !error)
    fail_backup(not_found(location.url() + " does not exist. Check the path, or save a backup there first"));
  return location;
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

void print(const std::vector<Backup>& all, const std::vector<archive::Generation>& generations,
           const backup::Store& store, Format format) {
  if (format == Format::kProtobuf) fail(kExitBadFeature, "protobuf not supported as output format");
  if (format == Format::kJson) {
    std::string items;
    for (const Backup& b : all) items += (items.empty() ? "" : ",") + metadata_json(b, store, -1);
    const std::string windows = generations.empty() ? "" : ",\"archive\":" + windows_json(generations, store);
    return void(printf("{\"backups\":[%s]%s}\n", items.c_str(), windows.c_str()));
  }
  std::vector<std::vector<std::string>> rows;
  for (const Backup& b : all) rows.push_back(row_of(b, store));
  if (!rows.empty() || generations.empty()) print_rows(kColumns, rows, format);
  if (!generations.empty()) print_rows(kWindowColumns, window_rows(generations, store), format);
}

void list_backups(Context& c) {
  begin_result(c, Reason::kError);
  const Printer printer(c);
  const Location location = existing_location(c, "list");
  Result<std::vector<Backup>> all = backup::list_backups(*location.store, location.dir());
  if (!all.is_ok()) fail_backup(all.status());
  if (!c.text("name").empty()) std::erase_if(*all, [&](const Backup& b) { return b.manifest.name != c.text("name"); });
  archive::Catalog catalog(*location.store);
  auto generations = find_generations(catalog, location, "*");
  if (!generations.is_ok()) fail_backup(generations.status());
  if (!c.text("name").empty()) std::erase_if(*generations, [&](const auto& g) { return g.name() != c.text("name"); });
  print(*all, *generations, *location.store, printer.format());
}

// ---- verify ---------------------------------------------------------------------------------------------------------

void verify(Context& c) {
  begin_result(c, Reason::kError);
  const Location location = location_argument(c, "verify");
  const std::optional<backup::Key> key = encryption_key(c);
  Result<backup::Candidate> chosen = backup::choose_backup(location, c.text("name"));
  if (!chosen.is_ok() && chosen.code() != Code::kNotFound) fail_backup(chosen.status());
  archive::Catalog catalog(*location.store);
  const auto generations = find_generations(catalog, location, c.text("name"));
  if (Status s = generations.is_ok() ? verify_generations(catalog, *generations, key) : generations.status();
      !s.is_ok())
    fail_backup(s);
  if (!chosen.is_ok() && std::ranges::any_of(*generations, &archive::Generation::base))
    return write_result("{\"generations\":" + std::to_string(generations->size()) + "}");
  if (!chosen.is_ok()) fail_backup(chosen.status());
  backup::NullSink discard;
  backup::SnapshotVerifier snapshot(discard);
  if (Status s = backup::read_candidate(*location.store, *chosen, key, snapshot); !s.is_ok()) fail_backup(s);
  write_result(chosen->backup
                   ? metadata_json(*chosen->backup, *location.store, -1)
                   : metadata_json(location.store->url(chosen->object), snapshot.bytes(), snapshot.sha256()));
  printf("%s is intact: %s, SHA-256 %s\n", location.store->url(chosen->object).c_str(),
         format_bytes(snapshot.bytes()).c_str(), snapshot.sha256().c_str());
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
  if (c.given("recovery-window")) {
    const int64_t window_ms = c.nanos("recovery-window") / 1'000'000;
    if (window_ms <= 0) fail_backup(invalid_argument("--recovery-window must be positive"));
    if (Status s = prune_generations(location, name, window_ms, c.on("dry-run")); !s.is_ok()) fail_backup(s);
    const auto is_rule = [](const Flag& flag) { return flag.changed && flag.name.starts_with("keep-"); };
    if (std::ranges::none_of(c.command().own_flags(), is_rule)) return write_result("{}");
  }
  const backup::Retention rules = rules_of(c);
  const bool dry_run = c.on("dry-run");
  Result<backup::PruneResult> pruned =
      backup::prune_backups(*location.store, location.dir(), name, rules, time(nullptr), dry_run);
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
            "with --to, the name that groups this cluster's backups (default: the cluster ID)");

  Command& restore = *snapshot.child("restore");
  restore
      .flag(Kind::kString, "backup-name", "",
            "if <filename> is a bucket or directory, restore the newest backup saved with this --name ('*': any)")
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
  add_store_flags(snapshot.add("prune <url>", "Deletes old backups by retention rules; always keeps the newest", prune))
      .flag(Kind::kString, "name", "", "prune the backups that were saved with this --name (required)")
      .flag(Kind::kUint, "keep-last", "0", "keep the N newest backups")
      .flag(Kind::kDuration, "keep-within", "0s", "keep all backups taken within this duration before the newest")
      .flag(Kind::kUint, "keep-daily", "0", "keep the newest backup of each of the last N days that have one")
      .flag(Kind::kUint, "keep-weekly", "0", "keep the newest backup of each of the last N weeks that have one")
      .flag(Kind::kUint, "keep-monthly", "0", "keep the newest backup of each of the last N months that have one")
      .flag(Kind::kDuration, "recovery-window", "0s",
            "prune the archive, keeping what a restore to this long before its end needs")
      .flag(Kind::kBool, "dry-run", "false", "only print what would be removed");
}

}  // namespace fairlead::ctl
