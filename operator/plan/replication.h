// What the planner knows about replication between clusters and about continuous backup.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "operator/plan/snapshots.h"

namespace fairlead::plan {

enum class Role : uint8_t { kUnknown, kPrimary, kStandby, kDemoted };

// The members store the role with their data. The spec never changes it, except to make an empty cluster a standby.
struct ReplicationState {
  Role role = Role::kUnknown;
  std::vector<uint64_t> timelines = {};  // oldest first
  bool forced = false;                   // A forced promotion started the current timeline.
  bool seeding = false;
  bool switchover = false;  // A switchover has begun, and was neither finished nor aborted.
  int64_t revision = 0;
  int64_t lag_revisions = 0;
  TimeMs lag_ms = 0;

  uint64_t timeline() const { return timelines.empty() ? 0 : timelines.back(); }
};

enum class SourceKind : uint8_t { kNone, kCluster, kArchive };  // of spec.replication.source

// What the archiver pod reports.
struct ArchiveState {
  std::string pod;  // empty if no archiver has responded
  std::string location;
  TimeMs first_ms = 0, last_ms = 0;  // the recoverable times, or 0 before the first base backup
  TimeMs lag_ms = 0;
  TimeMs last_gap_ms = 0;  // when the newest gap ended
  int64_t gaps = 0;
  std::string error;

  bool operator==(const ArchiveState&) const = default;
};

}  // namespace fairlead::plan
