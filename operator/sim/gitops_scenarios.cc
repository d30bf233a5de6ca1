#include "operator/sim/gitops_scenarios.h"

#include <gtest/gtest.h>

#include "operator/sim/backup_scenarios.h"

namespace fairlead::apisim {
namespace {

using kube::Verb;
using ops::gvr::kClusters;
using ops::gvr::kRestores;

void rest(TestWorld& w) { EXPECT_TRUE(w.drive()) << w.end_state(); }
void edit(TestWorld& w, const std::string& spec) { change(w, kClusters, kKey.name, spec); }
ObjectKey pod_key(const TestWorld& w, size_t i) { return {kKey.ns, w.member(i)}; }

// ---- the same manifest again ----

void apply_again(TestWorld& w, kube::Propagation propagation, const std::function<void()>& between = [] {}) {
  const Json spec = kube::at(*w.server.find(kClusters, kKey), {"spec"});
  w.user(Verb::kDelete, kClusters, {}, kKey, propagation);
  rest(w);
  between();
  create(w, kClusters, kKey.name, spec.dump());
}
void adopt(TestWorld& w) { apply_again(w, kube::Propagation::kOrphan); }
void adopt_twice_and_grow(TestWorld& w) {
  for (const int replicas : {2, 3}) {
    adopt(w);
    w.scale(replicas);
    if (replicas == 2) rest(w);
  }
}
void adopt_hibernated(TestWorld& w) {
  w.scale(0);
  rest(w);
  adopt(w);
  w.scale(3);
}
void adopt_with_learner(TestWorld& w) {
  w.scale(3);
  for (int i = 0; i < 50 && w.count(kube::gvr::kPods) < 2; ++i) w.drive_rounds(1);
  adopt(w);
}
void adopt_without_one(TestWorld& w) {
  const ObjectKey lost = pod_key(w, 1);
  apply_again(w, kube::Propagation::kOrphan, [&] { w.user(Verb::kDelete, ops::gvr::kMembers, {}, lost); });
}
void recreate_empty(TestWorld& w) { apply_again(w, kube::Propagation::kBackground); }
void recreate(TestWorld& w) {
  edit(w, R"({"bootstrap": {"restoreIfExists": true}})");
  recreate_empty(w);
}
void recreate_without_tls(TestWorld& w) {
  recreate(w);
  edit(w, R"({"tls": null})");
}
void recreate_with_store(TestWorld& w) {
  configure_store(w);
  recreate(w);
}
void recreate_without_backups(TestWorld& w) {
  recreate(w);
  configure_store(w);
}
void recreate_with_unreadable_store(TestWorld& w) {
  recreate_without_backups(w);
  w.jobs.denies_reads = true;
}
void repeat_restore(TestWorld& w) {
  const std::string spec = R"({"id": "once", "safetyBackup": false})";
  back_up(w);
  create(w, kRestores, "r", spec);
  rest(w);
  w.user(Verb::kDelete, kRestores, {}, {kKey.ns, "r"});
  adopt(w);
  create(w, kRestores, "r", spec);
}

void forget_objects(TestWorld& w) {
  for (const kube::Gvr& kind : {ops::gvr::kBackups, kRestores})
    for (const ObjectPtr& object : w.server.all(kind)) w.user(Verb::kDelete, kind, {}, kube::key_of(*object));
}
void recreate_beside_store(TestWorld& w) {
  configure_store(w);
  apply_again(w, kube::Propagation::kBackground, [&] { forget_objects(w); });
}
void repeat_restore_after_recreation(TestWorld& w) {
  const std::string spec = R"({"id": "once", "safetyBackup": false})";
  back_up(w);
  edit(w, R"({"bootstrap": {"restoreIfExists": true}})");
  create(w, kRestores, "r", spec);
  rest(w);
  if (kube::string_at(*w.server.find(kClusters, kKey), {"spec", "storage", "reclaim"}) == "Retain")
    edit(w, R"({"backup": null})");  // Only the volumes have the ID.
  apply_again(w, kube::Propagation::kBackground, [&] { forget_objects(w); });
  create(w, kRestores, "r", spec);
}

// ---- volumes ----

void protect(TestWorld& w) { edit(w, R"({"deletionProtection": true})"); }
void protect_and_shrink(TestWorld& w) {
  protect(w);
  rest(w);
  w.scale(2);
}
void protect_and_delete(TestWorld& w) {
  protect(w);
  rest(w);
  edit(w, R"({"deletionProtection": false})");
  w.user(Verb::kDelete, kClusters, {});
}
void damage_only_volume(TestWorld& w) {
  back_up(w);
  edit(w, R"({"repair": {"totalLoss": "RestoreLatestVerified"}})");
  w.members.set_faults(pod_key(w, 0), {.damaged = true});
  EXPECT_TRUE(w.members.restart_container(pod_key(w, 0)).is_ok());
}

// ---- rollouts ----

void stall_rollout(TestWorld& w) {
  edit(w, R"({"image": "fairlead:crashes"})");
  w.drive_rounds(100);  // longer than any member may crash
  EXPECT_EQ(w.status_and_reason("Stalled"), "True/ContainerCrashed");
}
void stall_and_delete_pods(TestWorld& w) {
  stall_rollout(w);
  for (const size_t i : {0, 1, 2}) EXPECT_TRUE(w.kubelet.kill_pod(pod_key(w, i)).is_ok());
}
void stall_and_correct(TestWorld& w) {
  stall_rollout(w);
  edit(w, R"({"image": "fairlead:next"})");
}
void stall_and_roll_back(TestWorld& w) {
  stall_rollout(w);
  edit(w, R"({"image": null})");
}
void reject_pod(TestWorld& w) {
  edit(w, R"({"resources": {"requests": {"memory": "2Gi"}, "limits": {"memory": "1Gi"}}})");
}

// ---- placement and repair ----

void crowd_a_node(TestWorld& w) {
  const std::string drained = kube::string_at(*w.server.find(kube::gvr::kPods, pod_key(w, 0)), {"spec", "nodeName"});
  w.kubelet.stop_node(drained);
  EXPECT_TRUE(w.kubelet.kill_pod(pod_key(w, 0)).is_ok());
  rest(w);
  EXPECT_EQ(w.status_and_reason("FaultTolerant"), "False/SharedNode");
  for (const std::string& name : KubeletOptions().nodes) {
    w.user(Verb::kCreate, kube::gvr::kNodes,
           {{"apiVersion", "v1"},
            {"kind", "Node"},
            {"metadata", {{"name", name}, {"labels", {{"kubernetes.io/arch", "amd64"}}}}}},
           {"", name});
    const Json ready = Json::parse(R"({"status": {"conditions": [{"type": "Ready", "status": "True"}]}})");
    EXPECT_TRUE(
        Client(w.server, "kubelet").merge_patch(kube::gvr::kNodes, {"", name}, ready, {"kubelet", "status"}).is_ok());
  }
}
void free_a_node(TestWorld& w) {
  crowd_a_node(w);
  for (const std::string& name : KubeletOptions().nodes) w.kubelet.start_node(name);
}
void lose_volume_behind_addition(TestWorld& w) {
  w.scale(4);
  for (int i = 0; i < 50 && w.count(ops::gvr::kMembers) < 4; ++i) w.drive_rounds(1);
  w.members.set_faults(pod_key(w, 3), {.paused = true});
  w.drive_rounds(10);
  EXPECT_TRUE(w.kubelet.kill_pod(pod_key(w, 1)).is_ok());
  EXPECT_TRUE(w.kubelet.destroy_claim({kKey.ns, "data-" + w.member(1)}).is_ok());
}

std::string stalled(const std::string& reason, int members, int ready) {
  const std::string n = std::to_string(members);
  return "Ready=False/" + reason + " Degraded=True/" + reason + " pods=" + n + " ready=" + std::to_string(ready) +
         " volumes=" + n + " members=" + n + (members == 0 ? " services=0 budgets=0" : " services=2 budgets=1");
}

}  // namespace

std::vector<Scenario> gitops_scenarios() {
  const std::string saved = " backup=Complete/Saved";
  const Json embedded = {{"mode", "Discovery"}, {"discovery", {{"embedded", true}}}};
  return {
      {"orphans adopted", 3, adopt, healthy(3), 31, "Delete", embedded, "Auto"},
      {"orphans adopted twice", 1, adopt_twice_and_grow, healthy(3), 151},
      {"orphans adopted without pods", 3, adopt_hibernated, healthy(3), 61},
      {"orphans adopted with a learner", 1, adopt_with_learner, healthy(3), 197},
      {"orphans adopted but for one", 3, adopt_without_one, healthy(3), 197},
      {"recreated on retained volumes", 3, recreate, healthy(3) + " retained=3", 97, "Retain"},
      {"recreated without its TLS", 3, recreate_without_tls, healthy(3) + " retained=3", 397, "Retain", embedded,
       "Auto"},
      {"recreated empty", 1, recreate_empty, healthy(1, 1) + " retained=2 earlier_data", 61, "Retain"},
      {"recreated from a backup", 1, recreate_with_store,
       healthy(1) + saved + saved + " restore=Complete/Restored stored=2", 97},
      {"recreated without backups", 1, recreate_without_backups, healthy(1), 97},
      {"recreated with an unreadable store", 1, recreate_with_unreadable_store,
       stalled("RestoreFailed", 0, 0) + " restore=Failed/AccessDenied", 61},
      {"restore with an ID repeated", 1, repeat_restore,
       healthy(1, 1) + saved + saved + " restore=Complete/AlreadyRestored stored=2", 31},
      {"recreated beside a store with data", 1, recreate_beside_store, healthy(1) + " stored=1 earlier_data", 61},
      {"recreated on volumes with a restore ID", 1, repeat_restore_after_recreation,
       healthy(1, 1) + " restore=Complete/AlreadyRestored stored=2 retained=2", 61, "Retain"},
      {"recreated from a backup with a restore ID", 1, repeat_restore_after_recreation,
       healthy(1) + saved + " restore=Complete/Restored restore=Complete/AlreadyRestored stored=4", 97},
      {"volumes protected", 3, protect, healthy(3) + " retained=3", 31},
      {"volumes protected, one leaves", 3, protect_and_shrink, healthy(2) + " retained=2", 97},
      {"volumes protected, then deleted", 1, protect_and_delete,
       "gone pods=0 ready=0 volumes=0 members=0 services=0 budgets=0", 31},
      {"damaged volume is no total loss", 1, damage_only_volume, stalled("DataLost", 1, 0) + saved + " stored=1", 31},
      {"bad image and deleted pods", 3, stall_and_delete_pods, stalled("ContainerCrashed", 3, 2) + " outdated=2", 97},
      {"bad image corrected", 3, stall_and_correct, healthy(3), 151},
      {"bad image rolled back", 3, stall_and_roll_back, healthy(3), 61},
      {"bad image of one rolled back", 1, stall_and_roll_back, healthy(1), 61},
      {"rejected pod", 1, reject_pod, stalled("ActionRefused", 1, 1), 13},
      {"shared node and a free one", 3, free_a_node, healthy(3), 151},
      {"shared node and a full one", 3, crowd_a_node, healthy(3) + " shared_node", 151},
      {"repair before a stuck addition", 3, lose_volume_behind_addition, healthy(4), 297},
  };
}

}  // namespace fairlead::apisim
