#include "server/import/etcd_files.h"

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <optional>
#include <utility>

#include "server/import/etcd_member.h"
#include "server/import/rewrite.h"
#include "server/storage/store.h"

namespace fairlead::import {
namespace {

// A link to a volume that is not mounted must not look like an empty data directory.
Status check_no_broken_link(io::Disk& disk, std::string path) {
  for (const std::string name : {"member", "snap", "db"}) {
    const Result<std::vector<std::string>> names = disk.list(path);
    if (!names.is_ok() || !std::ranges::binary_search(*names, name)) break;
    path += "/" + name;
    if (!disk.exists(path) && !disk.list(path).is_ok())
      return failed_precondition(path +
                                 " is a broken link, or cannot be reached. Make etcd's files available there, or "
                                 "remove the link to start without data");
  }
  return {};
}

}  // namespace

Result<std::unique_ptr<EtcdFiles>> EtcdFiles::open(const io::World& world, TakeOverArgs args) {
  std::unique_ptr<EtcdFiles> files(new EtcdFiles(world, std::move(args)));
  RETURN_IF_ERROR(files->inspect());
  return files;
}

Status EtcdFiles::inspect() {
  io::Disk& disk = *world_.disk;
  const DatabaseFile database = database_file(disk, args_.dir);
  Result<std::optional<EtcdRecord>> record = read_etcd_record(disk, args_.dir);
  if (record.code() == Code::kDataLoss) {
    // This is the safe assumption, because it never leads to another import.
    world_.log->warn("assuming that etcd's files have been moved aside", {{"error", record.status().message()}});
    record = std::optional(EtcdRecord{});
  } else {
    RETURN_IF_ERROR(record.status());
    recorded_ = record->has_value();
  }
  if (!disk.exists(args_.dir + "/manifest"))
    return inspect_without_manifest(database, record->has_value() && !(*record)->usable);
  record_ = record->value_or(EtcdRecord{});
  if (database == DatabaseFile::kEtcd) {
    if (!record->has_value()) return check_etcd_is_unchanged(world_, args_.dir, args_.wal_dir);  // an earlier release
    return record_.usable ? inspect_usable_files() : inspect_returned_files();
  }
  moving_ = true;
  if (database == DatabaseFile::kNone) {
    // Unless the move was interrupted, somebody has taken etcd's files, and etcd may have run on them elsewhere.
    if (record_.usable && !has_etcd_wal(disk, args_.dir, args_.wal_dir)) {
      ASSIGN_OR_RETURN(const bool advanced, log_has_advanced());
      if (!advanced) return cannot_compare(database_path(args_.dir) + " is missing");
    }
    if (recorded_ && !record_.usable)
      world_.log->warn(
          "member/snap/db was removed, but Fairlead's data is beside member/ and stays in use; to erase a member, "
          "empty its whole data directory",
          {{"data-dir", args_.dir}});
    return {};
  }
  ASSIGN_OR_RETURN(const std::optional<storage::Identity> own, storage::Store::peek(world_, args_.dir));
  if (!own || !has_foreign_placeholder(disk, args_.dir, own->store)) return {};
  return failed_precondition(args_.dir +
                             "/member comes from another Fairlead data directory, and has no data. To use the other "
                             "data, such as a restored snapshot, replace the whole of " +
                             args_.dir + " with that directory. To keep the data that is here, empty " + args_.dir +
                             "/member");
}

Status EtcdFiles::inspect_without_manifest(DatabaseFile database, bool retired) {
  recorded_ = false;
  if (retired || database == DatabaseFile::kPlaceholder)
    return data_loss(args_.dir +
                     "/manifest is missing, but Fairlead has used this directory, and keeps its data beside member/: "
                     "restore the complete directory, or remove the member and add it again with an empty data "
                     "directory");
  needs_import_ = database == DatabaseFile::kEtcd;
  if (needs_import_) return {};
  RETURN_IF_ERROR(check_no_broken_link(*world_.disk, args_.dir));
  if (!has_etcd_wal(*world_.disk, args_.dir, args_.wal_dir)) return {};
  return failed_precondition("etcd's WAL exists, but its database " + database_path(args_.dir) +
                             " does not. Check --data-dir, or start etcd once so that it rebuilds the database");
}

Status EtcdFiles::inspect_usable_files() {
  RETURN_IF_ERROR(lock_database());
  const Result<std::string> wal = wal_fingerprint(*world_.disk, args_);
  if (!wal.is_ok()) return cannot_compare(wal.status().message());
  if (*wal == record_.wal) return {};
  // An earlier release of Fairlead may have run in between, and it does not move etcd's files.
  ASSIGN_OR_RETURN(const bool advanced, log_has_advanced());
  if (advanced) return diverged("etcd has run on " + args_.dir + "/member since its data was imported");
  world_.log->info("etcd has run since its data was imported; importing it again",
                   {{"wal-at-import", record_.wal}, {"wal", *wal}});
  needs_import_ = true;
  return {};
}

// kubeadm copies an old member/ back when it rolls back an upgrade.
Status EtcdFiles::inspect_returned_files() {
  RETURN_IF_ERROR(lock_database());
  const Result<std::string> wal = wal_fingerprint(*world_.disk, args_);
  if (wal.is_ok() && *wal == record_.wal) return {};
  return diverged("etcd's files have appeared in " + args_.dir + "/member, and are not the ones that were imported");
}

Status EtcdFiles::cannot_compare(std::string_view why) const {
  return failed_precondition("cannot tell whether etcd has run since its data was imported: " + std::string(why) +
                             ". Put etcd's files back, and check --wal-dir and the permissions. If etcd has "
                             "certainly not run, you can delete " +
                             args_.dir + "/etcd-files.json instead");
}

Status EtcdFiles::diverged(const std::string& what) const {
  return failed_precondition(what + ". Each side may have writes that the other lacks, so both are kept. To continue " +
                             "with Fairlead's data, move the contents of " + args_.dir + "/member" +
                             (args_.wal_dir.empty() ? "" : " and *.wal in " + args_.wal_dir) +
                             " elsewhere. To import etcd's data instead, move everything else in " + args_.dir +
                             (args_.wal_dir.empty() ? "" : ", and log-* and spare-* in " + args_.wal_dir + ",") +
                             " elsewhere. Make the same choice on every member");
}

Result<bool> EtcdFiles::log_has_advanced() {
  storage::OpenArgs open_args;
  open_args.dir = args_.dir;
  open_args.log_dir = args_.wal_dir;
  open_args.may_create = false;
  ASSIGN_OR_RETURN(const storage::Store::Opened opened, storage::Store::open(world_, open_args));
  const storage::Log& log = *opened.log.log;
  return log.last_index().value != record_.last_index || log.term_at(log.last_index()) != Term{record_.last_term};
}

Status EtcdFiles::lock_database() {
  if (database_lock_) return {};
  ASSIGN_OR_RETURN(database_lock_, world_.disk->lock(database_path(args_.dir)));
  return {};
}

Result<TakenOver> EtcdFiles::import(const io::World& world, OnProgress on_progress) {
  CHECK(needs_import_, "etcd's data was already imported");
  // Linux compares the mounts before it looks for the file, so renaming a missing file is a test without any effect.
  const Status probe = world.disk->rename(args_.dir + "/member/snap/.mount-probe", args_.dir + "/.mount-probe");
  if (probe.message().ends_with(std::strerror(EXDEV)))
    return failed_precondition(args_.dir +
                               "/member/snap is on another mount than the data directory, where Fairlead keeps its "
                               "files; put the whole data directory on one volume. etcd's files are unchanged");
  database_lock_.reset();
  TakeOverArgs args = args_;
  args.on_progress = std::move(on_progress);
  ASSIGN_OR_RETURN(TakenOver report, take_over(world, args));
  database_lock_ = std::move(report.database_lock);
  record_ = report.record;
  recorded_ = true;
  needs_import_ = false;
  return report;
}

Status EtcdFiles::retire() {
  io::Disk& disk = *world_.disk;
  if (database_file(disk, args_.dir) == DatabaseFile::kEtcd) RETURN_IF_ERROR(lock_database());
  ASSIGN_OR_RETURN(const std::optional<storage::Identity> own, storage::Store::peek(world_, args_.dir));
  if (!own) return not_found(args_.dir + " has no manifest");
  ASSIGN_OR_RETURN(const std::string aside, install_placeholder(disk, args_.dir, args_.wal_dir, own->store));
  database_lock_.reset();
  if (!aside.empty())
    world_.log->info("moved etcd's files aside; from now on etcd refuses to start on this data directory",
                     {{"data-dir", args_.dir}, {"moved-to", aside}});
  if (recorded_ && !record_.usable) return {};
  RETURN_IF_ERROR(remove_import_mark(disk, args_.dir));
  record_.usable = false;
  RETURN_IF_ERROR(write_etcd_record(disk, args_.dir, record_));
  recorded_ = true;
  return {};
}

Status EtcdFiles::record_equal_hashes() {
  record_.compare_hashes = false;
  return write_etcd_record(*world_.disk, args_.dir, record_);
}

}  // namespace fairlead::import
