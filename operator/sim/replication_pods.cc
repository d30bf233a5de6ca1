#include "operator/sim/replication_pods.h"

#include <algorithm>

#include "base/text.h"
#include "operator/controller/convert.h"
#include "operator/controller/jobs.h"
#include "operator/controller/objects.h"
#include "operator/sim/snapshot_jobs.h"

namespace fairlead::apisim {

using RoleAction = state::RoleChange::Action;

namespace {

constexpr int64_t kWrittenRevision = 50;

plan::ReplicationState reported_state(const ReplicationPods::Site& site) {
  const state::Replication& role = site.role;
  plan::ReplicationState state{.role = role.primary()                              ? plan::Role::kPrimary
                                       : role.role == state::ClusterRole::kStandby ? plan::Role::kStandby
                                                                                   : plan::Role::kDemoted,
                               .forced = !role.timelines.empty() && role.timelines.back().forced,
                               .seeding = role.standby.seeding,
                               .switchover = role.switchover != 0,
                               .revision = site.revision,
                               .ancestry = site.ancestry,
                               .records_ancestry = !site.ancestry.empty(),
                               .lacks_copy = !role.has_complete_copy(),
                               .instance = role.instance,
                               .epoch = role.epoch};
  for (const state::Timeline& timeline : role.timelines) state.timelines.push_back(timeline.id);
  return state;
}

}  // namespace

ReplicationPods::ReplicationPods(Server& server, RaftMembers& members) : server_(server), members_(members) {
  members_.source_state = [this]() -> plan::SourceState {
    if (!source_is_up) return {.error = "simulated: no route to the source"};
    return {.answered = true, .state = reported_state(source)};
  };
  members_.demote_cluster = [this](const member::Demotion& d) {
    if (d.epoch != own.role.epoch) return Status(Code::kAborted, "the role was changed concurrently");
    return apply(own, {.action = RoleAction::kDemote, .id = d.timeline, .target = d.instance})
               ? Status()
               : failed_precondition("the cluster cannot be demoted");
  };
}

bool ReplicationPods::apply(Site& site, state::RoleChange change) {
  change.epoch = site.role.epoch;
  change.revision = change.bumps_revision() ? 1 : site.revision;
  change.random = &site == &own ? 2 : 4;
  if (change.id == 0) change.id = ++last_id_;
  const Result<state::Replication> next = state::after_change(site.role, change, site.revision, site.revision == 1);
  if (!next.is_ok()) return false;
  site.role = *next;
  site.has_test_data |= change.action == RoleAction::kDrill;
  state::update_ancestry(site.ancestry, change, site.role.timelines, site.revision);
  return true;
}

bool ReplicationPods::follow(const Site& from, Site& to) {
  return apply(to, {.action = RoleAction::kFollow, .timelines = from.role.timelines, .ancestry = from.ancestry});
}

void ReplicationPods::replicate() {
  const bool attached = !own.role.primary();
  if (!source_is_up || source.role.role == state::ClusterRole::kStandby) return;
  if (source.role.timelines.empty()) apply(source, {.id = source.ancestry.own().id});
  if (!follow(source, own)) return;
  if (source.has_test_data) violations = "rule ReseedOnRequest: copies the data of a drill; ";
  if (!attached) return;
  own.role.standby.seeding = false;
  own.role.standby.consistent = true;
  own.revision = source.revision;
  contact_ms_ = server_.time_ms();
}

void ReplicationPods::fence(const Json& pod) {
  if (!source_is_up) return;
  if (own.role.primary() && own.role.timelines.back().forced)
    apply(source, {.action = RoleAction::kDemote, .target = own.role.instance});
  end_pod(server_, pod, 0, "");
}

bool ReplicationPods::switchover_step(Site& from, Site& to) {
  if (to.role.switchover == 0)
    apply(to, {.action = RoleAction::kPrepare});
  else if (from.role.switchover != to.role.switchover)
    apply(from, {.action = RoleAction::kDemote, .id = to.role.switchover, .target = to.role.instance});
  else
    apply(to, {.action = RoleAction::kPromote, .id = to.role.switchover});
  return to.role.primary();
}

void ReplicationPods::change_role(const Json& pod) {
  if (own.role.primary()) return end_pod(server_, pod, 0, "");
  if (flag(pod, "--timeline").value_or(hex(own.role.timeline())) != hex(own.role.timeline()))
    return end_pod(server_, pod, 1, "another timeline");
  if (flag(pod, "--drill")) return end_pod(server_, pod, apply(own, {.action = RoleAction::kDrill}) ? 0 : 1, "");
  if (flag(pod, "promote")) {
    if (server_.time_ms() - contact_ms_ < 10'000)
      violations += "rule NoSilentRecovery: promotes by force while the source responds; ";
    return end_pod(server_, pod, apply(own, {.action = RoleAction::kForcePromote}) ? 0 : 1, "");
  }
  if (!source_is_up) return end_pod(server_, pod, 1, "the source is unreachable");
  if (flag(pod, "--abort")) {
    const bool resumed = apply(own, {.action = RoleAction::kCancel}) && apply(source, {.action = RoleAction::kResume});
    return end_pod(server_, pod, resumed ? 0 : 1, "");
  }
  if (!source.role.primary() && kills_after_fence-- > 0) return end_pod(server_, pod, 137, "");
  switchover_step(source, own);
}

void ReplicationPods::seed_source() {
  if (own.role.timelines.empty()) apply(own, {.id = own.ancestry.own().id});
  if (source.role.primary()) source = {{.instance = 1, .timelines = {}, .standby = {}}, {}, 1};
  CHECK(follow(own, source), "the source cannot follow");
  source.role.standby.seeding = false;
  source.role.standby.consistent = true;
  source.revision = own.revision;
}

void ReplicationPods::switch_back() {
  seed_source();
  for (bool promoted = false; !promoted;) promoted = switchover_step(own, source);
}

void ReplicationPods::promote_source(RoleAction action) {
  CHECK(apply(source, {.action = action}), "the source cannot be promoted");
}

void ReplicationPods::restore_source() {
  source.role = {};
  source.ancestry.add({++last_origin_id_, Origin::kRestore, 2});
  source.has_test_data = false;
}

void ReplicationPods::recover_source() {
  source.role = {};
  source.ancestry.add({++last_origin_id_, Origin::kQuorumRecovery, source.revision});
}

// New members have the data that the operator's journal says they began with.
void ReplicationPods::load_own_data() {
  const std::vector<ObjectPtr> clusters = server_.all(ops::gvr::kClusters);
  const Json& status = clusters.empty() ? Json() : kube::at(*clusters.front(), {"status"});
  const std::string id = kube::string_at(status, {"clusterID"});
  if (id.empty() || id == cluster_id_) return;
  const Site previous = earlier_[std::exchange(cluster_id_, id)] = own;
  if (earlier_.contains(id)) return void(own = earlier_[id]);
  own = {};
  const std::string operation = kube::string_at(status, {"intent", "operation", "kind"});
  const Json& restored = kube::at(status, {"intent", "lastRestore", "snapshot"});
  Branch branch{++last_origin_id_, Origin::kCreated};
  if (operation == "RecoverQuorum") {
    own.ancestry = previous.ancestry;
    own.has_test_data = previous.has_test_data;
    branch = {branch.id, Origin::kQuorumRecovery, previous.revision};
  } else if (operation == "Restore") {
    if (const uint64_t parent = parse_integer<uint64_t>(kube::string_at(restored, {"timeline"}), 16).value_or(0))
      own.ancestry = {{parent}};
    branch = {branch.id, Origin::kRestore, kube::int_at(restored, {"revision"})};
  }
  own.ancestry.add(branch);
  own.revision = branch.origin == Origin::kCreated ? 1 : kWrittenRevision;
}

bool ReplicationPods::accepts_writes() const {
  const ObjectPtr cluster = server_.find(ops::gvr::kClusters, {"ns", "demo"});
  if (cluster == nullptr || !own.role.primary()) return false;
  // `own` describes new members only once they have a cluster ID, but an open gate lets clients in before that.
  const Json& members = kube::at(*cluster, {"status", "intent", "members"});
  return std::any_of(members.begin(), members.end(), [&](const Json& m) {
    const ObjectPtr pod = server_.find(kube::gvr::kPods, {"ns", kube::string_at(m, {"name"})});
    return pod != nullptr && members_.is_ready(*pod) && !ops::pod_to_plan(*pod).gated;
  });
}

void ReplicationPods::check_primaries() {
  if (!accepts_writes()) return;
  if (clients_write) own.revision = std::max(own.revision, kWrittenRevision);
  const bool promoted_by_force = !own.role.timelines.empty() && own.role.timelines.back().forced;
  const bool takes_part = clients_write || !own.role.timelines.empty();
  if (takes_part && source.role.primary() && source.revision > 1 && !promoted_by_force && !own.has_test_data &&
      !source.has_test_data && !expects_two_primaries)
    violations = "rule AskSourceFirst: both clusters accept writes; ";
}

void ReplicationPods::tick() {
  load_own_data();
  bool gated = false;
  for (const ObjectPtr& pod : server_.all(kube::gvr::kPods)) {
    if (kube::string_at(*pod, {"status", "phase"}) != "Running" || kube::is_terminating(*pod)) continue;
    gated |= kube::string_at(*pod, {"metadata", "annotations", ops::kAnnotationGate}) == "closed";
    const plan::Task task = ops::task_of(*pod);
    if (task == plan::Task::kReplicate) replicate();
    if (task == plan::Task::kFence) fence(*pod);
    if (task == plan::Task::kChangeRole) change_role(*pod);
  }
  check_primaries();
  const bool standby = own.role.role == state::ClusterRole::kStandby;
  if (standby && own.role.timelines.size() == 1 && members_.auth_enabled())
    violations = "a standby's users were changed; ";
  members_.replication = reported_state(own);
  members_.replication.gated = members_.replication.any_gated = gated;
  members_.replication.lag_ms = standby ? server_.time_ms() - contact_ms_ : 0;
}

std::string ReplicationPods::summary() const {
  if (own.role.timelines.empty()) return "";
  return " role=" + std::string(role_name(own.role.role)) + " source=" + std::string(role_name(source.role.role)) +
         " timelines=" + std::to_string(own.role.timelines.size());
}

}  // namespace fairlead::apisim
