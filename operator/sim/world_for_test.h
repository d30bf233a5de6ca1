// A test fixture with a simulated Kubernetes, simulated members and one real operator.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "operator/apiserver/client.h"
#include "operator/apiserver/server.h"
#include "operator/controller/objects.h"
#include "operator/controller/reconciler.h"
#include "operator/sim/kubelet.h"
#include "operator/sim/raft_members.h"
#include "operator/sim/recorded_members.h"
#include "operator/sim/replication_pods.h"
#include "operator/sim/snapshot_jobs.h"

namespace fairlead::apisim {

inline const ObjectKey kKey{"ns", "demo"};  // the FairleadCluster under test

// The operator process: everything in it is lost in a crash.
struct Process {
  // Each process generates different random member names.
  Process(Server& server, kube::Api& api, member::Client& members, const std::string& name);

  kube::EventRecorder events;
  ops::Reconciler reconciler;
};

struct TestWorld {
  explicit TestWorld(Json spec, ServerOptions options = {});

  // Sends an API request as a user.
  void user(kube::Verb verb, const kube::Gvr& gvr, Json body, ObjectKey key = kKey,
            kube::Propagation propagation = kube::Propagation::kServerDefault);
  void scale(int replicas) { user(kube::Verb::kMergePatch, ops::gvr::kClusters, {{"spec", {{"replicas", replicas}}}}); }

  void restart(std::vector<Fault> script = {});  // Restarts the operator, injecting these faults into its API calls.
  // Reconciles until nothing changes. Returns false if the cluster does not converge.
  bool drive();
  void drive_rounds(int count);  // Calls round() `count` times.
  ops::Outcome round();          // Reconciles once, then advances the simulation.
  ops::Outcome reconcile(const ObjectKey& key);

  std::string member(size_t i) const;  // name of the i-th member that the operator recorded in status.intent
  Json condition(const std::string& type) const;
  std::string status_and_reason(const std::string& type) const;  // for example "True/AllMembersHealthy"
  bool has_event(const std::string& reason) const;
  size_t count(const kube::Gvr& gvr) const { return server.all(gvr, "ns").size(); }
  int ready_pods() const;
  // Hashes the operator's actions in this round and its in-memory state. Returns nullopt if that state is unavailable.
  // If two TestWorlds were equal before the round and have equal fingerprints, they behave identically afterwards.
  std::optional<uint64_t> fingerprint() const;
  // Summarizes all objects, omitting the random names and UIDs.
  std::string end_state() const;

  Server server;  // the simulated API server
  Kubelet kubelet{server};
  RaftMembers members{server};
  SnapshotJobs jobs{server, members};
  ReplicationPods replication{server, members};
  RecordedMembers recorded_members{members};
  std::unique_ptr<Client> client;  // the operator's connection to `server`
  std::unique_ptr<Process> process;
  int processes = 0;  // number of operator starts
  bool clients_write_during_deletion = false;
  std::function<void()> after_reconcile;  // called after each reconciliation, before the simulation advances
  uint64_t round_start_version = 0;       // the API server's resourceVersion when the round began
  uint64_t reads_to_converge = 0;         // number of API reads by the operator until convergence
};

}  // namespace fairlead::apisim
