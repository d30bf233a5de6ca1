// Decides at startup what happens to etcd's files in a data directory, and moves them aside before they become stale.
// docs/decisions/0044-replacing-etcd-in-place.md explains the rules. All functions block.
#pragma once

#include <memory>
#include <string>

#include "server/import/placeholder.h"
#include "server/import/takeover.h"

namespace fairlead::import {

class EtcdFiles {
 public:
  // Fails, and changes nothing, if etcd's files and Fairlead's have diverged or if one of them is incomplete.
  static Result<std::unique_ptr<EtcdFiles>> open(const io::World& world, TakeOverArgs args);

  // Whether etcd's data was never imported, or has changed since an import that Fairlead has not built on.
  bool needs_import() const { return needs_import_; }
  // May run on another thread, with a `world` whose disk, logger and random numbers can be used there.
  Result<TakenOver> import(const io::World& world, OnProgress on_progress = {});

  // Whether etcd can still start on the directory without losing anything. If so, call retire() before the member's
  // first vote or log entry. Otherwise call it as soon as the directory has a manifest.
  bool usable() const { return record_.usable && !moving_; }
  // Moves etcd's files aside, writes the placeholder and records that. It writes nothing if all that has been done.
  Status retire();

  // Whether this member has yet to see equal hashes on all members after an import.
  bool compares_hashes() const { return record_.compare_hashes; }
  Status record_equal_hashes();

 private:
  EtcdFiles(const io::World& world, TakeOverArgs args) : world_(world), args_(std::move(args)) {}
  Status inspect();
  Status inspect_without_manifest(DatabaseFile database, bool retired);
  Status inspect_usable_files();
  Status inspect_returned_files();
  Result<bool> log_has_advanced();
  Status lock_database();
  Status cannot_compare(std::string_view why) const;
  Status diverged(const std::string& what) const;

  io::World world_;
  TakeOverArgs args_;
  EtcdRecord record_;
  bool recorded_ = false;  // The directory has a valid record.
  bool needs_import_ = false;
  bool moving_ = false;                      // An earlier process has begun to move etcd's files, or they were deleted.
  std::shared_ptr<io::File> database_lock_;  // keeps etcd from starting until its files are moved
};

}  // namespace fairlead::import
