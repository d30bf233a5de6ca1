#include "operator/sim/replication_scenarios.h"

#include <gtest/gtest.h>

#include "operator/controller/agents.h"
#include "operator/sim/backup_scenarios.h"
#include "operator/sim/pair_scenarios.h"

namespace fairlead::apisim {

namespace {

using ops::gvr::kClusters;
using ops::gvr::kOperations;

void wait_two_days(TestWorld& w) { w.server.advance_ms(int64_t{2} * 86'400'000); }

void evict_agents(TestWorld& w) {
  for (const ObjectPtr& pod : w.server.all(kube::gvr::kPods))
    EXPECT_TRUE(!kube::labels_of(*pod).contains(ops::kLabelAgentOf) || w.kubelet.fail_pod(kube::key_of(*pod)).is_ok());
}

// The node stops, and Kubernetes marks the pods on it as not ready.
void lose_node_of_archiver(TestWorld& w) {
  const Json status = Json::parse(R"({"status": {"conditions": [{"type": "ContainersReady", "status": "True"},
                                                                {"type": "Ready", "status": "False"}]}})");
  for (const ObjectPtr& pod : w.server.all(kube::gvr::kPods)) {
    if (!kube::labels_of(*pod).contains(ops::kLabelAgentOf)) continue;
    w.kubelet.stop_node(kube::string_at(*pod, {"spec", "nodeName"}));
    EXPECT_TRUE(Client(w.server, "kubelet")
                    .merge_patch(kube::gvr::kPods, kube::key_of(*pod), status, {"kubelet", "status"})
                    .is_ok());
  }
}

void rotate_credentials(TestWorld& w) {
  w.user(kube::Verb::kMergePatch, kube::gvr::kSecrets, {{"data", {{"AWS_ACCESS_KEY_ID", base64("next")}}}},
         {kKey.ns, "s3"});
}

void require_root_password(TestWorld& w) {
  const Json secret = {{"apiVersion", "v1"},
                       {"kind", "Secret"},
                       {"metadata", {{"name", "root"}, {"namespace", "ns"}}},
                       {"data", {{"password", base64(w.member(0))}}}};
  w.user(kube::Verb::kCreate, kube::gvr::kSecrets, secret, {"ns", "root"});
  change(w, kClusters, kKey.name, R"({"auth": {"rootSecretName": "root"}})");
}

std::vector<Scenario> standby_scenarios() {
  const Step follow = set_spec(R"({"replication": {"source": {"clusterRef": {"name": "east"}}}})");
  const Step switchover = apply_object(kOperations, "a", R"({"switchover": {"timeline": "a"}})");
  const Step second = apply_object(kOperations, "b", R"({"switchover": {"timeline": "a"}})");
  const Step abort = apply_object(kOperations, "b", R"({"abortSwitchover": {"timeline": "a"}})");
  const Step promote = apply_object(kOperations, "a", R"({"promote": {"timeline": "a", "acceptDataLoss": true}})");
  const Step mistyped = apply_object(kOperations, "a", R"({"switchover": {"timeline": "ff"}})");
  const Step switch_back = [](TestWorld& w) { w.replication.switch_back(); };
  const Step lose_source = [](TestWorld& w) { w.replication.source_is_up = false; };
  const Step source_returns = [](TestWorld& w) { w.replication.source_is_up = true; };
  const Step kill_once = [](TestWorld& w) { w.replication.kills_after_fence = 1; };
  const Step kill_always = [](TestWorld& w) { w.replication.kills_after_fence = INT_MAX; };
  const Step twice = [=](TestWorld& w) { switchover(w), second(w); };
  const Step abort_midway = [=](TestWorld& w) { switchover(w), w.drive_rounds(5), abort(w); };
  const std::string one = healthy(1), done = " operation=Complete/Promoted";
  const std::string in_sync = " replicate Replicating=True/InSync role=standby source=primary timelines=";
  const std::string standby = in_sync + "1",
                    primary = " PairHealthy=False/NoStandby role=primary source=demoted timelines=2";
  const Json list = {{"mode", "Static"}};
  return {
      {"standby created", 1, follow, one + standby, 31, "Delete", list, "Off", true},
      {"standby loses its replicator", 1, in_order({follow, evict_agents}), one + standby, 11},
      {"standby scaled and upgraded", 1, in_order({follow, set_spec(R"({"replicas": 3, "image": "fairlead:next"})")}),
       healthy(3) + standby, 251, "Delete", list, "Off", false, 5},
      {"standby with auth switched over", 1, in_order({follow, require_root_password, switchover}),
       one + " users" + done + primary, 31, "Delete", list, "Auto"},
      {"standby switchover killed", 1, in_order({follow, kill_once, switchover}), one + done + primary, 23},
      {"standby switchover requested twice", 1, in_order({follow, twice}), one + done + done + primary, 23},
      {"standby switchover aborted", 1, in_order({follow, kill_always, abort_midway}),
       one + " operation=Failed/Aborted operation=Complete/Aborted" + standby, 23},
      {"standby switchover mistyped", 1, in_order({follow, mistyped}),
       one + " operation=Failed/WrongTimeline" + standby, 7},
      {"standby switchover failed and reapplied", 1,
       in_order({follow, lose_source, switchover, source_returns, wait_two_days, switchover, evict_agents}),
       one + " operation=Failed/JobFailed" + standby, 23},
      {"standby switched back", 1, in_order({follow, switchover, switch_back}), one + done + in_sync + "3", 11},
      {"standby switched back and reapplied", 1, in_order({follow, switchover, switch_back, wait_two_days, switchover}),
       one + " operation=Complete/Superseded" + in_sync + "3", 7},
      {"standby promoted by force", 1, in_order({follow, lose_source, promote}),
       one + done +
           " fence Replicating=False/SourceNotDemoted PairHealthy=Unknown/SourceUnchecked role=primary source=primary "
           "timelines=2",
       23},
      {"standby demotes its former source", 1, in_order({follow, lose_source, promote, evict_agents, source_returns}),
       one + done + " fence" + primary, 7},
      {"standby promoted without its source", 1,
       in_order({follow, set_spec(R"({"replication": null})"), promote, follow}),
       "Ready=False/TwoPrimaries Degraded=True/TwoPrimaries" + one.substr(one.find(" pods=")) + done +
           " PairHealthy=False/TwoPrimaries role=primary source=primary timelines=2",
       7},
      {"standby promoted by mistake", 1, in_order({follow, promote}), one + " operation=Failed/SourceAlive" + standby,
       11},
      {"standby restored by mistake", 1,
       in_order({follow, configure_store, apply_object(ops::gvr::kRestores, "r", "{}")}),
       one + " restore=Failed/IsStandby" + standby, 7},
  };
}

