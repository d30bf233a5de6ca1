#include "ctl/snapshot/v2_backup.h"

#include <algorithm>
#include <cstdio>
#include <filesystem>
#include <map>
#include <mutex>

#include "base/units.h"
#include "ctl/cli/exit.h"
#include "ctl/snapshot/local.h"
#include "ctl/snapshot/survivor.h"
#include "server/import/backup.h"

namespace fairlead::ctl {
namespace {

namespace fs = std::filesystem;
using import::BackupArgs;
using import::Report;

constexpr int kTriesMax = 10;  // reads can race with a running member

Result<BackupArgs> parse_args(const Context& c) {
  if (!c.args().empty()) return invalid_argument("backup takes no arguments, but got " + c.args()[0]);
  // An unset shell variable must not turn the next flag into a directory name.
  for (const Flag& flag : c.command().own_flags())
    if (flag.value.starts_with('-'))
      return invalid_argument("--" + flag.name + " needs an argument, but got " + flag.value +
                              ". If that is a directory, put ./ before it");
  BackupArgs args;
  args.data_dir = c.text("data-dir");
  args.wal_dir = c.text("wal-dir");
  args.backup_dir = c.text("backup-dir");
  args.backup_wal_dir = c.text("backup-wal-dir");
  args.with_v3 = c.on("with-v3");
  if (args.data_dir.empty() || args.backup_dir.empty())
    return invalid_argument("backup needs --data-dir and --backup-dir");
  return args;
}

// ---- the new directories

constexpr std::string_view kLostAndFound = "lost+found";  // exists if the directory is a mount point

Status make_empty(const std::string& dir) {
  io::Disk& disk = *local_world().disk;
  RETURN_IF_ERROR(disk.make_dirs(dir));
  ASSIGN_OR_RETURN(std::vector<std::string> names, disk.list(dir));
  std::erase(names, kLostAndFound);
  if (!names.empty()) return failed_precondition(dir + " is not empty: specify a new directory for the backup");
  return disk.sync_dir(dir + "/..");
}

// Empties a directory that make_empty() has accepted.
void clear(const std::string& dir) {
  const Result<std::vector<std::string>> names = local_world().disk->list(dir);
  if (!names.is_ok()) return;
  std::error_code ignored;
  for (const std::string& name : *names)
    if (name != kLostAndFound) fs::remove_all(fs::path(dir) / name, ignored);
}

// A backup that was killed must not start as an empty cluster.
Status mark_unfinished(const BackupArgs& args) {
  RETURN_IF_ERROR(local_world().disk->open(import::unfinished_mark(args), io::OpenMode::kCreate).status());
  return local_world().disk->sync_dir(args.backup_dir);
}

std::vector<std::string> targets_of(const BackupArgs& args) {
  if (args.backup_wal_dir.empty()) return {args.backup_dir};
  return {args.backup_dir, args.backup_wal_dir};
}

// ---- Fairlead data directories

// A read-only view of the disk that ignores locks, so that a running member can be backed up. Directory listings are
// cached, because the member's new files would collide with the names that the reader uses for its own.
class ReadOnlyDisk final : public io::Disk {
 public:
  explicit ReadOnlyDisk(io::Disk& disk) : disk_(disk) {}

  Result<std::unique_ptr<io::File>> open(const std::string& path, io::OpenMode mode) override {
    return mode == io::OpenMode::kRead ? disk_.open(path, mode) : refuse(path);
  }
  Status make_dirs(const std::string& path) override { return refuse(path); }
  Status rename(const std::string& from, const std::string&) override { return refuse(from); }
  Status remove(const std::string& path) override { return refuse(path); }
  Status sync_dir(const std::string&) override { return {}; }
  Result<std::vector<std::string>> list(const std::string& path) override {
    const std::lock_guard lock(mutex_);
    if (!listings_.contains(path)) {
      ASSIGN_OR_RETURN(std::vector<std::string> names, disk_.list(path));
      listings_[path] = std::move(names);
    }
    return listings_[path];
  }
  bool exists(const std::string& path) override {
    const std::lock_guard lock(mutex_);
    const size_t slash = path.rfind('/');
    const auto listing = slash == std::string::npos ? listings_.end() : listings_.find(path.substr(0, slash));
    if (listing == listings_.end()) return disk_.exists(path);
    return std::ranges::binary_search(listing->second, path.substr(slash + 1));
  }
  Result<uint64_t> free_bytes(const std::string& path) override { return disk_.free_bytes(path); }
  Result<std::unique_ptr<io::File>> lock(const std::string&) override { return std::unique_ptr<io::File>(); }
  std::string_view log_mode() const override { return disk_.log_mode(); }

