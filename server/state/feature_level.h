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

constexpr uint32_t kLevelFirst = 0;     // release 0aa57c2
constexpr uint32_t kLevelIdentity = 1;  // detection of diverged and stale members; repair snapshots
constexpr uint32_t kLevelReplace = 2;   // ReplaceMember; multi-part lists of obsolete records
constexpr uint32_t kLevelV2 = 3;        // the v2 tree
constexpr uint32_t kLevelKeep = 4;      // put with keep-versions
constexpr uint32_t kLevelMemory = 5;    // published memory limits; tombstone purge; a limit on ignore_value
constexpr uint32_t kLevelNewest = kLevelMemory;

// Payload of kEntryFeatureLevel.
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
