#include "operator/sim/pair_scenarios.h"

#include <gtest/gtest.h>

#include "operator/sim/backup_scenarios.h"
#include "operator/sim/replication_scenarios.h"

namespace fairlead::apisim {

namespace {

using Promotion = state::RoleChange::Action;

Json cluster_object(const TestWorld& w) { return *w.server.find(ops::gvr::kClusters, kKey); }

void converge(TestWorld& w) { EXPECT_TRUE(w.drive()) << w.end_state(); }

void name_source(TestWorld& w, const char* role) {
  const Json replication = {{"initialRole", role}, {"source", {{"clusterRef", {{"name", "east"}}}}}};
  change(w, ops::gvr::kClusters, kKey.name,
         Json{{"replication", replication}, {"bootstrap", {{"restoreIfExists", true}}}}.dump());
  w.replication.clients_write = true;
}

// The test cluster becomes the primary of a pair, with data and a backup store.
void lead_pair(TestWorld& w) {
  w.replication.own.revision = 50;
  w.replication.seed_source();
  name_source(w, "Primary");
  configure_store(w);
}

// As after the loss of the namespace, only the backup store and the retained volumes remain.
Step applied_again(const Step& meanwhile) {
  return [meanwhile](TestWorld& w) {
    const Json spec = cluster_object(w)["spec"];
    w.user(kube::Verb::kDelete, ops::gvr::kClusters, {});
    converge(w);
    for (const kube::Gvr& kind : {ops::gvr::kBackups, ops::gvr::kRestores})
      for (const ObjectPtr& object : w.server.all(kind)) w.user(kube::Verb::kDelete, kind, {}, kube::key_of(*object));
    meanwhile(w);
    create(w, ops::gvr::kClusters, kKey.name, spec.dump());
  };
}

void confirm(TestWorld& w) {
  const std::string message = kube::string_at(w.condition("Stalled"), {"message"}), key = "confirm-primary=";
  ASSERT_NE(message.find(key), std::string::npos) << message;
  const std::string code = message.substr(message.find(key) + key.size(), 9);
  w.user(kube::Verb::kMergePatch, ops::gvr::kClusters,
         {{"metadata", {{"annotations", {{"fairlead.io/confirm-primary", code}}}}}});
}

void request_reseed(TestWorld& w) {
  const Json reseed = {{"clusterID", cluster_object(w)["status"]["clusterID"]}, {"acceptDataLoss", true}};
  create(w, ops::gvr::kOperations, "reseed", Json{{"reseed", reseed}}.dump());
}

void repeat_reseed(TestWorld& w) {
  const Json spec = kube::at(*w.server.find(ops::gvr::kOperations, {kKey.ns, "reseed"}), {"spec"});
  w.user(kube::Verb::kDelete, ops::gvr::kOperations, {}, {kKey.ns, "reseed"});
  create(w, ops::gvr::kOperations, "reseed", spec.dump());
}

std::string waiting(const std::string& reason, int members, int volumes) {
  const std::string n = std::to_string(members);
  return "Ready=False/" + reason + " Degraded=True/" + reason + " pods=" + n + " ready=" + n +
         " volumes=" + std::to_string(volumes) + " members=" + n +
         (members == 0 ? " services=0 budgets=0" : " services=2 budgets=1");
}

}  // namespace

std::vector<Scenario> pair_scenarios() {
  const Step nothing = [](TestWorld&) {};
  const Step as_standby = [](TestWorld& w) { name_source(w, "Standby"); };
  const Step follow = set_spec(R"({"replication": {"source": {"clusterRef": {"name": "east"}}}})");
  const Step switch_over = [](TestWorld& w) { w.replication.switch_back(); };
  const Step promote_source = [](TestWorld& w) { w.replication.promote_source(Promotion::kForcePromote); };
  const Step drill_source = [](TestWorld& w) { w.replication.promote_source(Promotion::kDrill); };
  const Step restore_source = [](TestWorld& w) { w.replication.restore_source(); };
  const Step recover_source = [](TestWorld& w) { w.replication.recover_source(); };
  const Step lose_source = [](TestWorld& w) { w.replication.source_is_up = false; };
  const Step promote_unseen = [=](TestWorld& w) { promote_source(w), lose_source(w); };
  const Step source_returns = [](TestWorld& w) { w.replication.source_is_up = true; };
  const Step source_is_ahead = [](TestWorld& w) { ++w.replication.source.revision; };
  const Step deny_reads = [=](TestWorld& w) { w.jobs.denies_reads = true, lose_source(w); };
  const Step new_primary = [=](TestWorld& w) {
    name_source(w, "Primary"), configure_store(w), lose_source(w);
    w.replication.expects_two_primaries = true;
  };
  const Step drill = apply_object(ops::gvr::kOperations, "drill", R"({"drill": {"timeline": "a"}})");
  const Step restore = apply_object(ops::gvr::kRestores, "r", R"({"safetyBackup": false})");
  const Step save = [](TestWorld& w) { back_up(w); };
  const Step repair = set_spec(R"({"repair": {"totalLoss": "RestoreLatestVerified"}})");
  const Step lost_and_promoted = [=](TestWorld& w) { lose_all_volumes(w), promote_source(w); };
  const Step save_newer_writes = [](TestWorld& w) { w.replication.source.revision = 2, back_up(w); };
  const Step promote_despite_advice = [=](TestWorld& w) {
    const std::string advice = kube::string_at(w.condition("Stalled"), {"message"});
    EXPECT_NE(advice.find("writes that this copy lacks"), std::string::npos) << advice;
    promote_source(w);
  };
  const Json list = {{"mode", "Static"}}, registry = {{"mode", "Discovery"}, {"discovery", {{"embedded", true}}}};
  const std::string one = healthy(1), saved = " backup=Complete/Saved", restored = " restore=Complete/Restored";
  const std::string standby = " replicate Replicating=True/InSync role=standby source=primary timelines=";
  const std::string drilled = " operation=Complete/DrillStarted", reseeded = " operation=Complete/Reseeded";
  const std::string unknown = " Replicating=Unknown/NoQuorum", kept = " retained=1";
  const std::string led = " role=primary source=standby timelines=1";
  return {
      {"pair standby rejects writes", 1, as_standby, one + standby + "1", 31, "Delete", list, "Off", true},
      {"pair primary is new", 1, new_primary, one + " PairHealthy=Unknown/SourceUnchecked", 31, "Delete", list, "Off",
       true},
      {"pair primary is new beside another", 1, in_order({new_primary, source_returns}),
       waiting("TwoPrimaries", 1, 1) + " PairHealthy=False/TwoPrimaries", 7, "Delete", list, "Off", true},
      {"pair primary recreated after a switchover", 1, in_order({lead_pair, switch_over, applied_again(nothing)}),
       one + " stored=1" + standby + "2", 61},
      {"pair primary recreated beside its standby", 1, in_order({lead_pair, applied_again(nothing)}),
       waiting("SourceIsStandby", 0, 0) + " stored=1" + unknown + " PairHealthy=Unknown/RoleUnknown" + led, 11},
      {"pair primary recreated and its standby promoted", 1,
       in_order({lead_pair, applied_again(nothing), promote_source}), one + " stored=1" + standby + "2", 61},
      {"pair primary recreated without its source", 1, in_order({lead_pair, applied_again(promote_unseen)}),
       waiting("SourceUnreachable", 0, 0) + " stored=1" + unknown +
           " PairHealthy=Unknown/SourceUnchecked role=primary source=primary timelines=1",
       11},
      {"pair primary recreated without source and store", 1, in_order({lead_pair, applied_again(deny_reads)}),
       waiting("SourceUnreachable", 0, 0) + " stored=1" + unknown + " PairHealthy=Unknown/SourceUnchecked" + led, 11},
      {"pair primary recreated and confirmed", 1, in_order({lead_pair, applied_again(lose_source), confirm}),
       one + saved + restored + " stored=2 PairHealthy=Unknown/SourceUnchecked", 97},
      {"pair primary recreated during a drill", 1, in_order({lead_pair, drill_source, applied_again(nothing)}),
       one + saved + restored + " stored=2 PairHealthy=False/NoStandby", 97},
      {"pair primary on old volumes", 1, in_order({lead_pair, applied_again(nothing)}), one + kept + led, 61, "Retain"},
      {"pair primary on old volumes without its source", 1, in_order({lead_pair, applied_again(promote_unseen)}),
       waiting("SourceUnreachable", 1, 1) + kept +
           " PairHealthy=Unknown/SourceUnchecked role=primary source=primary timelines=1",
       61, "Retain"},
      {"pair primary on outdated volumes", 1, in_order({lead_pair, applied_again(source_is_ahead)}),
       waiting("SourceIsStandby", 1, 1) + kept + " PairHealthy=Unknown/RoleUnknown" + led, 61, "Retain"},
      {"pair primary on old volumes is demoted", 1, in_order({lead_pair, applied_again(promote_source)}),
       "Ready=False/Demoted Degraded=False/AllMembersHealthy pods=1 ready=1 volumes=1 members=1 services=2 budgets=1" +
           kept +
           " replicate Replicating=False/Diverged PairHealthy=False/NoStandby role=demoted source=primary timelines=1",
       31, "Retain"},
      {"pair primary is demoted and reseeded", 1, in_order({lead_pair, applied_again(promote_source), request_reseed}),
       healthy(1, 1) + reseeded + " retained=2" + standby + "2", 61, "Retain"},
      {"pair primary restored", 1, in_order({lead_pair, save, restore}),
       healthy(1, 1) + saved + saved + restored + " stored=2 PairHealthy=False/NoStandby", 97},
      {"pair primary restored without its source", 1, in_order({lead_pair, save, lose_source, restore}),
       one + saved + " restore=none stored=1 PairHealthy=Unknown/SourceUnchecked" + led, 7},
      {"pair primary loses all data", 1, in_order({lead_pair, save, repair, lost_and_promoted}),
       one + saved + " stored=1" + standby + "2", 61},
      {"pair primary loses all data beside a recovered drill", 1,
       in_order({lead_pair, save, repair, drill_source, recover_source, lose_all_volumes}),
       one + saved + saved + restored + " stored=2 PairHealthy=False/NoStandby", 97},
      {"pair primary loses more than its standby has", 1,
       in_order({lead_pair, save_newer_writes, repair, lose_all_volumes, promote_despite_advice}),
       one + saved + " stored=1 source_lacks_data" + standby + "2", 61},
      {"pair standby without some writes is recreated", 1,
       in_order(
           {lead_pair, save_newer_writes, repair, lose_all_volumes, promote_despite_advice, applied_again(nothing)}),
       one + " stored=2 source_lacks_data" + standby + "2", 97},
      {"pair drill", 1, in_order({follow, drill}),
       one + drilled + " Replicating=False/Drill PairHealthy=False/Drill role=primary source=primary timelines=2", 11},
      {"pair drill ended", 3, in_order({follow, drill, request_reseed}),
       healthy(3) + drilled + reseeded + " retained=3" + standby + "1", 197, "Retain", registry, "Auto", false, 3},
      {"pair drill ended and reapplied", 1, in_order({follow, drill, request_reseed, repeat_reseed}),
       one + drilled + " operation=Failed/WrongCluster" + standby + "1", 7},
      {"pair standby of a restored source", 1, in_order({follow, restore_source, request_reseed}),
       healthy(1, 1) + reseeded + standby + "1", 61},
      {"pair primary reseeded by mistake", 1, in_order({lead_pair, request_reseed}),
       one + " operation=Failed/SourceNotPrimary" + led, 7},
  };
}

}  // namespace fairlead::apisim