 private:
  static Status refuse(const std::string& path) {
    return internal_error("the backup source is read-only; cannot write to " + path);
  }

  io::Disk& disk_;
  std::mutex mutex_;  // worker threads also use the listings
  std::map<std::string, std::vector<std::string>> listings_;
};

Result<Report> try_member(const BackupArgs& args) {
  ReadOnlyDisk disk(*local_world().disk);
  io::World world = local_world();
  world.disk = &disk;
  ASSIGN_OR_RETURN(const auto member, import::Survivor::open(world, args.data_dir, args.wal_dir));
  RETURN_IF_ERROR(replay(*member));
  return import::back_up_member(local_world(), args, *member);
}

// A running member may change or remove a file during the read. Checksums detect that, and the backup is retried.
Result<Report> back_up_fairlead(const BackupArgs& args) {
  for (int tries = 1;; ++tries) {
    Result<Report> report = try_member(args);
    const bool raced = report.code() == Code::kDataLoss || report.code() == Code::kNotFound;
    if (!raced || tries == kTriesMax) return report;
    for (const std::string& dir : targets_of(args)) clear(dir);
    RETURN_IF_ERROR(mark_unfinished(args));
  }
}

Result<Report> write_backup(const BackupArgs& args, bool is_etcd) {
  RETURN_IF_ERROR(mark_unfinished(args));
  ASSIGN_OR_RETURN(Report report, is_etcd ? import::back_up_etcd(local_world(), args) : back_up_fairlead(args));
  RETURN_IF_ERROR(local_world().disk->remove(import::unfinished_mark(args)));
  return report;
}

Status check_fairlead_directory(io::Disk& disk, const std::string& dir) {
  if (disk.exists(dir + "/snap/db"))
    return invalid_argument(dir + " is a subdirectory of an etcd data directory: pass its parent in --data-dir");
  return import::check_survivor(disk, dir);
}

Result<Report> back_up(const BackupArgs& args) {
  io::Disk& disk = *local_world().disk;
  const bool is_etcd = import::is_etcd_directory(disk, args.data_dir);
  if (!is_etcd) RETURN_IF_ERROR(check_fairlead_directory(disk, args.data_dir));
  for (const std::string& dir : targets_of(args)) RETURN_IF_ERROR(make_empty(dir));
  if (std::error_code error; fs::equivalent(args.backup_dir, args.backup_wal_dir, error))
    return invalid_argument("--backup-wal-dir must not be the backup directory itself");
  Result<Report> report = write_backup(args, is_etcd);
  if (!report.is_ok())
    for (const std::string& dir : targets_of(args)) clear(dir);
  return report;
}

}  // namespace

void run_v2_backup(Context& c) {
  const Result<BackupArgs> parsed = parse_args(c);
  const Result<Report> report = parsed.is_ok() ? back_up(*parsed) : parsed.status();
  if (!report.is_ok()) fail(kExitError, message_of(report.status()));
  fprintf(stderr, "backed up %s to %s: %s, %s\n", parsed->data_dir.c_str(), parsed->backup_dir.c_str(),
          format_count(report->v2_nodes, "v2 node").c_str(),
          parsed->with_v3 ? "with v3 data" : "without v3 data (see --with-v3)");
}

}  // namespace fairlead::ctl
