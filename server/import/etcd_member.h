// Reads the data directory of an etcd 3.4 to 3.7 member for conversion into a Fairlead data directory.
//
// The result is the state at one Raft log index, plus the later entries in Fairlead's format. Each member is converted
// independently and at a different index, so a converted entry must have exactly the effect of the original, including
// on the v2 store (the "tree") and its X-Etcd-Index. Otherwise members would diverge, so a directory that cannot be
// converted exactly is rejected, unless the cluster has a single member.
//
// All functions block and write nothing.
#pragma once

#include <memory>
#include <optional>
#include <string>

#include "server/bolt/etcd.h"
#include "server/import/directory.h"
#include "server/import/takeover.h"
#include "server/import/v2_records.h"

namespace fairlead::import {

struct EtcdMemberData {
  std::unique_ptr<io::File> lock;  // bbolt's file lock
  std::unique_ptr<bolt::Reader> reader;
  bolt::EtcdState state;
  Identity identity;  // the cluster ID, member ID, membership and log position
  std::optional<V2Records> v2;
  uint64_t progress = 0;  // See etcd_progress().
  std::string wal_fingerprint;
};

// `args` names etcd's directories. With `as_backup`, the result starts a new single-member cluster instead of
// continuing as the same member. That is implied for a directory created by `etcdctl backup`.
Result<EtcdMemberData> read_etcd_member(const io::World& world, const TakeOverArgs& args, bool as_backup);

// Reads only the v2 tree, with the entire WAL applied. etcd may be running. Fails for 3.6 and later, which have none.
Result<std::optional<V2Records>> read_etcd_tree(const io::World& world, const TakeOverArgs& args);

// Returns a number that increases whenever etcd runs on the directory, which reveals an outdated conversion.
Result<uint64_t> etcd_progress(io::Disk& disk, const TakeOverArgs& args);

// Returns a text that changes whenever etcd writes to its WAL. It reads the whole WAL, and not the database.
Result<std::string> wal_fingerprint(io::Disk& disk, const TakeOverArgs& args);

}  // namespace fairlead::import