std::vector<Scenario> archive_scenarios() {
  const Step archive = in_order({configure_store, set_spec(R"({"backup": {"continuous": {}}})")});
  const Step to_revision = [](TestWorld& w) {
    const Json source = {{"revision", w.jobs.archived.front().contents.revision}};
    create(w, ops::gvr::kRestores, "r", Json{{"source", source}, {"safetyBackup", false}}.dump());
  };
  const Step too_early = apply_object(ops::gvr::kRestores, "r", R"({"source": {"time": "2000-01-01T00:00:00Z"}})");
  const Step repair = set_spec(R"({"repair": {"totalLoss": "RestoreLatestVerified"}})");
  const Step remove = [](TestWorld& w) { w.user(kube::Verb::kDelete, kClusters, {}); };
  const std::string one = healthy(1), on = " archive Archiving=True/InSync", restored = " restore=Complete/Restored";
  const std::string saved = " backup=Complete/Saved";
  return {
      {"archive enabled", 1, archive, one + on, 7},
      {"archive reconfigured", 1,
       in_order({archive, set_spec(R"({"backup": {"continuous": {"recoveryWindow": "1h"}}})")}), one + on, 23},
      {"archive disabled", 1, in_order({archive, set_spec(R"({"backup": {"continuous": null}})")}), one, 11},
      {"archive pod evicted", 1, in_order({archive, evict_agents}), one + on, 11},
      {"archive pod loses its node", 1, in_order({archive, lose_node_of_archiver}), one + " archive" + on, 11},
      {"archive gets new credentials", 1, in_order({archive, rotate_credentials}), one + on, 11},
      {"archive restored to a revision", 1, in_order({archive, to_revision}),
       healthy(1, 1) + saved + restored + " stored=1" + on, 61},
      {"archive restored outside its window", 1, in_order({archive, too_early}),
       one + " restore=Failed/InvalidArgument" + on, 61},
      {"archive repairs a total loss", 1, in_order({archive, repair, lose_all_volumes}),
       one + saved + restored + " stored=1" + on, 61},
      {"archive of a deleted cluster", 1, in_order({archive, remove}),
       "gone pods=0 ready=0 volumes=0 members=0 services=0 budgets=0 backup=Complete/Saved stored=1", 31},
  };
}

}  // namespace

Step in_order(std::vector<Step> steps) {
  return [steps = std::move(steps)](TestWorld& w) {
    for (const Step& step : steps) {
      EXPECT_TRUE(&step == &steps.front() || w.drive()) << w.end_state();
      step(w);
    }
  };
}

Step set_spec(const char* spec) {
  return [spec](TestWorld& w) { change(w, kClusters, kKey.name, spec); };
}

Step apply_object(const kube::Gvr& kind, const char* name, const char* spec) {
  return [=](TestWorld& w) {
    if (w.server.find(kind, {kKey.ns, name}) == nullptr) create(w, kind, name, spec);
  };
}

std::vector<Scenario> replication_scenarios() {
  std::vector<Scenario> all = standby_scenarios();
  for (Scenario& scenario : archive_scenarios()) all.push_back(std::move(scenario));
  for (Scenario& scenario : pair_scenarios()) all.push_back(std::move(scenario));
  return all;
}

}  // namespace fairlead::apisim
