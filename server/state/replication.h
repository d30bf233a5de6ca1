// The role of a cluster in replication between clusters, and the rules for changing it.
//
// proto/replication.proto describes the fields and actions, and docs/formats/change-stream.md their encoding.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/status.h"
#include "base/timeline/promotions.h"
#include "server/state/provenance.h"

namespace fairlead::state {

constexpr std::string_view kReplicationRecordId = "replication";
constexpr size_t kTimelinesMax = 64;  // A standby that has missed more promotions cannot follow.

enum class ClusterRole : uint8_t { kPrimary = 0, kStandby = 1, kDemoted = 2 };
std::string_view role_name(ClusterRole role);

using Timeline = ReplicationTimeline;

struct RoleChange {
  enum class Action : uint8_t {
    kStartTimeline = 1,
    kFollow = 2,
    kSeed = 3,
    kPrepare = 4,
    kDemote = 5,
    kMarkVerified = 6,
    kPromote = 7,
    kCancel = 8,
    kResume = 9,
    kDetach = 10,
    kForcePromote = 11,
    kDrill = 12,
  };
  Action action = Action::kStartTimeline;
  uint64_t epoch = 0;
  uint64_t id = 0;
  uint64_t target = 0;
  int64_t revision = 0;
  uint64_t index = 0;
  int64_t election_timeout_ms = 0;
  std::vector<Timeline> timelines = {};
  // The proposing member sets these.
  uint64_t random = 0;
  int64_t time_ms = 0;
  Ancestry ancestry = {};  // of the source; it is not part of encode_role_change()

  bool bumps_revision() const { return action == Action::kForcePromote || action == Action::kDrill; }
};
std::string encode_role_change(const RoleChange& change);
std::optional<RoleChange> decode_role_change(std::string_view payload);

struct Replication {
  ClusterRole role = ClusterRole::kPrimary;
  uint64_t instance = 0;
  uint64_t epoch = 0;
  std::vector<Timeline> timelines;
  uint64_t switchover = 0;
  uint64_t target = 0;
  bool verified = false;
  int64_t source_election_timeout_ms = 0;  // Leases are extended by at least this after an election.

  struct Standby {
    uint64_t replicator = 0;
    uint64_t sequence = 0;
    uint64_t source_index = 0;
    bool consistent = false;
    bool seeding = false;
    bool detached = false;
    int64_t complete_revision = 0;
    int64_t base_revision = 0;
    uint32_t checksum = 0;
    int64_t source_revision = 0;
    int64_t source_time_ms = 0;  // The standby has every write that the source had at this Unix time.
  };
  Standby standby;

  bool primary() const { return role == ClusterRole::kPrimary; }
  bool readable() const { return role != ClusterRole::kDemoted && !standby.seeding; }
  bool has_complete_copy() const { return !standby.seeding || standby.complete_revision != 0; }
  uint64_t timeline() const { return timelines.empty() ? 0 : timelines.back().id; }
  // For writes, keepalives and linearizable reads.
  Status check_primary() const { return primary() ? Status() : rejection(); }
  // For serializable reads and watches.
  Status check_readable() const { return readable() ? Status() : rejection(); }
  Status rejection() const;
};
inline bool is_role_rejection(const Status& status) { return status.reason().starts_with("ROLE_"); }
std::string encode_replication(const Replication& replication);
Result<Replication> decode_replication(std::string_view record);

// Returns the state after the change, or why it is rejected. `empty` means that there are no keys, leases or v2 nodes.
Result<Replication> after_change(Replication state, const RoleChange& change, int64_t revision, bool empty);

// Updates the ancestry after an accepted change, which has led to `timelines`.
void update_ancestry(Ancestry& ancestry, const RoleChange& change, const std::vector<Timeline>& timelines,
                     int64_t revision);

}  // namespace fairlead::state
