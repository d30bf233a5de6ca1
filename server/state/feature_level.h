// The feature level defines which kinds of log entries, records and messages every member of the cluster can read.
//
// Releases are mixed during a rolling upgrade, so a new format is written only once the cluster is at the level that
// introduced it. The leader raises the level with a log entry once every member is connected and supports it. Until
// then, members can be downgraded. Afterwards, an older release rejects the data directory because of its manifest
// format, and is rejected by its peers.
//
// The level is replicated and stored in the manifest, which lists the data files. Each member reports its highest
// supported level in the peer handshake; the old release 0aa57c2 reports 0. No I/O. Threads: event loop only.
#pragma once

#include <cstdint>
#include <optional>

#include "base/codec.h"

namespace fairlead::state {

constexpr uint32_t kLevelFirst = 0;     // the formats of the first release (commit 0aa57c2)
constexpr uint32_t kLevelIdentity = 1;  // detecting diverged or rolled-back data; snapshots that repair corruption
constexpr uint32_t kLevelReplace = 2;   // the ReplaceMember RPC; a data file's list of obsolete records may be split
constexpr uint32_t kLevelV2 = 3;        // storage for etcd's v2 API
constexpr uint32_t kLevelKeep = 4;      // puts that keep only the last N versions of a key
// Members replicate their memory limits. These limits bound how much existing data a request may rewrite by using
// ignore_value. Also, tombstones can be purged while the NOSPACE alarm is active.
constexpr uint32_t kLevelMemory = 5;
constexpr uint32_t kLevelCompression = 6;  // Data files, which are also sent as snapshots, may be compressed with zstd.
constexpr uint32_t kLevelReplication = 7;  // the change stream, and the standby and demoted roles
// The ancestry of the data, drills, the list of readers, and a standby that deletes or is promoted under NOSPACE.
constexpr uint32_t kLevelAncestry = 8;
constexpr uint32_t kLevelNewest = kLevelAncestry;

// The payload of the log entry that raises the level.
inline std::string encode_feature_level(uint32_t level) {
  std::string out;
  put_fixed(out, level);
  return out;
}
inline std::optional<uint32_t> decode_feature_level(std::string_view in) {
  Reader reader(in);
  auto level = reader.fixed<uint32_t>();
  if (!reader.ok() || !reader.at_end()) return std::nullopt;
  return level;
}

}  // namespace fairlead::state
