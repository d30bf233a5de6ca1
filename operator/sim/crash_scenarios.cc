#include "operator/sim/crash_scenarios.h"

#include <gtest/gtest.h>

#include <utility>

#include "operator/sim/api_judge.h"
#include "operator/sim/backup_scenarios.h"
#include "operator/sim/fault_forks_for_test.h"
#include "operator/sim/gitops_scenarios.h"
#include "operator/sim/replication_scenarios.h"

namespace fairlead::apisim {
namespace {

constexpr uint64_t kStaleDepth = 2;

// ---- what happens to a formed cluster ----

void delete_pod(TestWorld& w) { w.user(kube::Verb::kDelete, kube::gvr::kPods, {}, {"ns", w.member(0)}); }
void fail_pod(TestWorld& w) { EXPECT_TRUE(w.kubelet.fail_pod({"ns", w.member(1)}).is_ok()); }
void lose_volume_of(TestWorld& w, size_t i) {
  const std::string name = w.member(i);
  EXPECT_TRUE(w.kubelet.kill_pod({"ns", name}).is_ok());
  EXPECT_TRUE(w.kubelet.destroy_claim({"ns", "data-" + name}).is_ok());
}
void lose_volume(TestWorld& w) { lose_volume_of(w, 1); }
void lose_quorum(TestWorld& w) {
  lose_volume_of(w, 1);
  lose_volume_of(w, 2);
}
// A user recreates the claim, empty, with the same name and labels.
void replace_volume(TestWorld& w) {
  const ObjectKey key{"ns", "data-" + w.member(1)};
  const Json claim = *w.server.find(kube::gvr::kPersistentVolumeClaims, key);
  lose_volume(w);
  const Json fresh = {{"apiVersion", "v1"},
                      {"kind", "PersistentVolumeClaim"},
                      {"metadata", {{"name", key.name}, {"namespace", "ns"}, {"labels", claim["metadata"]["labels"]}}},
                      {"spec", {{"accessModes", {"ReadWriteOnce"}}, {"resources", claim["spec"]["resources"]}}}};
  w.user(kube::Verb::kCreate, kube::gvr::kPersistentVolumeClaims, fresh, key);
}
void empty_volume(TestWorld& w) {
  const ObjectKey pod{"ns", w.member(2)};
  w.members.empty_volume(kube::uid_of(*w.server.find(kube::gvr::kPersistentVolumeClaims, {"ns", "data-" + pod.name})));
  EXPECT_TRUE(w.members.restart_container(pod).is_ok());
}
void delete_member(TestWorld& w) { w.user(kube::Verb::kDelete, ops::gvr::kMembers, {}, {"ns", w.member(0)}); }
void ask_for(TestWorld& w, Json task) {
  task["clusterRef"] = {{"name", kKey.name}};
  w.user(kube::Verb::kCreate, ops::gvr::kOperations,
         {{"apiVersion", "fairlead.io/v1alpha1"},
          {"kind", "FairleadOperation"},
          {"metadata", {{"name", "task"}, {"namespace", "ns"}}},
          {"spec", std::move(task)}},
         {"ns", "task"});
}
std::string follower(TestWorld& w) { return w.member(w.members.is_leader({"ns", w.member(0)}) ? 1 : 0); }
void move_leader(TestWorld& w) { ask_for(w, {{"moveLeader", {{"to", follower(w)}}}}); }
void replace_member(TestWorld& w) { ask_for(w, {{"replaceMember", {{"name", w.member(0)}}}}); }
// Requests a recovery after the operator has observed the loss of two of three volumes.
void recover_quorum(TestWorld& w) {
  lose_quorum(w);
  EXPECT_TRUE(w.drive());
  EXPECT_EQ(w.status_and_reason("Ready"), "False/VolumeLost");
  ask_for(w, {{"recoverQuorum", {{"from", w.member(0)}, {"acceptDataLoss", true}}}});
}
// The second volume is lost while a new member joins in the place of the first.
void recover_quorum_of_two(TestWorld& w) {
  const std::string survivor = w.member(0);
  lose_volume_of(w, 1);
  const auto joins = [&w] {
    const auto cluster = w.server.find(ops::gvr::kClusters, kKey);
    return kube::string_at(*cluster, {"status", "intent", "operation", "kind"}) == "AddMember";
  };
  for (int i = 0; i < 50 && !joins(); ++i) w.drive_rounds(1);
  EXPECT_TRUE(joins());
  lose_volume_of(w, 1);
  EXPECT_TRUE(w.drive());
  ask_for(w, {{"recoverQuorum", {{"from", survivor}, {"acceptDataLoss", true}}}});
}
void recover_without_need(TestWorld& w) {
  delete_pod(w);
  ask_for(w, {{"recoverQuorum", {{"from", w.member(1)}, {"acceptDataLoss", true}}}});
}
// The member is briefly unreachable and unready, as on a busy node.
void pause_member(TestWorld& w) {
  const ObjectKey pod{"ns", w.member(1)};
  w.members.set_faults(pod, {.unreachable = false, .isolated = false, .paused = true});
  w.drive_rounds(6);
  w.members.set_faults(pod, {});
}
// The first of two new members starts on a node where nothing works: another one takes its place.
void stop_newcomer(TestWorld& w) {
  w.scale(5);
  const auto newcomer = [&w] {
    return kube::string_at(*w.server.find(ops::gvr::kClusters, kKey), {"status", "intent", "operation", "member"});
  };
  for (int i = 0; i < 50 && newcomer().empty(); ++i) w.drive_rounds(1);
  EXPECT_NE(newcomer(), "");
  w.members.set_faults({"ns", newcomer()}, {.unreachable = false, .isolated = false, .paused = true});
  w.drive_rounds(116);  // until shortly before the join timeout
}
// Kubernetes was restored to an older state: the members have seen more changes than the journal knows.
void outdate_journal(TestWorld& w) {
  const auto pod = w.server.find(kube::gvr::kPods, {"ns", w.member(0)});
  const member::Target voter{w.member(0), "10.0.0.1:2379", kube::uid_of(*pod), {}, {}};
  const auto added =
      w.members.change(voter, {member::ChangeKind::kAddLearner, MemberId(), {"http://other:2380"}, {"", "", 7}});
  ASSERT_TRUE(added.is_ok()) << added.status().to_string();
  EXPECT_TRUE(w.members.change(voter, {member::ChangeKind::kRemove, added->id, {}, {"", "", 8}}).is_ok());
  w.scale(5);
}
void change_image(TestWorld& w) {
  w.user(kube::Verb::kMergePatch, ops::gvr::kClusters, {{"spec", {{"image", "fairlead:next"}}}});
}
void grow_volumes(TestWorld& w) {
  w.user(kube::Verb::kMergePatch, ops::gvr::kClusters, {{"spec", {{"storage", {{"size", "2Gi"}}}}}});
}
void merge_spec(TestWorld& w, Json spec) {
  w.user(kube::Verb::kMergePatch, ops::gvr::kClusters, {{"spec", std::move(spec)}});
}
void shrink_volumes(TestWorld& w) { merge_spec(w, {{"storage", {{"size", "512Mi"}}}}); }
void shrink_and_back(TestWorld& w) {
  shrink_volumes(w);
  w.drive_rounds(40);  // some members have the smaller volumes
  merge_spec(w, {{"storage", {{"size", "1Gi"}}}});
}
void change_class(TestWorld& w) { merge_spec(w, {{"storage", {{"storageClassName", "fast"}}}}); }
void move_zone(TestWorld& w) {
  merge_spec(w, {{"scheduling", {{"nodeSelector", {{"topology.kubernetes.io/zone", "west"}}}}}});
}
void move_zone_and_back(TestWorld& w) {
  move_zone(w);
  w.drive_rounds(30);
  merge_spec(w, {{"scheduling", nullptr}});
}
// The image change waits until the new members have joined.
void change_image_and_size(TestWorld& w) {
  w.scale(5);
  w.drive_rounds(6);
  change_image(w);
}
void set_tls(TestWorld& w, const char* mode) {
  w.user(kube::Verb::kMergePatch, ops::gvr::kClusters, {{"spec", {{"tls", {{"mode", mode}}}}}});
}
void begin_tls(TestWorld& w) { set_tls(w, "Auto"); }
void end_tls(TestWorld& w) { set_tls(w, "Off"); }
void revert_tls_change(TestWorld& w) {
  begin_tls(w);
  w.drive_rounds(30);
  end_tls(w);
}
void lose_volume_amid_tls(TestWorld& w) {
  begin_tls(w);
  w.drive_rounds(16);
  lose_volume(w);
}
void rotate_certificates(TestWorld& w) { ask_for(w, {{"rotateCertificates", Json::object()}}); }
void set_password(TestWorld& w) {
  w.user(kube::Verb::kCreate, kube::gvr::kSecrets,
         {{"apiVersion", "v1"},
          {"kind", "Secret"},
          {"metadata", {{"name", "root"}, {"namespace", "ns"}}},
          {"data", {{"password", "c2VjcmV0"}}}},
         {"ns", "root"});
  w.user(kube::Verb::kMergePatch, ops::gvr::kClusters, {{"spec", {{"auth", {{"rootSecretName", "root"}}}}}});
}
void set_and_take_password(TestWorld& w) {
  set_password(w);
  EXPECT_TRUE(w.drive());
  w.user(kube::Verb::kMergePatch, ops::gvr::kClusters, {{"spec", {{"auth", nullptr}}}});
}
void set_password_and_end_tls(TestWorld& w) {
  set_password(w);
  EXPECT_TRUE(w.drive());
  w.user(kube::Verb::kMergePatch, ops::gvr::kClusters, {{"spec", {{"auth", nullptr}, {"tls", nullptr}}}});
}
void set_tls_and_password(TestWorld& w) {
  begin_tls(w);
  set_password(w);
}
void delete_cluster(TestWorld& w) { w.user(kube::Verb::kDelete, ops::gvr::kClusters, {}); }
void orphan_cluster(TestWorld& w) {
  w.user(kube::Verb::kDelete, ops::gvr::kClusters, {}, kKey, kube::Propagation::kOrphan);
}
void lose_budget_and_service(TestWorld& w) {
  w.user(kube::Verb::kDelete, kube::gvr::kPodDisruptionBudgets, {});
  w.user(kube::Verb::kDelete, kube::gvr::kServices, {}, {"ns", "demo-peer"});
}
// External members that serve clients before the takeover.
constexpr int kRunningMembers = 3;
std::string old_name(int i) { return "old-" + std::to_string(i); }
std::string old_url(int i, int port) { return "http://" + old_name(i) + ".old:" + std::to_string(port); }
void start_running_cluster(TestWorld& w) {
  std::string all;
  for (int i = 0; i < kRunningMembers; ++i) all += (i == 0 ? "" : ",") + old_name(i) + "=" + old_url(i, 2380);
  for (int i = 0; i < kRunningMembers; ++i) {
    const std::string claim = "data-" + old_name(i);
    w.user(kube::Verb::kCreate, kube::gvr::kPersistentVolumeClaims,
           {{"apiVersion", "v1"},
            {"kind", "PersistentVolumeClaim"},
            {"metadata", {{"name", claim}, {"namespace", "ns"}}},
            {"spec", {{"accessModes", {"ReadWriteOnce"}}, {"resources", {{"requests", {{"storage", "1Gi"}}}}}}}},
           {"ns", claim});
    const Json server = {{"name", "fairlead"},
                         {"image", "fairlead:old"},
                         {"args",
                          {"--name=" + old_name(i), "--initial-advertise-peer-urls=" + old_url(i, 2380),
                           "--advertise-client-urls=" + old_url(i, 2379), "--initial-cluster=" + all,
                           "--initial-cluster-token=old", "--initial-cluster-state=new"}}};
    const Json volume = {{"name", "data"}, {"persistentVolumeClaim", {{"claimName", claim}}}};
    w.user(kube::Verb::kCreate, kube::gvr::kPods,
           {{"apiVersion", "v1"},
            {"kind", "Pod"},
            {"metadata", {{"name", old_name(i)}, {"namespace", "ns"}}},
            {"spec", {{"containers", Json::array({server})}, {"volumes", Json::array({volume})}}}},
           {"ns", old_name(i)});
  }
  const auto serves = [&w] { return w.members.committed_writes() > 0; };
  for (int i = 0; i < 50 && !serves(); ++i) {
    w.kubelet.step();
    w.server.advance_ms(5000);
    w.members.tick();
  }
  EXPECT_TRUE(serves()) << "the existing cluster is not serving";
}
// The FairleadCluster is deleted during the takeover, and the external cluster continues.
void give_up_takeover(TestWorld& w) {
  const auto own = [&w] { return w.count(ops::gvr::kMembers); };
  for (int i = 0; i < 100 && own() < 2; ++i) w.drive_rounds(1);
  EXPECT_EQ(own(), 2u);
  delete_cluster(w);
}
// The failure occurs while the operator is idle.
void trouble_at_rest(TestWorld& w) {
  lose_budget_and_service(w);
  EXPECT_TRUE(w.drive());
  EXPECT_EQ(w.end_state(), healthy(3)) << "unexpected state: " << w.end_state();
  delete_pod(w);
}

// A stale read is worth injecting only if its response differs from the current one.
std::vector<Fault> read_faults(const Server& server, const kube::Request& read, uint64_t index) {
  const auto answer = [&](uint64_t depth) {
    Result<Json> answered = server.call_stale(read, depth);
    if (!answered.is_ok()) return Json(answered.status().to_string());
    if (answered->contains("items")) answered->erase("metadata");  // Ignore the list's resourceVersion.
    return std::move(*answered);
  };
  std::vector<Fault> faults = {{FaultKind::kReadUnavailable, index, 0}};
  const Json fresh = answer(0);
  for (uint64_t depth = 1; depth <= kStaleDepth; ++depth) {
    if (answer(depth) != fresh) faults.push_back({FaultKind::kStale, index, depth});
  }
  return faults;
}

}  // namespace

std::string healthy(int members, int kept_volumes) {
  const std::string n = std::to_string(members);
  return "Ready=True/AllMembersHealthy Degraded=False/AllMembersHealthy pods=" + n + " ready=" + n +
         " volumes=" + std::to_string(members + kept_volumes) + " members=" + n + " services=2 budgets=1";
}

std::vector<Scenario> crash_scenarios() {
  const Json registry = {{"mode", "Discovery"}, {"discovery", {{"endpoints", {"http://registry:2379"}}}}};
  const Json embedded = {{"mode", "Discovery"}, {"discovery", {{"embedded", true}}}};
  const Json url = {{"mode", "Discovery"}, {"discovery", {{"url", "https://discovery.example.com/token"}}}};
  const Json names = {{"mode", "DNSSRV"}};
  const Json running = {{"mode", "JoinExisting"},
                        {"joinExisting", {{"endpoints", {old_url(0, 2379), old_url(1, 2379), old_url(2, 2379)}}}}};
  std::vector<Scenario> all = {
      {"bootstrap 1", 1, nullptr, healthy(1), 5},
      {"bootstrap 3", 3, nullptr, healthy(3), 41},
      {"bootstrap 5", 5, nullptr, healthy(5), 151},
      {"bootstrap by discovery", 3, nullptr, healthy(3), 61, "Delete", registry},
      {"bootstrap by embedded discovery", 3, nullptr, healthy(3), 151, "Delete", embedded},
      {"bootstrap by a discovery URL", 3, nullptr, healthy(3), 61, "Delete", url},
      {"bootstrap by SRV records", 3, nullptr, healthy(3), 61, "Delete", names},
      {"running cluster taken over", 3, nullptr,
       "Ready=True/AllMembersHealthy Degraded=False/AllMembersHealthy pods=6 ready=3 volumes=6 members=3 services=2 "
       "budgets=1",
       297, "Delete", running},
      {"running cluster taken over, and made one", 1, nullptr,
       "Ready=True/AllMembersHealthy Degraded=False/AllMembersHealthy pods=4 ready=1 volumes=4 members=1 services=2 "
       "budgets=1",
       197, "Delete", running},
      {"takeover given up", 3, give_up_takeover, "gone pods=3 ready=2 volumes=3 members=0 services=0 budgets=0", 97,
       "Delete", running, "Off", true},
      {"volume emptied after discovery", 3, empty_volume, healthy(3), 97, "Delete", registry},
      {"volume emptied after a discovery URL", 3, empty_volume, healthy(3), 97, "Delete", url},
      {"volume lost after SRV records", 3, lose_volume, healthy(3), 97, "Delete", names},
      {"pod deleted", 3, delete_pod, healthy(3), 7},
      {"pod failed", 3, fail_pod, healthy(3), 7},
      {"volume lost", 3, lose_volume, healthy(3), 61},
      {"volume replaced", 3, replace_volume, healthy(3), 61},
      {"volume emptied", 3, empty_volume, healthy(3), 61},
      {"member deleted", 3, delete_member, healthy(3), 61},
      {"member asked to lead", 3, move_leader, healthy(3) + " operation=Complete/LeaderMoved", 5},
      {"member replaced on request", 3, replace_member, healthy(3) + " operation=Complete/MemberReplaced", 61},
      {"member paused", 3, pause_member, healthy(3), 3},
      {"member that joins never answers", 3, stop_newcomer, healthy(5), 197},
      {"budget and service deleted", 3, lose_budget_and_service, healthy(3), 7},
      {"budget deleted at rest, then a pod", 3, trouble_at_rest, healthy(3), 7},
      {"volumes of a quorum lost", 3, lose_quorum,
       "Ready=False/VolumeLost Degraded=True/VolumeLost pods=1 ready=0 volumes=1 members=3 services=2 budgets=1", 5},
      // The survivor's old volume stays beside the new three.
      {"quorum recovered", 3, recover_quorum,
       "Ready=True/AllMembersHealthy Degraded=False/AllMembersHealthy pods=3 ready=3 volumes=4 members=3 services=2 "
       "budgets=1 operation=Complete/QuorumRecovered",
       61},
      {"quorum of two recovered", 3, recover_quorum_of_two,
       "Ready=True/AllMembersHealthy Degraded=False/AllMembersHealthy pods=3 ready=3 volumes=5 members=3 services=2 "
       "budgets=1 operation=Complete/QuorumRecovered",
       61},
      {"quorum not lost", 3, recover_without_need, healthy(3) + " operation=Failed/QuorumAnswers", 7},
      {"journal outdated", 3, outdate_journal,
       "Ready=False/JournalOutdated Degraded=True/JournalOutdated pods=3 ready=3 volumes=3 members=3 services=2 "
       "budgets=1",
       23},
      {"volumes grow", 3, grow_volumes, healthy(3), 47},
      {"volumes shrink", 3, shrink_volumes, healthy(3), 197},
      {"volumes shrink and grow back", 3, shrink_and_back, healthy(3), 297},
      {"storage class changed", 3, change_class, healthy(3), 197},
      {"storage class changed of one", 1, change_class, healthy(1), 61},
      {"moved to another zone", 3, move_zone, healthy(3), 297},
      {"moved to another zone of one", 1, move_zone, healthy(1), 97},
      {"moved to another zone and back", 3, move_zone_and_back, healthy(3), 297},
      {"image changed", 3, change_image, healthy(3), 31},
      {"image changed of one", 1, change_image, healthy(1), 5},
      {"image changed amid a new size", 3, change_image_and_size, healthy(5), 151},
      {"TLS from the beginning", 3, nullptr, healthy(3), 61, "Delete", {{"mode", "Static"}}, "Auto"},
      {"TLS from the beginning, SRV records", 3, nullptr, healthy(3), 97, "Delete", names, "Auto"},
      {"TLS switched on", 3, begin_tls, healthy(3), 97},
      {"TLS switched off", 3, end_tls, healthy(3), 97, "Delete", {{"mode", "Static"}}, "Auto"},
      {"TLS switched on and off", 3, revert_tls_change, healthy(3), 151},
      {"TLS switched on, a volume lost", 3, lose_volume_amid_tls, healthy(3), 197},
      {"TLS CA rotated",
       3,
       rotate_certificates,
       healthy(3) + " operation=Complete/CertificatesRotated",
       61,
       "Delete",
       {{"mode", "Static"}},
       "Auto"},
      {"TLS and authentication", 3, set_password, healthy(3) + " users", 5, "Delete", {{"mode", "Static"}}, "Auto"},
      {"TLS and authentication taken away",
       3,
       set_and_take_password,
       healthy(3),
       5,
       "Delete",
       {{"mode", "Static"}},
       "Auto"},
      {"TLS and authentication at once", 3, set_tls_and_password, healthy(3) + " users", 151},
      {"TLS taken away with authentication",
       3,
       set_password_and_end_tls,
       healthy(3),
       97,
       "Delete",
       {{"mode", "Static"}},
       "Auto"},
      {"TLS scale 1 to 3", 1, [](TestWorld& w) { w.scale(3); }, healthy(3), 97, "Delete", {{"mode", "Static"}}, "Auto"},
      {"cluster deleted", 3, delete_cluster, "gone pods=0 ready=0 volumes=0 members=0 services=0 budgets=0", 31},
      {"cluster deleted, volumes kept", 1, delete_cluster,
       "gone pods=0 ready=0 volumes=1 members=0 services=0 budgets=0 retained=1", 5, "Retain"},
      {"cluster orphaned", 3, orphan_cluster, "gone pods=3 ready=3 volumes=3 members=3 services=2 budgets=1", 5},
  };
  for (Scenario& scenario : backup_scenarios()) all.push_back(std::move(scenario));
  for (Scenario& scenario : gitops_scenarios()) all.push_back(std::move(scenario));
  for (Scenario& scenario : replication_scenarios()) all.push_back(std::move(scenario));
  const auto scaled_to_zero = [](int volumes) {
    const std::string n = std::to_string(volumes);
    return "Ready=True/ScaledToZero Degraded=False/ScaledToZero pods=0 ready=0 volumes=" + n + " members=" + n +
           " services=2 budgets=1";
  };
  for (const int from : {1, 3, 5, 7}) {
    for (const int to : {0, 1, 3, 5, 7}) {
      if (from == to) continue;
      const std::string pair = std::to_string(from) + " to " + std::to_string(to);
      const int distance = std::abs(to - from), sample = to == 0 ? 23 : 97 * distance;
      // Larger clusters repeat the same steps. Each write has six faults, so the interval must not be a multiple of 2
      // or 3.
      const int full_sample = std::max(from, to) > 3 ? 5 : 1;
      all.push_back({"scale " + pair, from, [to](TestWorld& w) { w.scale(to); },
                     to == 0 ? scaled_to_zero(from) : healthy(to), sample});
      all.back().full_sample = full_sample;
      all.push_back({"scale " + pair + " and back", from,
                     [from, to](TestWorld& w) {
                       w.scale(to);
                       w.drive_rounds(12);
                       w.scale(from);
                     },
                     healthy(from), sample});
      all.back().full_sample = full_sample;
    }
    all.push_back({"scale 0 to " + std::to_string(from), 3,
                   [from](TestWorld& w) {
                     w.scale(0);
                     EXPECT_TRUE(w.drive());
                     w.scale(from);
                   },
                   healthy(from), 151});
    all.back().full_sample = from > 3 ? 5 : 1;
  }
  return all;
}

std::unique_ptr<TestWorld> prepare(const Scenario& scenario) {
  // Tracking managedFields would double the run time. The operator needs them only to remove Service settings.
  auto world = std::make_unique<TestWorld>(Json::object({{"replicas", scenario.replicas},
                                                         {"storage", {{"reclaim", scenario.reclaim}}},
                                                         {"bootstrap", scenario.bootstrap},
                                                         {"tls", {{"mode", scenario.tls}, {"overlap", "20s"}}}}),
                                           ServerOptions{.show_owners = false});
  if (scenario.bootstrap.contains("joinExisting")) start_running_cluster(*world);
  if (const std::string url = kube::string_at(scenario.bootstrap, {"discovery", "url"}); !url.empty()) {
    EXPECT_TRUE(world->members.prepare_registry({url}, url, scenario.replicas).is_ok());  // as /new does
  }
  if (scenario.event != nullptr && scenario.early) scenario.event(*world);
  if (scenario.event != nullptr && !scenario.early) {
    EXPECT_TRUE(world->drive()) << "bootstrap did not converge";
    EXPECT_EQ(world->status_and_reason("Ready"), "True/AllMembersHealthy")
        << "unexpected state after bootstrap: " << world->end_state();
    scenario.event(*world);
  }
  world->restart();
  world->members.set_change_faults({});
  return world;
}

std::string safety_violations(const TestWorld& world) {
  std::string violations = world.replication.violations;
  for (const std::string& fault : judge_log(world.server.log(), "operator")) violations += fault + "; ";
  if (world.members.restarts_without_data() != 0) violations += "a member started without the data that it once had; ";
  if (world.members.lost_writes() != 0) violations += "acknowledged writes are lost; ";
  if (world.members.revision_decreased()) violations += "rule 31: the revision went backwards; ";
  if (world.jobs.removed_last_good()) violations += "rule 34: the last good backup is removed; ";
  return violations;
}

RunResult run(TestWorld& world) {
  Client* first = world.client.get();
  RunResult r;
  if (!world.after_reconcile) {
    world.after_reconcile = [&] {
      if (const std::optional<uint64_t> fingerprint = world.fingerprint()) r.fingerprints.push_back(*fingerprint);
    };
  }
  r.converged = world.drive();
  world.after_reconcile = nullptr;
  if (world.client.get() == first) r.writes = first->writes();
  r.reads = world.reads_to_converge;
  r.changes = world.members.changes();
  r.end = world.end_state();
  r.violations = safety_violations(world);
  return r;
}

std::string run_errors(const RunResult& r, const std::string& expected_end) {
  std::string errors = r.violations;
  if (!r.converged) errors += "the cluster did not converge; ";
  if (r.end != expected_end) errors += "unexpected final state: " + r.end;
  return errors;
}

// Repeats the run and forks for each fault. Reads after convergence are skipped.
FaultRuns try_faults(TestWorld& world, const RunResult& baseline, int every) {
  FaultForks forks(every);
  for (const uint64_t fingerprint : baseline.fingerprints) forks.is_first_visit(fingerprint);
  // The fingerprint does not cover the effect of a fault on the members.
  bool runs_to_end = false;
  world.after_reconcile = [&] {
    if (!forks.in_child() || std::exchange(runs_to_end, true)) return;
    const std::optional<uint64_t> fingerprint = world.fingerprint();
    if (fingerprint && !forks.is_first_visit(*fingerprint)) forks.report_duplicate();
  };
  world.client->choose_faults([&](const kube::Request& request, uint64_t index) -> std::optional<Fault> {
    if (kube::is_write(request.verb)) return forks.choose(write_faults(index));
    if (index > baseline.reads || forks.in_child()) return std::nullopt;
    return forks.choose(read_faults(world.server, request, index));
  });
  world.members.choose_change_faults(
      [&](uint64_t index) {
        const std::optional<Fault> fault = forks.choose(write_faults(index), "member change ");
        runs_to_end |= fault.has_value();
        return fault;
      },
      [&world] { world.client->crash(); });
  const std::string errors = run_errors(run(world), baseline.end);
  if (forks.in_child()) forks.report(errors);
  EXPECT_EQ(errors, "") << "without a fault";
  forks.collect_all();
  return {forks.done(), forks.duplicates()};
}

}  // namespace fairlead::apisim
