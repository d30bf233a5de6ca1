// Imports the data directory of an etcd 3.4 to 3.7 member in place, keeping its member ID and cluster ID. etcd's files
// in dir/member are not modified, and Fairlead's files are written next to them. etcd_files.h decides when to import.
//
// The import includes the v2 store and unapplied WAL entries (etcd_member.h), so etcd need not have shut down
// gracefully. It fails while etcd is running, and on unsupported data. It blocks, and runs at startup. The manifest
// (the file that lists Fairlead's data files) is written last, so an interrupted import starts over.
#pragma once

#include <memory>
#include <string>

#include "server/import/import.h"
#include "server/import/placeholder.h"

namespace fairlead::import {

struct TakeOverArgs {
  std::string dir;
  // The directory of both etcd's and Fairlead's WAL. If empty, etcd uses dir/member/wal and Fairlead uses dir/log.
  std::string wal_dir;
  bool drop_v2_keys = false;  // Skips the v2 store.
  bool v2_api_chosen = true;  // False if the v2 API would be served only because that is the default.
  int64_t lease_ttl_min = 2;  // the minimum lease TTL in seconds (mvcc::min_ttl)
  OnProgress on_progress = {};
};
struct TakenOver : Report {
  uint64_t entries = 0;  // WAL entries that were not yet applied to the database
  EtcdRecord record;     // as written to the directory
  std::shared_ptr<io::File> database_lock;
};
// Replaces the result of an earlier import, if there is one.
Result<TakenOver> take_over(const io::World& world, const TakeOverArgs& args);

// Removes the marker that an import leaves if it is interrupted after it has written the manifest.
Status remove_import_mark(io::Disk& disk, const std::string& dir);

// Checks a directory that an earlier release has imported. Fails if etcd has run on its old files since then. The two
// copies have then diverged, and the user must choose one. Unreadable etcd files only cause a warning, because the
// member does not need them.
Status check_etcd_is_unchanged(const io::World& world, const std::string& dir, const std::string& wal_dir = "");

}  // namespace fairlead::import
