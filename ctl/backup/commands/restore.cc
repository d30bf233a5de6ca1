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
#include "ctl/backup/commands/point.h"
#include "ctl/backup/commands/restore_result.h"
#include "ctl/cli/exit.h"
#include "ctl/cli/progress.h"
#include "ctl/cli/result_file.h"
#include "ctl/client/address.h"
#include "ctl/snapshot/local.h"
#include "ctl/snapshot/survivor.h"
#include "ctl/snapshot/verbs.h"
#include "server/storage/offline.h"

namespace fairlead::ctl {
namespace {

namespace fs = std::filesystem;
using backup::Reason;
using import::Report;
using import::RestoreArgs;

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
  if (c.on("test-copy")) args.origin = Origin::kDrill;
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

Result<Report> restore_stopped_member(Context& c, const RestoreArgs& given) {
  RestoreArgs args = given;
  const std::string& from = args.snapshot_path;
  if (is_data_directory(from) && !local_world().disk->exists(from + "/log"))
    fail(kExitError, from + " does not contain the WAL. Save a snapshot first, and restore that: snapshot save " +
                         "FILE --data-dir " + from + " --wal-dir DIR");
  if (!c.on("test-copy")) args.origin = Origin::kQuorumRecovery;
  const auto get = [&] {
    save_survivor(c, from, "", scratch_of(args.data_dir));
    return local_source(scratch_of(args.data_dir), from);
  };
  return restore(args, {.get = get, .scratch = true, .staged = c.on("skip-existing")});
}

// Writes the directory from the backup that archive::recover() has chosen.
class DirectoryRestorer final : public archive::Restorer {
 public:
  DirectoryRestorer(const RestoreArgs& args, backup::Store& store, std::optional<backup::Key> key)
      : args_(args), store_(store), key_(std::move(key)) {}

  Status restore(const backup::Candidate& snapshot, const Limits& limits) override {
    const std::string scratch = scratch_of(args_.data_dir);
    const auto get = [&]() -> Result<Source> {
      ASSIGN_OR_RETURN(const std::string metadata, fetch_snapshot(store_, snapshot, key_, scratch));
      return Source{scratch, metadata, snapshot.backup.has_value(), limits.skipped};
    };
    return write(limits, {.get = get, .scratch = true, .staged = args_.wal_dir.empty()});
  }

  Status restore(const archive::Replay& replay, const Limits& limits) override {
    archive::Replay::State state;
    const auto get = [&]() -> Result<Source> {
      ASSIGN_OR_RETURN(state, replay.verify());
      const archive::Point& point = state.point;
      RETURN_IF_ERROR(archive::check_revision(point, limits));
      advise(replay, point);
      const auto keys = [&](const archive::KeyVisitor& visit) { return replay.read_history(state, visit); };
      return Source{"", report_point(store_, replay, point), true, limits.skipped + (point.damage.is_ok() ? 0 : 1),
                    import::Records{point.revision, point.compact_revision, state.metadata.encode(), keys}};
    };
    return write(limits, {.get = get, .staged = args_.wal_dir.empty()});
  }

  void log(const std::string& message) override { fprintf(stderr, "%s\n", message.c_str()); }
  const Report& report() const { return report_; }

 private:
  Status write(const Limits& limits, const RestorePlan& plan) {
    RestoreArgs args = args_;
    args.parent = limits.parent;
    args.revision_max = limits.revision_max;
    const Result<Report> report = ctl::restore(args, plan);
    if (report.is_ok()) report_ = *report;
    // With --wal-dir, a failed attempt may have left files, so another backup cannot be tried.
    if (report.code() == Code::kDataLoss && !check_free(args.data_dir).is_ok()) fail_backup(report.status());
    return report.status();
  }

