// Data moves in: a snapshot file (etcd's or ours) or a data directory in etcd's layout becomes a data directory of
// ours. docs/formats/bbolt.md has what is read, docs/formats/segments.md what is written.
//
// What is read is never changed. What is written counts with its manifest, which comes last: a directory that was cut
// short is refused at its start, never taken for whole. Values are streamed; memory follows the keys of one segment,
// the leases, the v2 tree, and the keys attached to leases that are not there (etcd keeps such keys, and so do we:
// without the lease).
//
// Blocking: for tools, and for a member's start. Errors: kInvalidArgument and kFailedPrecondition for the caller's
// part, kDataLoss for files that do not fit.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "base/status.h"
#include "server/bolt/reader.h"
#include "server/io/io.h"
#include "server/mvcc/record.h"
#include "server/state/provenance.h"

namespace fairlead::import {

struct Report {
  int64_t revision = 1;
  int64_t revision_before_bump = 1;
  int64_t compact_revision = -1;
  uint64_t records = 0;  // revisions of keys
  uint64_t bytes = 0;    // of all segments written
  uint64_t leases = 0;
  uint64_t users = 0;
  uint64_t roles = 0;
  uint64_t keys_detached = 0;  // from leases that are not there
  uint64_t v2_nodes = 0;
  uint64_t v2_index = 0;  // 0: no v2 tree
  uint64_t parent_timeline = 0;  // 0: unknown
};

struct Progress {
  uint64_t records = 0;
  uint64_t written_bytes = 0;
  uint64_t database_bytes = 0;  // the size of etcd's file, which includes free pages
};
// Called after each data file. An error cancels the import.
using OnProgress = std::function<Status(const Progress&)>;

// etcdutl snapshot restore: the same arguments, the same checks, the same errors.
struct RestoreArgs {
  std::string snapshot_path;  // or a .snap file of etcd: the v2 store alone
  std::string data_dir;  // must be absent or empty
  std::string wal_dir;   // likewise; where the log goes. Empty: into data_dir
  std::string name = "default";
  std::map<std::string, std::vector<std::string>> initial_cluster;  // name -> peer URLs
  std::string initial_cluster_token = "etcd-cluster";
  std::vector<std::string> initial_advertise_peer_urls;
  bool skip_hash_check = false;
  uint64_t bump_revision = 0;  // with mark_compacted, or not at all; the v2 index rises as much
  bool mark_compacted = false;
  int64_t min_revision = 0;  // raises a bump that would end below it
  bool reset_auth = false;   // no users, no roles, authentication off; in both APIs
  bool disarm = false;       // no alarms
  Origin origin = Origin::kRestore;
  Ancestry parent = {};  // the ancestry of the data, if the snapshot itself has none
  int64_t revision_max = INT64_MAX;  // The restore fails if the snapshot has a later revision.
  bolt::OnRead on_read;      // for progress: the file is read twice at least
};
// Data from the change stream (docs/formats/change-stream.md).
struct Records {
  int64_t revision = 1, compact_revision = -1;
  std::string metadata;
  std::function<Status(const std::function<Status(const mvcc::KeyRecord&)>&)> for_each_key;  // in order of position
};
// `records`, if given, replace the snapshot file.
Result<Report> restore_snapshot(const io::World& world, const RestoreArgs& args, const Records* records = nullptr);

// Whether `dir` holds an etcd member's data and none of ours.
bool is_etcd_directory(io::Disk& disk, const std::string& dir);

}  // namespace fairlead::import
