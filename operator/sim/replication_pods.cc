#include "operator/sim/replication_pods.h"

#include "base/text.h"
#include "operator/controller/jobs.h"
#include "operator/sim/snapshot_jobs.h"

namespace fairlead::apisim {

using RoleAction = state::RoleChange::Action;

bool ReplicationPods::apply(state::Replication& cluster, state::RoleChange change) {
  change.epoch = cluster.epoch;
  change.revision = 1;
  change.random = 2;
  if (change.id == 0) change.id = ++last_id_;
  const Result<state::Replication> next = state::after_change(cluster, change, 1, true);
  if (next.is_ok()) cluster = *next;
  return next.is_ok();
}

void ReplicationPods::replicate() {
  const bool attached = !own.primary();
  if (!source_is_up || source.role == state::ClusterRole::kStandby) return;
  if (!apply(own, {.action = RoleAction::kFollow, .timelines = source.timelines}) || !attached) return;
  own.standby.seeding = false;
  own.standby.consistent = true;
  contact_ms_ = server_.time_ms();
}

void ReplicationPods::fence(const Json& pod) {
  if (!source_is_up) return;
  if (own.primary() && own.timelines.back().forced)
    apply(source, {.action = RoleAction::kDemote, .target = own.instance});
  end_pod(server_, pod, 0, "");
}

bool ReplicationPods::switchover_step(state::Replication& from, state::Replication& to) {
  if (to.switchover == 0)
    apply(to, {.action = RoleAction::kPrepare});
  else if (from.switchover != to.switchover)
    apply(from, {.action = RoleAction::kDemote, .id = to.switchover, .target = to.instance});
  else
    apply(to, {.action = RoleAction::kPromote, .id = to.switchover});
  return to.primary();
}

void ReplicationPods::change_role(const Json& pod) {
  if (own.primary()) return end_pod(server_, pod, 0, "");
  if (flag(pod, "--timeline").value_or(hex(own.timeline())) != hex(own.timeline()))
    return end_pod(server_, pod, 1, "another timeline");
  if (flag(pod, "promote")) {
    if (server_.time_ms() - contact_ms_ < 10'000)
      violations += "rule 27: promotes by force while the source responds; ";
    return end_pod(server_, pod, apply(own, {.action = RoleAction::kForcePromote}) ? 0 : 1, "");
  }
  if (!source_is_up) return end_pod(server_, pod, 1, "the source is unreachable");
  if (flag(pod, "--abort")) {
    const bool resumed = apply(own, {.action = RoleAction::kCancel}) && apply(source, {.action = RoleAction::kResume});
    return end_pod(server_, pod, resumed ? 0 : 1, "");
  }
  if (!source.primary() && kills_after_fence-- > 0) return end_pod(server_, pod, 137, "");
  switchover_step(source, own);
}

void ReplicationPods::switch_back() {
  CHECK(apply(source, {.action = RoleAction::kFollow, .timelines = own.timelines}), "the source cannot follow");
  source.standby.consistent = true;
  for (bool promoted = false; !promoted;) promoted = switchover_step(own, source);
}

void ReplicationPods::tick() {
  for (const ObjectPtr& pod : server_.all(kube::gvr::kPods)) {
    if (kube::string_at(*pod, {"status", "phase"}) != "Running" || kube::is_terminating(*pod)) continue;
    const plan::Task task = ops::task_of(*pod);
    if (task == plan::Task::kReplicate) replicate();
    if (task == plan::Task::kFence) fence(*pod);
    if (task == plan::Task::kChangeRole) change_role(*pod);
  }
  if (own.timelines.empty()) return;
  const bool standby = own.role == state::ClusterRole::kStandby, forced = own.timelines.back().forced;
  if (own.primary() && source.primary() && !forced) violations = "both clusters are primaries; ";
  if (standby && own.timelines.size() == 1 && members_.auth_enabled()) violations = "a standby's users were changed; ";
  members_.replication = {.role = own.primary() ? plan::Role::kPrimary
                                  : standby     ? plan::Role::kStandby
                                                : plan::Role::kDemoted,
                          .forced = forced,
                          .seeding = own.standby.seeding,
                          .switchover = own.switchover != 0,
                          .lag_ms = standby ? server_.time_ms() - contact_ms_ : 0};
  for (const state::Timeline& timeline : own.timelines) members_.replication.timelines.push_back(timeline.id);
}

std::string ReplicationPods::summary() const {
  if (own.timelines.empty()) return "";
  return " role=" + std::string(role_name(own.role)) + " source=" + std::string(role_name(source.role)) +
         " timelines=" + std::to_string(own.timelines.size());
}

}  // namespace fairlead::apisim
