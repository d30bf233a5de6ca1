// What the directory of an etcd member of 3.4 to 3.7 holds, ready to be written as a directory of ours.
//
// The state is that at one index of the log, and the entries behind it become entries of ours. The members of a cluster
// stand at different indexes, and each is read by itself. So an entry of ours must do exactly what etcd's did, also to
// the v2 tree and its index. Where none can, the directory is refused, unless its member is alone.
//
// Blocking. Nothing is written.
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
  std::unique_ptr<io::File> lock;  // bbolt's own
  std::unique_ptr<bolt::Reader> reader;
  bolt::EtcdState state;
  Identity identity;
  std::optional<V2Records> v2;
  uint64_t progress = 0;  // as etcd_progress()
};

// `as_backup`: for a new cluster of one member, as is always done with a directory that `etcdctl backup` made.
Result<EtcdMemberData> read_etcd_member(const io::World& world, const TakeOverArgs& args, bool as_backup);

// The v2 tree alone, with all of the log. etcd may be running. A cluster of 3.6 or later is refused: it has none.
Result<std::optional<V2Records>> read_etcd_tree(const io::World& world, const TakeOverArgs& args);

// A number that rises whenever etcd runs on the directory.
Result<uint64_t> etcd_progress(io::Disk& disk, const TakeOverArgs& args);

}  // namespace fairlead::import