  void advise(const archive::Replay& replay, const archive::Point& point) const {
    const std::string flag = point.revision == point.metadata_revision
                                 ? "--to-time " + archive::format_time(point.time_ms)
                                 : "--to-rev " + std::to_string(point.revision);
    if (args_.initial_cluster.size() > 1)
      fprintf(stderr, "for the same data on the other members, restore %s %s\n",
              store_.url(replay.generation().dir).c_str(), flag.c_str());
    if (!replay.goal().is_latest() && !args_.mark_compacted)
      fputs(
          "Warning: clients that have seen later revisions will miss changes. If there are any, restore with "
          "--bump-revision 1000000000 --mark-compacted\n",
          stderr);
  }

  const RestoreArgs& args_;
  backup::Store& store_;
  const std::optional<backup::Key> key_;
  Report report_;
};

// The operator starts a cluster empty only if the store is known to have no data.
void record_whether_empty(const backup::Location& location, const archive::Contents& contents) {
  if (contents.inventory.items().empty()) {
    const auto objects = location.store->list(location.dir());
    const auto is_record = [](const backup::Object& o) { return backup::dir_of(o.name).ends_with("/timelines/"); };
    const auto had_parent = [](const archive::TimelineRecord& r) {
      return r.ancestry.root().origin != Origin::kCreated;
    };
    return record_no_data(objects.is_ok() && std::ranges::all_of(*objects, is_record) &&
                          std::ranges::none_of(contents.archive.records, had_parent));
  }
  const auto is_readable = [](const backup::Candidate& one) { return one.backup && one.backup->problem.empty(); };
  const auto may_have_data = [](const history::Item& item) { return item.broken || item.has_more_than_root(); };
  const auto archive_may_have_data = [&](const history::Item& item) { return !item.snapshot && may_have_data(item); };
  const std::vector<history::Item>& items = contents.inventory.items();
  if (std::ranges::any_of(items, archive_may_have_data))
    record_no_data(false);
  else if (std::ranges::all_of(contents.backups, is_readable) && std::ranges::none_of(items, may_have_data))
    record_no_data(contents.archive.unreadable.empty());
}

Status check_one_name(const backup::Location& location, const archive::Contents& contents) {
  const std::vector<archive::Generation>& generations = contents.archive.generations;
  const auto has_other_name = [&](const auto& b) {
    return b.backup && b.backup->manifest.name != generations.back().name();
  };
  if (generations.empty() || std::ranges::none_of(contents.backups, has_other_name)) return {};
  return invalid_argument("there are backups and archives with several names in " + location.url() +
                          ". Choose one with --backup-name");
}

// The same bump gives a lower revision the second time, if the first restore was from a later backup.
void warn_if_bump_is_too_small(const history::Inventory& inventory, const Report& report) {
  int64_t highest = 0;
  for (const uint64_t timeline : inventory.timelines())
    if (inventory.are_related(timeline, report.parent_timeline))
      highest =
          std::max({highest, inventory.last_revision(timeline), inventory.ancestry(timeline).own().start_revision});
  if (highest >= report.revision)
    fprintf(stderr,
            "Warning: the backups show that this cluster has reached revision %s, which the bump does not exceed. If "
            "clients have seen that revision, restore again with a higher --min-revision\n",
            std::to_string(highest).c_str());
}

// Reads --ancestry. The ID 0 stands for a parent whose timeline is unknown.
Status choose_line(const Context& c, archive::Recovery& recovery) {
  if (!c.given("ancestry")) return {};
  if (!recovery.goal.is_latest() || c.given("timeline"))
    return invalid_argument("--ancestry cannot be combined with --to-time, --to-rev or --timeline");
  Status malformed = invalid_argument("--ancestry needs hexadecimal timelines, such as 5be1:5120,c40d");
  int64_t parent_revision = 0;
  for (const std::string& entry : split(c.text("ancestry"), ',')) {
    const size_t colon = entry.find(':');
    const std::optional<uint64_t> id = parse_integer<uint64_t>(entry.substr(0, colon), 16);
    if (!id || (parent_revision == 0 && !recovery.cluster.empty())) return malformed;
    if (*id != 0) recovery.cluster.add({*id, Origin::kUnknown, parent_revision, parent_revision});
    parent_revision = colon == std::string::npos ? 0 : parse_integer<int64_t>(entry.substr(colon + 1)).value_or(0);
    if (colon != std::string::npos && parent_revision < 1) return malformed;
    recovery.exact_line |= parent_revision != 0;
  }
  // The successor of the last timeline has no ID yet.
  if (parent_revision != 0) recovery.cluster.add({UINT64_MAX, Origin::kRestore, parent_revision, parent_revision});
  return recovery.cluster.empty() ? malformed : Status();
}

Result<Report> restore_backup(Context& c, const RestoreArgs& args) {
  const std::string scratch = scratch_of(args.data_dir), name = c.text("backup-name");
  const std::optional<backup::Key> key = encryption_key(c);
  const backup::Location location = open_location(c, args.snapshot_path);
  if (std::error_code error; fs::equivalent(location.url(), scratch, error))
    return invalid_argument("the restore uses " + scratch + " as a temporary path: rename that file");
  archive::Catalog catalog(*location.store);
  ASSIGN_OR_RETURN(const archive::Contents contents,
                   archive::read_contents(catalog, location, name, unix_ms(), goal_of(c).timeline));
  record_whether_empty(location, contents);
  archive::Recovery recovery = recovery_of(c, location, contents, key);
  RETURN_IF_ERROR(choose_line(c, recovery));
  if (recovery.goal.is_latest() && recovery.goal.timeline == 0) {
    if (std::ranges::none_of(contents.inventory.items(), &history::Item::is_usable))
      RETURN_IF_ERROR(backup::candidates(location, name).status());
    if (name.empty()) RETURN_IF_ERROR(check_one_name(location, contents));
  }
  DirectoryRestorer restorer(args, *location.store, key);
  RETURN_IF_ERROR(archive::recover(catalog, contents, recovery, restorer));
  if (args.mark_compacted) warn_if_bump_is_too_small(contents.inventory, restorer.report());
  return restorer.report();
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
      (!goal.is_latest() || goal.timeline != 0 || c.given("ancestry")) && !must_be_fetched(args.snapshot_path))
    fail(kExitBadArgs,
         "--to-time, --to-rev, --timeline and --ancestry need the URL or directory of an archive, which " +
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

void snapshot_restore(Context& c) {
  if (!speaks_as_etcd) begin_result(c, Reason::kError);
  const RestoreArgs args = args_of(c);
  Status status = restore_any(c, args);
  if (status.is_ok()) status = finish_restore(args.data_dir);
  if (!status.is_ok()) fail_restore(args, status);
}

}  // namespace

void add_restore_verb(Command& snapshot) {
  snapshot
      .add("restore <filename> --data-dir {output dir} [options]",
           "Restores an etcd member snapshot to an etcd directory", snapshot_restore)
      .flag(Kind::kString, "data-dir", "", "Path to the output data directory")
      .flag(Kind::kString, "wal-dir", "", "Path to the WAL directory (use --data-dir if none given)")
      .flag(Kind::kString, "initial-cluster", "default=http://localhost:2380",
            "Initial cluster configuration for restore bootstrap")
      .flag(Kind::kString, "initial-cluster-token", "etcd-cluster",
            "Initial cluster token for the etcd cluster during restore bootstrap")
      .flag(Kind::kString, "initial-advertise-peer-urls", "http://localhost:2380",
            "List of this member's peer URLs to advertise to the rest of the cluster")
      .flag(Kind::kString, "name", "default", "Human-readable name for this member")
      .flag(Kind::kBool, "skip-hash-check", "false",
            "Ignore snapshot integrity hash value (required if copied from data directory)")
      .flag(Kind::kUint, "initial-memory-map-size", "10737418240",
            "Initial memory map size of the database in bytes. It uses the default value if not defined or defined to "
            "0")
      .flag(Kind::kUint, "bump-revision", "0", "How much to increase the latest revision after restore")
      .flag(Kind::kBool, "mark-compacted", "false",
            "Mark the latest revision after restore as the point of scheduled compaction (required if --bump-revision "
            "> 0, disallowed otherwise)");
}

}  // namespace fairlead::ctl
