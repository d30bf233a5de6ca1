// Implements `etcdctl backup`: copies a data directory so that the copy starts as a new single-member cluster. Only the
// v2 store is copied, unless `with_v3` is set. The source is not modified. All functions block.
#pragma once

#include <string>

#include "server/import/import.h"
#include "server/import/survivor.h"

namespace fairlead::import {

struct BackupArgs {
  std::string data_dir;
  std::string wal_dir;         // If empty, the log is in data_dir.
  std::string backup_dir;      // Must exist and be empty.
  std::string backup_wal_dir;  // If empty, the log is written to backup_dir.
  bool with_v3 = false;
};

// Returns the path of a marker file that makes a member reject the directory until the backup is complete.
std::string unfinished_mark(const BackupArgs& args);

// Backs up an etcd data directory. With `with_v3`, etcd must be stopped.
Result<Report> back_up_etcd(const io::World& world, const BackupArgs& args);
// Backs up a stopped Fairlead member. `member` is its opened data directory; first call replay() to apply its log.
Result<Report> back_up_member(const io::World& world, const BackupArgs& args, Survivor& member);

}  // namespace fairlead::import
