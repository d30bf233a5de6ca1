// Reads etcd's member/snap/TERM-INDEX.snap files, which hold the v2 store and its recent events as JSON
// (docs/formats/bbolt.md). Both the file and the tree are held in memory. Errors are kDataLoss and include the path.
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

// etcd's JSON replaces each invalid UTF-8 byte with U+FFFD, both in responses and in .snap files.
constexpr std::string_view kReplacement = "\xEF\xBF\xBD";
inline bool has_replacement(std::string_view text) { return text.find(kReplacement) != std::string_view::npos; }

// etcd's v2 store at one entry of its log.
struct V2Store {
  uint64_t entry_index = 0;
  uint64_t entry_term = 0;
  uint64_t index = 0;          // etcd's v2 index (X-Etcd-Index); the last change in `records` may be older
  uint64_t client_index = 0;   // the index of the last known write to keys (/1) or auth data (/2), or 0
  bool has_auth_root = false;  // The directory /2, which holds users and roles, exists.
  V2Cluster cluster;           // the cluster's membership, as recorded in the v2 store
  V2Records records;           // the nodes and events, converted to Fairlead's format

  // Returns whether the store has nodes or events from clients.
  bool is_used() const;
};

// Checks the content, because users rename these files and also give v3 snapshots the .snap suffix.
bool is_snap_file(io::Disk& disk, const std::string& path);
// If a path appears twice in the file, the last node wins, as in etcd, and a warning is logged.
Result<V2Store> read_snap_file(const io::World& world, const std::string& path);

}  // namespace fairlead::import
