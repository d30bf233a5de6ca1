// Implements `snapshot restore`, which creates a data directory from a file, a stopped member's data or a backup.
//
// Other sources are first converted to a plain file, DIR.snapshot. With --skip-existing, and for backups, the directory
// is built as DIR.part and renamed last, so that the command can be repeated after an interruption.
#include <algorithm>
#include <cstdio>
#include <filesystem>
#include <map>

#include "base/text.h"
#include "base/units.h"
#include "ctl/cli/exit.h"
#include "ctl/cli/progress.h"
#include "ctl/cli/result_file.h"
#include "ctl/client/address.h"
#include "ctl/snapshot/archives.h"
#include "ctl/snapshot/local.h"
#include "ctl/snapshot/restore_result.h"
#include "ctl/snapshot/survivor.h"
#include "ctl/snapshot/verbs.h"
#include "server/storage/offline.h"

namespace fairlead::ctl {
namespace {

namespace fs = std::filesystem;
using backup::Reason;
using import::Report;
using import::RestoreArgs;

constexpr size_t kBackupsReadMax = 10;          // with --skip-damaged
constexpr int64_t kBumpMax = int64_t{1} << 53;  // half of mvcc::kRevisionMax

// ---- arguments ------------------------------------------------------------------------------------------------------

std::map<std::string, std::vector<std::string>> cluster_of(const std::string& text) {
  std::map<std::string, std::vector<std::string>> out;
  for (const std::string& item : split(text, ',')) {
    if (item.empty()) continue;
    size_t equals = std::min(item.find('='), item.size());
    out[item.substr(0, equals)].push_back(equals < item.size() ? item.substr(equals + 1) : "");
  }
  for (auto& [name, urls] : out) urls = peer_urls(urls);
  return out;
}

void read_bump(Context& c, RestoreArgs& args) {
  args.bump_revision = static_cast<uint64_t>(c.number("bump-revision"));
  args.mark_compacted = c.on("mark-compacted");
  args.min_revision = c.number("min-revision");
  if ((args.bump_revision > 0) != args.mark_compacted)
    fail(kExitBadArgs, "--mark-compacted required if --revision-bump > 0");
  if (args.min_revision > 0 && !args.mark_compacted)
    fail(kExitBadArgs, "--min-revision requires --bump-revision and --mark-compacted");
  if (std::max(c.number("bump-revision"), args.min_revision) > kBumpMax)
    fail(kExitBadArgs, "--bump-revision and --min-revision must be at most " + std::to_string(kBumpMax));
}

bool is_data_directory(const std::string& path) { return storage::is_data_directory(*local_world().disk, path); }

// A file:// URL of a data directory is treated as its path, not as a backup store.
std::string source_of(const std::string& text) {
  if (speaks_as_etcd || !text.starts_with("file:///")) return text;
  const std::string path = text.substr(std::string_view("file://").size());
  return is_data_directory(path) ? path : text;
}

RestoreArgs args_of(Context& c) {
  if (c.args().size() != 1) fail(kExitBadArgs, "snapshot restore requires exactly one argument");
  RestoreArgs args;
  read_bump(c, args);
  args.snapshot_path = source_of(c.args()[0]);
  args.name = c.text("name");
  args.data_dir = c.text("data-dir").empty() ? args.name + ".etcd" : c.text("data-dir");
  while (args.data_dir.size() > 1 && args.data_dir.ends_with('/')) args.data_dir.pop_back();  // suffixes are added
  args.initial_advertise_peer_urls = peer_urls(split(c.text("initial-advertise-peer-urls"), ','));
  args.initial_cluster = cluster_of(c.text("initial-cluster"));
  args.initial_cluster_token = c.text("initial-cluster-token");
  args.skip_hash_check = c.on("skip-hash-check");
  args.reset_auth = c.on("reset-auth");
  args.disarm = c.on("disarm");
  args.wal_dir = c.text("wal-dir");
  if (c.given("initial-memory-map-size"))
    fprintf(stderr, "--initial-memory-map-size has no effect: no file is mapped into memory\n");
  if (c.on("skip-existing") && !args.wal_dir.empty())
    fail(kExitBadArgs, "--skip-existing cannot be used with --wal-dir");
  return args;
}

// ---- the directory --------------------------------------------------------------------------------------------------

std::string scratch_of(const std::string& dir) { return dir + ".snapshot"; }
std::string parent_of(const std::string& dir) { return fs::absolute(dir).parent_path(); }

Status check_free(const std::string& dir) {
  std::error_code error;
  if (!fs::exists(dir, error) || fs::is_empty(dir, error)) return {};
  return backup::failure(Reason::kAlreadyExists, "data-dir \"" + dir + "\" not empty or could not be read");
}

Status check_source_outside(std::string_view source, const std::string& temporary) {
  constexpr std::string_view kFile = "file://";
  if (source.starts_with(kFile)) source.remove_prefix(kFile.size());
  std::error_code error;
  for (fs::path at = fs::canonical(source, error); at.has_relative_path(); at = at.parent_path())
    if (fs::equivalent(at, temporary, error))
      return invalid_argument("the restore uses " + temporary +
                              " as a temporary path: move the existing one away first");
  return {};
}

// Also removes the temporary files of earlier releases, which had other names.
void remove_scratch(const std::string& dir) {
  std::error_code error;
  std::vector<fs::path> remains = {scratch_of(dir), scratch_of(dir + ".part")};
  const std::string begin = fs::path(scratch_of(dir)).filename().string() + ".";
  for (fs::directory_iterator at(parent_of(dir), error), end; !error && at != end; at.increment(error))
    if (const std::string name = at->path().filename(); name.starts_with(begin) && name.ends_with(".part"))
      remains.push_back(at->path());
  for (const fs::path& file : remains) fs::remove(file, error);
}

// A plain snapshot, ready to be restored.
struct Source {
  std::string path;
  std::string metadata;  // for the result
  bool checked = false;  // the checksum was verified during the download
  size_t skipped = 0;
  std::optional<import::Records> records = {};  // replaces the file
};

Result<Report> write_directory(RestoreArgs args, const Source& source) {
  args.snapshot_path = source.path;
  args.skip_hash_check = args.skip_hash_check || source.checked;
  const uint64_t passes = args.skip_hash_check ? 1 : 2;
  Progress progress(file_bytes(source.path));
  args.on_read = [&](uint64_t n) { progress.add(n / passes); };
  Result<Report> report = import::restore_snapshot(local_world(), args, source.records ? &*source.records : nullptr);
  progress.finish(report.is_ok());
  if (report.code() == Code::kNotFound) return not_found("open " + source.path + ": no such file or directory");
  if (report.is_ok() && wants_result()) RETURN_IF_ERROR(record_result(args, *report, source.metadata, source.skipped));
  return report;
}

struct RestorePlan {
  std::function<Result<Source>()> get;
  bool scratch = false;  // `get` writes DIR.snapshot
  bool staged = false;   // through DIR.part
};

// Removes the files of an earlier attempt first, because the disk may not have space for both.
Result<Report> restore(RestoreArgs args, const RestorePlan& plan) {
  io::Disk& disk = *local_world().disk;
  const std::string dir = args.data_dir;
  std::error_code error;
  if (plan.scratch || plan.staged || wants_result()) RETURN_IF_ERROR(check_free(dir));
  if (plan.staged) {
    args.data_dir += ".part";
    RETURN_IF_ERROR(check_source_outside(args.snapshot_path, args.data_dir));
    fs::remove_all(args.data_dir, error);
  }
  if (plan.scratch) {
    RETURN_IF_ERROR(disk.make_dirs(parent_of(dir)));
    remove_scratch(dir);
  }
  const Result<Source> source = plan.get();
  Result<Report> report = source.is_ok() ? write_directory(args, *source) : source.status();
  // This code would otherwise be reported as NoSuchBucket.
  if (source.is_ok() && report.code() == Code::kFailedPrecondition)
    report = backup::failure(Reason::kError, message_of(report.status()));
  if (plan.scratch) remove_scratch(dir);
  if (plan.staged && !report.is_ok()) fs::remove_all(args.data_dir, error);
  if (plan.staged && report.is_ok()) RETURN_IF_ERROR(disk.rename(args.data_dir, dir));
  return report;
}

// ---- sources --------------------------------------------------------------------------------------------------------

Result<Source> local_source(const std::string& path, const std::string& location) {
  Source source{path, ""};
  if (!wants_result()) return source;
  ASSIGN_OR_RETURN(source.metadata, file_metadata_json(path, location));
  return source;
}

Result<Report> restore_file(Context& c, const RestoreArgs& args) {
  const auto get = [&] { return local_source(args.snapshot_path, args.snapshot_path); };
  return restore(args, {.get = get, .staged = c.on("skip-existing")});
}

Result<Report> restore_stopped_member(Context& c, const RestoreArgs& args) {
  const std::string& from = args.snapshot_path;
  if (is_data_directory(from) && !local_world().disk->exists(from + "/log"))
    fail(kExitError, from + " does not contain the WAL. Save a snapshot first, and restore that: snapshot save " +
                         "FILE --data-dir " + from + " --wal-dir DIR");
  const auto get = [&] {
    save_survivor(c, from, "", scratch_of(args.data_dir));
    return local_source(scratch_of(args.data_dir), from);
  };
  return restore(args, {.get = get, .scratch = true, .staged = c.on("skip-existing")});
}

// The listing of a store skips such folders.
bool has_unreadable_folder(const std::string& path) {
  std::error_code error;
  if (!fs::is_directory(path, error)) return false;
  for (fs::recursive_directory_iterator it(path, error), end; !error && it != end;) it.increment(error);
  return static_cast<bool>(error);
}

Result<Report> restore_archive(const RestoreArgs& args, const backup::Store& store, const archive::Replay& replay,
                               const archive::Goal& goal, size_t skipped) {
  archive::Replay::State state;
  const auto get = [&]() -> Result<Source> {
    ASSIGN_OR_RETURN(state, replay.verify());
    const archive::Point& point = state.point;
    const std::string flag = point.revision == point.metadata_revision
                                 ? "--to-time " + archive::format_time(point.time_ms)
                                 : "--to-rev " + std::to_string(point.revision);
    if (args.initial_cluster.size() > 1)
      fprintf(stderr, "for the same data on the other members, restore %s %s\n",
              store.url(replay.generation().dir).c_str(), flag.c_str());
    if (!goal.is_latest() && !args.mark_compacted)
      fputs(
          "Warning: clients that have seen later revisions will miss changes. If there are any, restore with "
          "--bump-revision 1000000000 --mark-compacted\n",
          stderr);
    const auto keys = [&](const archive::KeyVisitor& visit) { return replay.read_history(state, visit); };
    return Source{"", report_point(store, replay.generation(), goal, point), true,
                  skipped + (point.damage.is_ok() ? 0 : 1),
                  import::Records{point.revision, point.compact_revision, state.metadata.encode(), keys}};
  };
  return restore(args, {.get = get, .staged = args.wal_dir.empty()});
}

// A backup's time is in whole seconds.
bool has_newer_backup(const std::vector<backup::Candidate>& backups, int64_t time_ms, int64_t revision) {
  const bool newer = std::ranges::any_of(backups, [&](const backup::Candidate& b) {
    return b.backup && !b.known_damaged &&
           std::pair(b.backup->manifest.created, b.backup->manifest.revision) > std::pair(time_ms / 1000, revision);
  });
  if (newer)
    fprintf(stderr, "using a snapshot, because the archive ends earlier, at %s and revision %s\n",
            archive::format_time(time_ms).c_str(), std::to_string(revision).c_str());
  return newer;
}

// A cluster that lost its data and restarted empty keeps saving backups. By default, those must not hide the data.
Status check_newest_has_data(const backup::Store& store, const std::vector<archive::Generation>& generations,
                             const std::vector<backup::Candidate>& backups) {
  struct Choice {
    int64_t time_ms, revision;
    std::string url;
  };
  std::vector<Choice> choices;
  for (const archive::Generation& g : generations)
    if (g.base() != nullptr) choices.push_back({g.last_ms(), g.last_revision(), store.url(g.dir)});
  for (const backup::Candidate& b : backups)
    if (b.backup && !b.known_damaged)
      choices.push_back({b.backup->manifest.created * 1000, b.backup->manifest.revision, store.url(b.object)});
  std::ranges::sort(choices, std::greater(), [](const Choice& c) { return std::pair(c.time_ms, c.revision); });
  const auto with_data = std::ranges::find_if(choices, [](const Choice& c) { return c.revision > 1; });
  if (with_data == choices.begin() || with_data == choices.end()) return {};
  return invalid_argument("the newest backup is of a cluster in which no key was ever written: " + choices.front().url +
                          ". The newest backup with keys is at revision " + std::to_string(with_data->revision) + ": " +
                          with_data->url + ". Pass the URL of the one that you want");
}

// Removes the newest generations until one has a recoverable point, and returns the last such point.
Result<archive::Point> skip_damage(archive::Catalog& catalog, std::vector<archive::Generation>& all,
                                   const std::optional<backup::Key>& key) {
  for (;;) {
    const auto replay = archive::Replay::open(catalog, {all.back()}, {.skip_damaged = true}, key);
    Result<archive::Point> end = replay.is_ok() ? replay->read(nullptr) : all.back().problem;
    if (end.code() != Code::kDataLoss) return end;
    fprintf(stderr, "trying an older backup: %s\n", message_of(end.status()).c_str());
    all.pop_back();
    if (all.empty()) return end;
  }
}

// Returns nullopt if one of `backups` should be restored instead, because there is no newer point in an archive.
std::optional<Result<Report>> try_archive(Context& c, const RestoreArgs& args, const backup::Location& location,
                                          const std::vector<backup::Candidate>& backups) {
  const archive::Goal goal = goal_of(c);
  archive::Catalog catalog(*location.store);
  ASSIGN_OR_RETURN(std::vector<archive::Generation> all, find_generations(catalog, location, c.text("backup-name")));
  const bool written =
      std::ranges::any_of(all, [](const auto& g) { return !g.problem.is_ok() || g.last_revision() > 1; });
  if (written || (backups.empty() && !all.empty())) record_no_data(!written);
  std::erase_if(all, [](const auto& g) { return g.base() == nullptr && g.problem.is_ok(); });
  const size_t generations = all.size();
  if (goal.is_latest() && goal.timeline == 0) {
    RETURN_IF_ERROR(check_newest_has_data(*location.store, all, backups));
    if (all.empty()) return std::nullopt;
    const archive::Generation last = all.back();
    const auto has_other_name = [&](const auto& b) { return b.backup && b.backup->manifest.name != last.name(); };
    if (c.text("backup-name").empty() && std::ranges::any_of(backups, has_other_name))
      return invalid_argument("there are backups and archives with several names in " + location.url() +
                              ". Choose one with --backup-name");
    const int64_t end_ms = last.problem.is_ok() ? last.last_ms() : (last.objects.back().changed + 1) * 1000;
    if (has_newer_backup(backups, end_ms, last.files.empty() ? 0 : last.last_revision())) return std::nullopt;
    if (goal.skip_damaged) {
      const Result<archive::Point> end = skip_damage(catalog, all, encryption_key(c));
      if (end.is_ok() ? has_newer_backup(backups, end->time_ms, end->revision) : all.empty() && !backups.empty())
        return std::nullopt;
      RETURN_IF_ERROR(end.status());
    }
  }
  ASSIGN_OR_RETURN(const archive::Replay replay, archive::Replay::open(catalog, all, goal, encryption_key(c)));
  return restore_archive(args, *location.store, replay, goal, generations - all.size());
}

Result<Report> restore_backup(Context& c, const RestoreArgs& args) {
  const std::string scratch = scratch_of(args.data_dir);
  const std::optional<backup::Key> key = encryption_key(c);
  const backup::Location location = open_location(c, args.snapshot_path);
  if (std::error_code error; fs::equivalent(location.url(), scratch, error))
    return invalid_argument("the restore uses " + scratch + " as a temporary path: rename that file");
  Result<std::vector<backup::Candidate>> found = backup::candidates(location, c.text("backup-name"));
  if (found.code() == Code::kNotFound) {
    const auto objects = location.store->list(location.dir());
    record_no_data(objects.is_ok() && objects->empty() && !has_unreadable_folder(location.url()));
  }
  if (found.code() != Code::kNotFound) RETURN_IF_ERROR(found.status());
  const std::vector<backup::Candidate> all = found.is_ok() ? *found : std::vector<backup::Candidate>();
  const auto never_written = [](const backup::Candidate& one) {
    return one.backup && one.backup->problem.empty() && one.backup->manifest.revision <= 1;
  };
  if (found.is_ok() && std::all_of(all.begin(), all.end(), never_written)) record_no_data(true);
  if (std::optional<Result<Report>> report = try_archive(c, args, location, all)) return *report;
  RETURN_IF_ERROR(found.status());
  size_t reads_left = c.on("skip-damaged") ? kBackupsReadMax : 1;
  for (size_t i = 0;; i++) {
    const auto get = [&]() -> Result<Source> {
      ASSIGN_OR_RETURN(const std::string metadata, fetch_snapshot(*location.store, all[i], key, scratch));
      return Source{scratch, metadata, all[i].backup.has_value(), i};
    };
    Result<Report> report = restore(args, {.get = get, .scratch = true, .staged = args.wal_dir.empty()});
    if (!all[i].known_damaged) reads_left--;
    const bool damaged = backup::reason_of(report.status()) == Reason::kDamaged;
    if (!damaged || reads_left == 0 || !check_free(args.data_dir).is_ok()) return report;
    if (auto archived =
            try_archive(c, args, location, {std::next(all.begin(), static_cast<ptrdiff_t>(i) + 1), all.end()}))
      return *archived;
    if (i + 1 == all.size()) return report;
    fprintf(stderr, "trying an older backup: %s\n", message_of(report.status()).c_str());
  }
}

// ---- reporting ------------------------------------------------------------------------------------------------------

// For a plain file without --result-file, the exit codes match etcdutl's.
[[noreturn]] void fail_restore(const RestoreArgs& args, Status why) {
  if (why.code() == Code::kResourceExhausted && !speaks_as_etcd)
    why = backup::failure(
        Reason::kDiskFull,
        message_of(why) + ". The disk is full: a restore needs free space of up to twice the size of the snapshot");
  if (wants_result() || must_be_fetched(args.snapshot_path)) fail_backup(why);
  // With --skip-hash-check, etcdutl panics when it opens a corrupt database.
  fail(why.code() == Code::kDataLoss && args.skip_hash_check ? kExitUnusable : kExitError, message_of(why));
}

Status restore_any(Context& c, const RestoreArgs& args) {
  if (c.on("skip-existing") && is_data_directory(args.data_dir)) {
    fprintf(stderr, "%s already exists: skipping the restore\n", args.data_dir.c_str());
    return {};
  }
  for (const Flag& flag : c.command().own_flags()) {
    const bool backup_only = flag.name.starts_with("s3-") || flag.name == "backup-name" || flag.name == "skip-damaged";
    if (backup_only && flag.changed && !must_be_fetched(args.snapshot_path))
      fprintf(stderr, "Warning: --%s has no effect on a snapshot file or a data directory\n", flag.name.c_str());
  }
  if (const archive::Goal goal = goal_of(c);
      (!goal.is_latest() || goal.timeline != 0) && !must_be_fetched(args.snapshot_path))
    fail(kExitBadArgs, "--to-time, --to-rev and --timeline need the URL or directory of an archive, which " +
                           args.snapshot_path + " is not");
  const auto from = must_be_fetched(args.snapshot_path) ? restore_backup
                    : is_directory(args.snapshot_path)  ? restore_stopped_member
                                                        : restore_file;
  ASSIGN_OR_RETURN(const Report report, from(c, args));
  fprintf(stderr, "restored %s to %s: revision %lld, %s, %s, %s, %s\n", args.snapshot_path.c_str(),
          args.data_dir.c_str(), static_cast<long long>(report.revision),
          format_count(report.records, "key version").c_str(), format_count(report.leases, "lease").c_str(),
          format_count(report.users, "user").c_str(), format_count(report.roles, "role").c_str());
  if (report.v2_index > 0)
    fprintf(stderr, "restored the v2 API's data: index %llu, %s\n", static_cast<unsigned long long>(report.v2_index),
            format_count(report.v2_nodes, "node").c_str());
  return {};
}

// Also runs after a skipped restore, because the previous run may have been killed just after its rename.
Status finish_restore(const std::string& dir) {
  RETURN_IF_ERROR(local_world().disk->sync_dir(parent_of(dir)));
  if (!wants_result()) return {};
  ASSIGN_OR_RETURN(const std::string result, recorded_result(dir));
  write_result(result);
  return {};
}

}  // namespace

void snapshot_restore(Context& c) {
  if (!speaks_as_etcd) begin_result(c, Reason::kError);
  const RestoreArgs args = args_of(c);
  Status status = restore_any(c, args);
  if (status.is_ok()) status = finish_restore(args.data_dir);
  if (!status.is_ok()) fail_restore(args, status);
}

}  // namespace fairlead::ctl
