#include "operator/sim/world_for_test.h"

#include <gtest/gtest.h>

#include <algorithm>

#include "operator/apiserver/job_controller.h"
#include "operator/controller/agents.h"
#include "operator/controller/log.h"

namespace fairlead::apisim {
namespace {

constexpr int kRoundsMax = 900;
constexpr int64_t kRoundMs = 5000;
// This exceeds a pod's grace period, so no further change follows after this much inactivity.
constexpr int64_t kGraceMs = 35'000;

std::string end_of(const Json& task) {
  for (const Json& c : kube::at(task, {"status", "conditions"})) {
    if (kube::string_at(c, {"status"}) == "True" && kube::string_at(c, {"type"}) != "Reconciling")
      return kube::string_at(c, {"type"}) + "/" + kube::string_at(c, {"reason"});
  }
  return "none";
}

}  // namespace

Process::Process(Server& server, kube::Api& api, member::Client& members, const std::string& name)
    : events(api, "fairlead-operator", name),
      reconciler(api, members, events,
                 {[&server] { return server.time_ms(); },
                  [name, n = 0]() mutable { return name + "n" + std::to_string(n++); },
                  {}}) {}

TestWorld::TestWorld(Json spec, ServerOptions options) : server(std::move(options)) {
  ops::set_log_level(ops::LogLevel::kError);
  server.create_namespace("ns");
  for (const char* kind : {"clusters", "members", "operations", "backups", "backupschedules", "restores"}) {
    const Status loaded = server.load_crds(std::string("manifests/crds/fairlead") + kind + ".yaml");
    EXPECT_TRUE(loaded.is_ok()) << loaded.to_string();
  }
  kubelet.set_ready_policy([this](const Json& pod) { return members.is_ready(pod); });
  user(kube::Verb::kCreate, ops::gvr::kClusters,
       {{"apiVersion", "fairlead.io/v1alpha1"},
        {"kind", "FairleadCluster"},
        {"metadata", {{"name", "demo"}, {"namespace", "ns"}}},
        {"spec", std::move(spec)}});
}

void TestWorld::user(kube::Verb verb, const kube::Gvr& gvr, Json body, ObjectKey key, kube::Propagation propagation) {
  kube::Request r;
  r.verb = verb;
  r.gvr = gvr;
  r.key = std::move(key);
  r.body = std::move(body);
  r.propagation = propagation;
  const auto result = server.call(r, "user");
  EXPECT_TRUE(result.is_ok()) << result.status().to_string();
}

void TestWorld::restart(std::vector<Fault> script) {
  const std::string name = "p" + std::to_string(++processes);
  client = std::make_unique<Client>(server, "operator-" + name, std::move(script));
  process = std::make_unique<Process>(server, *client, recorded_members, name);
}

ops::Outcome TestWorld::reconcile(const ObjectKey& key) {
  process->reconciler.touch(key);  // as its informers would
  return process->reconciler.reconcile(key);
}

ops::Outcome TestWorld::round() {
  if (process == nullptr) restart();
  recorded_members.clear();
  round_start_version = server.resource_version();
  ops::Outcome outcome = reconcile(kKey);
  // Also reconcile the embedded discovery cluster.
  for (const ObjectPtr& other : server.all(ops::gvr::kClusters, kKey.ns)) {
    if (kube::key_of(*other) == kKey || client->crashed()) continue;
    outcome.acted |= reconcile(kube::key_of(*other)).acted;
  }
  if (count(ops::gvr::kBackups) + count(ops::gvr::kSchedules) != 0 && !client->crashed()) {
    const ops::Outcome backups = process->reconciler.backups().reconcile(kKey);
    outcome.acted |= backups.acted;
    if (outcome.status.is_ok()) outcome.status = backups.status;
  }
  if (client->crashed()) restart();
  if (after_reconcile) after_reconcile();
  run_jobs(server);
  jobs.tick();
  replication.tick();
  kubelet.step();
  server.advance_ms(kRoundMs);
  const ObjectPtr cluster = server.find(ops::gvr::kClusters, kKey);
  members.pause_clients(cluster != nullptr && kube::is_terminating(*cluster) && !clients_write_during_deletion);
  members.tick();
  return outcome;
}

void TestWorld::drive_rounds(int count) {
  for (int i = 0; i < count; ++i) round();
}

bool TestWorld::drive() {
  int quiet = 0;
  for (int i = 0; i < kRoundsMax; ++i) {
    const uint64_t before = server.resource_version();
    const ops::Outcome outcome = round();
    const bool still = outcome.status.is_ok() && !outcome.acted && server.resource_version() == before;
    quiet = still ? quiet + 1 : 0;
    if (quiet <= 1) reads_to_converge = client->reads();
    if (quiet * kRoundMs > kGraceMs) return true;
  }
  return false;
}

std::optional<uint64_t> TestWorld::fingerprint() const {
  const std::optional<std::string> remembered = process->reconciler.remembered();
  if (!remembered) return std::nullopt;
  std::string text = std::to_string(server.time_ms()) + " " + std::to_string(processes) + "\n" + *remembered;
  for (const WriteRecord& write : server.log_since(round_start_version)) {
    text += write.to_string() + (write.after ? write.after->dump() : "") + "\n";
  }
  return std::hash<std::string>()(text + recorded_members.record());
}

std::string TestWorld::member(size_t i) const {
  const auto cluster = server.find(ops::gvr::kClusters, kKey);
  return kube::string_at(kube::at(*cluster, {"status", "intent", "members"})[i], {"name"});
}

Json TestWorld::condition(const std::string& type) const {
  const auto cluster = server.find(ops::gvr::kClusters, kKey);
  if (cluster == nullptr) return {};
  for (const Json& c : kube::at(*cluster, {"status", "conditions"})) {
    if (kube::string_at(c, {"type"}) == type) return c;
  }
  return {};
}

std::string TestWorld::status_and_reason(const std::string& type) const {
  const Json c = condition(type);
  return kube::string_at(c, {"status"}) + "/" + kube::string_at(c, {"reason"});
}

bool TestWorld::has_event(const std::string& reason) const {
  for (const auto& e : server.all(kube::gvr::kEvents, "ns")) {
    if (kube::string_at(*e, {"reason"}) == reason) return true;
  }
  return false;
}

int TestWorld::ready_pods() const {
  int ready = 0;
  for (const auto& pod : server.all(kube::gvr::kPods, "ns")) {
    for (const Json& c : kube::at(*pod, {"status", "conditions"})) {
      ready += kube::string_at(c, {"type"}) == "Ready" && kube::string_at(c, {"status"}) == "True" ? 1 : 0;
    }
  }
  return ready;
}

std::string TestWorld::end_state() const {
  const bool gone = server.find(ops::gvr::kClusters, kKey) == nullptr;
  std::string text =
      gone ? "gone" : "Ready=" + status_and_reason("Ready") + " Degraded=" + status_and_reason("Degraded");
  const auto add = [&](const char* what, size_t number) {
    text += std::string(" ") + what + "=" + std::to_string(number);
  };
  std::vector<std::string> agents;
  for (const auto& pod : server.all(kube::gvr::kPods, "ns"))
    if (kube::labels_of(*pod).contains(ops::kLabelAgentOf)) agents.emplace_back(plan::task_name(ops::task_of(*pod)));
  add("pods", count(kube::gvr::kPods) - agents.size());
  add("ready", static_cast<size_t>(ready_pods()));
  add("volumes", count(kube::gvr::kPersistentVolumeClaims));
  add("members", count(ops::gvr::kMembers));
  add("services", count(kube::gvr::kServices));
  add("budgets", count(kube::gvr::kPodDisruptionBudgets));
  if (const auto cluster = server.find(ops::gvr::kClusters, kKey); cluster != nullptr) {
    const std::string image = kube::string_at(*cluster, {"spec", "image"});
    size_t others = 0;
    for (const auto& pod : server.all(kube::gvr::kPods, "ns")) {
      const Json& container = kube::at(*pod, {"spec", "containers"})[0];
      others += !image.empty() && kube::string_at(container, {"image"}) != image ? 1 : 0;
    }
    if (others != 0) add("outdated", others);
    size_t resized = 0, of_other_class = 0, elsewhere = 0;
    const Json& storage = kube::at(*cluster, {"spec", "storage"});
    for (const auto& claim : server.all(kube::gvr::kPersistentVolumeClaims, "ns")) {
      resized += kube::at(*claim, {"status", "capacity", "storage"}) != kube::at(storage, {"size"});
      of_other_class += kube::at(*claim, {"spec", "storageClassName"}) != kube::at(storage, {"storageClassName"});
    }
    const std::initializer_list<std::string_view> zone = {"nodeSelector", "topology.kubernetes.io/zone"};
    for (const auto& pod : server.all(kube::gvr::kPods, "ns")) {
      elsewhere += kube::string_at(kube::at(*pod, {"spec"}), zone) !=
                   kube::string_at(kube::at(*cluster, {"spec", "scheduling"}), zone);
    }
    if (resized != 0) add("resized", resized);
    if (of_other_class != 0) add("of_other_class", of_other_class);
    if (elsewhere != 0) add("elsewhere", elsewhere);
  }
  if (members.auth_enabled()) text += " users";
  for (const auto& [what, kind] : {std::pair{" operation=", ops::gvr::kOperations},
                                   {" backup=", ops::gvr::kBackups},
                                   {" restore=", ops::gvr::kRestores}}) {
    std::vector<std::string> ends;
    for (const auto& object : server.all(kind, "ns")) ends.push_back(end_of(*object));
    if (kind == ops::gvr::kBackups) std::ranges::sort(ends);  // Some of their names have a hash of a UID.
    for (const std::string& end : ends) text += what + end;
  }
  if (!jobs.stored.empty()) add("stored", jobs.stored.size());
  if (count(ops::gvr::kJobs) != 0) add("jobs", count(ops::gvr::kJobs));
  size_t retained = 0;
  for (const auto& volume : server.all(kube::gvr::kPersistentVolumes))
    retained += kube::string_at(*volume, {"spec", "persistentVolumeReclaimPolicy"}) == "Retain" ? 1 : 0;
  if (retained != 0) add("retained", retained);
  if (status_and_reason("EarlierData") == "True/StartedEmpty") text += " earlier_data";
  if (status_and_reason("EarlierData") == "True/SourceLacksData") text += " source_lacks_data";
  if (status_and_reason("FaultTolerant") == "False/SharedNode" && !server.all(kube::gvr::kNodes).empty())
    text += " shared_node";
  for (const std::string& agent : agents) text += " " + agent;
  for (const std::string type : {"Replicating", "Archiving"})
    if (!condition(type).is_null()) text += " " + type + "=" + status_and_reason(type);
  if (!condition("PairHealthy").is_null() && !status_and_reason("PairHealthy").starts_with("True"))
    text += " PairHealthy=" + status_and_reason("PairHealthy");
  return text + replication.summary();
}

}  // namespace fairlead::apisim
