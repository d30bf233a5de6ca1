// What the planner knows about replication between clusters and about continuous backup.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "base/timeline/relation.h"
#include "operator/plan/snapshots.h"

namespace fairlead::plan {

enum class Role : uint8_t { kUnknown, kPrimary, kStandby, kDemoted };

// An idle archive gets a file only once a minute, so a standby that follows one can lag that much.
inline constexpr TimeMs kReplicationLagMaxMs = 90'000;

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
  // Unlike `timelines`, this reaches back across restores. Below feature level 8 it only repeats `timelines`.
  Ancestry ancestry = {};
  bool records_ancestry = false;  // The cluster is at feature level 8.
  bool lacks_copy = false;        // It is a standby that has never had a complete copy.
  // Whether the gate is closed on the member that reported this, and on any member that responded.
  bool gated = false, any_gated = false;
  uint64_t instance = 0, epoch = 0;
  bool has_v2_writes = false;

  uint64_t timeline() const { return timelines.empty() ? 0 : timelines.back(); }
  bool has_keys() const { return revision > 1 || has_v2_writes; }
  bool is_test_data() const { return ancestry.is_test_data(); }
  DataPosition position() const { return {ancestry, revision}; }
};

// Of the certificates in spec.replication.source.tlsSecret, the one that expires first.
struct SourceCertificate {
  std::string description, ends;  // for messages
  TimeMs begins_ms = 0, ends_ms = 0;
};

// What the cluster in spec.replication.source tells the operator.
struct SourceState {
  bool answered = false;  // with a quorum
  std::string error = {};
  bool is_etcd = false;  // It has only a role and a revision. It counts as demoted while it is fenced.
  ReplicationState state = {};
  std::string missing_secret = {};  // a Secret that spec.replication.source names, but that does not exist
  SourceCertificate certificate = {};
};

// While the gate is closed, the members reject clients as long as their cluster is a primary.
enum class Gate : uint8_t {
  kOpen,
  kUntilStandby,  // The cluster is empty, and waits for its replicator.
  kUntilChecked,  // The cluster has data, and waits until it is known that its source is not the primary.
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
