#include "server/node/role_changes.h"

#include <algorithm>

#include "base/text.h"

namespace fairlead::node {

Status RoleChanges::check_feature_level() const {
  const uint32_t level = replica_.state().feature_level();
  if (level >= state::kLevelAncestry && replica_.state().provenance().timeline() == 0)
    return unavailable("the cluster is starting its first timeline");
  if (level >= state::kLevelReplication) return {};
  return unavailable("replication needs feature level " + std::to_string(state::kLevelReplication) +
                     ", but the cluster is at level " + std::to_string(level) +
                     ": upgrade and start all of its members");
}

void RoleChanges::change(state::RoleChange change, Done done, CallActive active) {
  change.random = replica_.world.random->next();
  change.time_ms = replica_.world.loop->wall_ms();
  const bool with_ancestry = replica_.state().feature_level() >= state::kLevelAncestry;
  std::string payload;
  if (with_ancestry) put_lengthed(payload, change.ancestry.encode());
  proposals_.propose_entry(
      with_ancestry ? state::kEntryAncestryRole : state::kEntryRole, payload + state::encode_role_change(change),
      OnFollower::kForward, [done = std::move(done)](const Status& status, const mvcc::ApplyResult*) { done(status); },
      std::move(active));
}

void RoleChanges::apply_batch(const state::BatchEntry& entry, Done done, CallActive active) {
  if (entry.bytes.size() > replica_.config.request_bytes_max)
    return replica_.post([done = std::move(done)] { done(err_request_too_large()); });
  ApplyDone applied = [done = std::move(done)](const Status& status, const mvcc::ApplyResult*) { done(status); };
  // Once the alarm is active, the state decides: it still accepts deletes and compactions.
  if (space_.exceeded_by(0) && !replica_.state().alarms().any(state::AlarmType::kNoSpace))
    return space_.refuse(std::move(applied));
  proposals_.propose_entry(state::kEntryBatch, state::encode_batch_entry(entry), OnFollower::kForward,
                           std::move(applied), std::move(active));
}

bool RoleChanges::on_state_changed() {
  const state::Replication& now = replica_.state().replication();
  const Mode mode{now.role, now.standby.seeding, now.timelines.size() > 1 ? now.timeline() : 0};
  if (std::exchange(mode_, mode) == mode) return false;
  replica_.logger().info("set the replication role", {{"role", state::role_name(now.role)},
                                                      {"seeding", now.standby.seeding},
                                                      {"timeline", hex(now.timeline())},
                                                      {"revision", replica_.keyspace().revision()}});
  if (listener_) listener_();
  return true;
}

int64_t RoleChanges::lag_revisions() const {
  return std::max<int64_t>(0, replica_.state().replication().standby.source_revision - replica_.keyspace().revision());
}

int64_t RoleChanges::lag_ms() const {
  const int64_t time = replica_.state().replication().standby.source_time_ms;
  return time == 0 ? 0 : std::max<int64_t>(0, replica_.world.loop->wall_ms() - time);
}

}  // namespace fairlead::node
