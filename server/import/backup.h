// `etcdctl backup`: a data directory becomes that of a new cluster with one member. It has the v2 tree, and with
// `with_v3` all the rest. The source is not changed. Blocking.
#pragma once

#include <string>

#include "server/import/import.h"
#include "server/import/survivor.h"

namespace fairlead::import {

struct BackupArgs {
  std::string data_dir;
  std::string wal_dir;         // empty: the log is in data_dir
  std::string backup_dir;      // exists and is empty
  std::string backup_wal_dir;  // empty: the log goes into backup_dir
  bool with_v3 = false;
};

// The path of an empty file that makes a member refuse the directory until the backup is whole.
std::string unfinished_mark(const BackupArgs& args);

// Of etcd's directory. With `with_v3` etcd must be stopped.
Result<Report> back_up_etcd(const io::World& world, const BackupArgs& args);
// Of ours, after its replay().
Result<Report> back_up_member(const io::World& world, const BackupArgs& args, Survivor& member);

}  // namespace fairlead::import
