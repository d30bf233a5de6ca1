// A file member/snap/TERM-INDEX.snap of etcd: its whole v2 store as JSON, with the last events (docs/formats/bbolt.md).
//
// Memory: the file and the tree. Errors: kDataLoss with the file's name.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "base/status.h"
#include "server/import/v2_cluster.h"
#include "server/import/v2_records.h"
#include "server/io/io.h"

namespace fairlead::import {

constexpr std::string_view kSnapSuffix = ".snap";

// etcd's JSON has U+FFFD for each byte that is no UTF-8, in answers and in .snap files.
constexpr std::string_view kReplacement = "\xEF\xBF\xBD";
inline bool has_replacement(std::string_view text) { return text.find(kReplacement) != std::string_view::npos; }

// etcd's v2 store at one entry of its log.
struct V2Store {
  uint64_t entry_index = 0;
  uint64_t entry_term = 0;
  uint64_t index = 0;         // etcd's own; that of `records` may lag
  uint64_t client_index = 0;  // of the last known write below /1 or /2; 0: none
  bool has_auth_root = false;
  V2Cluster cluster;
  V2Records records;

  // Whether clients have left nodes or events in it.
  bool is_used() const;
};

// By its content: people rename such files, and give their suffix to snapshots of the v3 API.
bool is_snap_file(io::Disk& disk, const std::string& path);
// Of paths that became one in the file the last counts, as in etcd. A warning names the path.
Result<V2Store> read_snap_file(const io::World& world, const std::string& path);

}  // namespace fairlead::import
