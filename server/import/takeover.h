// The data directory of an etcd member of 3.4 to 3.7 becomes one of ours, for the same member of the same cluster.
// etcd's own files (dir/member) stay as they are, and ours come beside them.
//
// Also of a member that was killed: what of its log the database lacks goes into our log (etcd_member.h). The v2 store
// comes along. Refused while an etcd uses it, and for what is not understood.
// Blocking, at a member's start. What is written counts with its manifest, which comes last: a directory that was cut
// short is taken over anew.
#pragma once

#include <string>

#include "server/import/import.h"

namespace fairlead::import {

struct TakeOverArgs {
  std::string dir;
  std::string wal_dir;        // where etcd has its log, and ours will be; empty: dir/member/wal, and dir/log
  bool drop_v2_keys = false;  // leaves the v2 store behind
  int64_t lease_ttl_min = 2;  // seconds: mvcc::min_ttl
};
struct TakenOver : Report {
  uint64_t entries = 0;  // of the log that the database lacked
};
Result<TakenOver> take_over(const io::World& world, const TakeOverArgs& args);

// Of a directory that was taken over: an error if an etcd has run on its old files since. What it was told then is not
// in ours, and nobody but the user knows which of the two is wanted. Old files that cannot be read are only logged: the
// member does not need them.
Status check_etcd_is_unchanged(const io::World& world, const std::string& dir, const std::string& wal_dir = "");

}  // namespace fairlead::import
