// A simulated Kubernetes with members of ours and one operator, for the tests of the whole operator.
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
#include "operator/sim/snapshot_jobs.h"

namespace fairlead::apisim {

inline const ObjectKey kKey{"ns", "demo"};

// The operator process: everything in it is lost in a crash.
struct Process {
  // Every process draws other names.
  Process(Server& server, kube::Api& api, member::Client& members, const std::string& name);

  kube::EventRecorder events;
  ops::Reconciler reconciler;
};

struct TestWorld {
  explicit TestWorld(Json spec, ServerOptions options = {});

  void user(kube::Verb verb, const kube::Gvr& gvr, Json body, ObjectKey key = kKey,
            kube::Propagation propagation = kube::Propagation::kServerDefault);
  void scale(int replicas) { user(kube::Verb::kMergePatch, ops::gvr::kClusters, {{"spec", {{"replicas", replicas}}}}); }

  void restart(std::vector<Fault> script = {});
  // Rounds until the world comes to rest: nothing is done, nothing changes. False: it does not.
  bool drive();
  void drive_rounds(int count);
  ops::Outcome round();  // one round of the operator, then some time for everybody else
  ops::Outcome reconcile(const ObjectKey& key);

  std::string member(size_t i) const;  // name of the journal's i-th member
  Json condition(const std::string& type) const;
  std::string said(const std::string& type) const;  // "True/AllMembersHealthy"
  bool has_event(const std::string& reason) const;
  size_t count(const kube::Gvr& gvr) const { return server.all(gvr, "ns").size(); }
  int ready_pods() const;
  // Of what the operator did in this round, and of what it remembers: worlds that were equal before the round and whose
  // footprints are equal have the same future. None if that cannot be told.
  std::optional<uint64_t> footprint() const;
  // What there is, without names and UIDs: they are drawn.
  std::string end_state() const;

  Server server;
  Kubelet kubelet{server};
  RaftMembers members{server};
  SnapshotJobs jobs{server, members};
  RecordedMembers asked{members};
  std::unique_ptr<Client> client;
  std::unique_ptr<Process> process;
  int processes = 0;
  std::function<void()> operator_done;  // called in each round, before time passes for everybody else
  uint64_t round_began = 0;             // the API server's resourceVersion
  uint64_t busy_reads = 0;  // reads until the world came to rest; later ones only read the same again
};

}  // namespace fairlead::apisim
