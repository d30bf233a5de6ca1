#include "server/node/version_monitor.h"

#include <optional>

#include "base/planted.h"

namespace fairlead::node {

void VersionMonitor::change_version(const state::VersionChange& change, Done done, CallActive active) {
  proposals_.propose_entry(
      state::kEntryVersion, state::encode_version_change(change), OnFollower::kForward,
      [done = std::move(done)](const Status& status, const mvcc::ApplyResult*) { done(status); }, std::move(active));
}

// Runs on the leader: immediately while the cluster has no version, and then every few seconds.
void VersionMonitor::decide_version() {
  if (!replica_.raft->is_leader() || replica_.stopping || version_proposed_) return;
  io::Nanos now = replica_.now();
  std::optional<state::VersionChange> change;
  if (replica_.config.downgrade_check_interval > 0 && now >= downgrade_check_at_) {
    downgrade_check_at_ = now + replica_.config.downgrade_check_interval;
    change = state::end_of_downgrade(replica_.state().cluster_version(), replica_.config.level);
  }
  if (!change && (replica_.state().cluster_version().version.empty() || now >= version_check_at_)) {
    version_check_at_ = now + kVersionInterval;
    change = state::next_version_change(replica_.state().cluster_version(), replica_.config.level);
  }
  if (!change) return;
  version_proposed_ = true;
  change_version(*change, [this](const Status&) {
    version_proposed_ = false;  // a failure is retried in the next round or by the next leader
  });
}

void VersionMonitor::record_version() {
  std::optional<state::ApiLevel> level = replica_.state().cluster_version().level();
  if (!level || std::ranges::binary_search(versions_seen_, *level) || versions_seen_.size() >= kVersionsSeenMax) return;
  versions_seen_.insert(std::upper_bound(versions_seen_.begin(), versions_seen_.end(), *level), *level);
  // Scripts wait for this etcd log line.
  replica_.logger().info("enabled capabilities for version", {{"cluster-version", state::to_short(*level)}});
}

void VersionMonitor::on_version_changed(const state::VersionChanged& change) {
  record_version();
  const state::ClusterVersion& now = replica_.state().cluster_version();
  if (now.version != change.before)
    replica_.logger().info(change.before.empty() ? "set initial cluster version" : "updated cluster version",
                           {{"from", change.before}, {"cluster-version", now.version}});
  if (change.kind != state::VersionChange::Kind::kSet)
    replica_.logger().info(
        now.downgrade_enabled() ? "cluster downgrade enabled" : "cluster downgrade finished or canceled",
        {{"target-version", now.downgrade_target}});
  if (Status s = replica_.state().check_version(replica_.config.level); !s.is_ok()) replica_.fatal(s);
}

uint32_t VersionMonitor::level_of(MemberId peer) const {
  auto it = peer_levels_.find(peer);
  return it == peer_levels_.end() ? state::kLevelFirst : it->second;
}

// Compares with the applied level: an entry that is only appended may be lost with its leader.
void VersionMonitor::raise_feature_level() {
  uint32_t level = replica_.config.feature_level;
  if (!replica_.raft->is_leader() || replica_.stopping || level_proposed_ != 0 ||
      replica_.state().feature_level() >= level)
    return;
  if (!roster_.pending().empty()) return;  // a new member counts too
  for (const auto& [id, member] : replica_.state().members()) {
    if (id == replica_.id() || PLANTED(kLevelRaisedEarly)) continue;
    // A member that is not connected may run any release by now.
    level = std::min(level, replica_.transport->connected(id) ? level_of(id) : state::kLevelFirst);
  }
  if (level <= replica_.state().feature_level()) return;
  level_proposed_ = level;
  proposals_.propose_entry(state::kEntryFeatureLevel, state::encode_feature_level(level), OnFollower::kFail,
                           [this](const Status&, const mvcc::ApplyResult*) { level_proposed_ = 0; });
}

void VersionMonitor::on_appended(const raft::Entry& entry) {
  if (std::optional<state::Envelope> envelope = state::envelope_if(state::kEntryFeatureLevel, entry))
    appended_level_ = std::max(appended_level_, state::decode_feature_level(envelope->payload).value_or(0));
}

void VersionMonitor::on_feature_level_raised() {
  const uint32_t level = replica_.state().feature_level();
  CHECK(level <= replica_.config.feature_level, "the cluster uses newer data formats than this release supports");
  checkpointer_.request();  // the new manifest makes older releases reject the directory
  // A new member has no earlier release to return to.
  replica_.logger().info(replica_.is_first_start()
                             ? "raised the feature level (the version of the cluster's formats and protocols)"
                             : "raised the feature level (the version of the cluster's formats and protocols); "
                               "members can no longer be downgraded to an older release",
                         {{"feature-level", level}});
}

}  // namespace fairlead::node
