// Keeps etcd from starting on a Fairlead data directory, where it would serve outdated data or none. The directory has
// a placeholder as member/snap/db, which etcd refuses to open, and a record of that outside member/.
// docs/formats/etcd-files.md describes both. All functions block.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "base/ids.h"
#include "base/status.h"
#include "server/io/io.h"

namespace fairlead::import {

enum class DatabaseFile : uint8_t { kNone, kPlaceholder, kEtcd };  // A file that cannot be read counts as etcd's.
DatabaseFile database_file(io::Disk& disk, const std::string& dir);

// Returns whether the directory's placeholder was written for another data directory than that of `store`.
bool has_foreign_placeholder(io::Disk& disk, const std::string& dir, StoreId store);

struct EtcdRecord {
  bool usable = false;          // etcd's files are in place, and Fairlead has neither voted nor appended an entry
  std::string wal = {};         // the fingerprint of etcd's WAL at the import; empty if there was no import
  uint64_t last_index = 0;      // of Fairlead's log after the import
  uint64_t last_term = 0;       // the term of that entry
  uint64_t store = 0;           // The store ID, which another import keeps, because the peers may have recorded it.
  bool compare_hashes = false;  // This member has not yet found all members' hashes equal since the import.
};
Result<std::optional<EtcdRecord>> read_etcd_record(io::Disk& disk, const std::string& dir);
Status write_etcd_record(io::Disk& disk, const std::string& dir, const EtcdRecord& record);
void remove_etcd_record(io::Disk& disk, const std::string& dir);  // after a failed import; errors are ignored

// Moves etcd's files aside, if there are any, and writes the placeholder. After an interruption it can be called again.
// `wal_dir` is the value of --wal-dir. Returns the directory that received files, or an empty string.
Result<std::string> install_placeholder(io::Disk& disk, const std::string& dir, const std::string& wal_dir,
                                        StoreId store);

// Returns whether the directory has files of etcd, either in place or moved aside.
bool has_etcd_files(io::Disk& disk, const std::string& dir);
// Returns whether etcd's WAL is in place.
bool has_etcd_wal(io::Disk& disk, const std::string& dir, const std::string& wal_dir);

}  // namespace fairlead::import
