// Simulates the servers of a cluster behind member::Client, using the real Raft core and membership code. It is
// single-threaded and deterministic. A member starts when its pod is Running in the simulated API server, with the
// pod's arguments and environment, on the claim "data-<pod>".
//
// tick() advances time by a few heartbeats and sends one client write to each cluster. Bootstrap, elections and learner
// catch-up each take a few ticks.
//
// A container that exits is restarted with Kubernetes' backoff, and the pod's status gets the restartCount, waiting
// reason and termination message. To make pod readiness follow the servers, call:
//   kubelet.set_ready_policy([&](const Json& pod) { return members.is_ready(pod); });
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "operator/apiserver/client.h"
#include "operator/apiserver/server.h"
#include "operator/member/member.h"

namespace fairlead::state {
struct MemberChange;
}

namespace fairlead::apisim {

struct MemberData;
struct MemberSettings;
struct Schemes;
class MemberProcess;

class RaftMembers : public member::Client {
 public:
  explicit RaftMembers(Server& server);
  ~RaftMembers() override;
  RaftMembers(const RaftMembers&) = delete;
  RaftMembers& operator=(const RaftMembers&) = delete;

  void tick();  // called by the test between reconciliations

  // Probes the members of the cluster with the UID `scope`; a Round holds the results. Targets are identified by pod
  // UID. Those without an endpoint are skipped.
  member::Round ask(const std::string& scope, const std::vector<member::Target>& targets, int64_t now_ms) override;
  void forget(const std::string& scope) override { silences_.forget(scope); }
  Result<member::Changed> change(const member::Target& voter, const member::Change& change) override;
  Result<member::AuthState> auth_state(const member::Target& voter, const std::string& password) override;
  Status set_auth(const member::Target& voter, const std::string& password) override;
  // These get and set the cluster size in an etcd discovery service (registry): the one that the operator deploys, or
  // http://registry:2379, which is always available.
  Result<int> registry_size(const std::vector<std::string>& endpoints, const std::string& token) override;
  Status prepare_registry(const std::vector<std::string>& endpoints, const std::string& token, int size) override;
  Result<int> discovery_url_size(const std::string& url, const std::vector<std::string>& names) override;

  // ---- for backup and restore Jobs ----
  struct Contents {       // the data in a snapshot or volume
    uint64_t writes = 0;  // number of client writes
    int64_t revision = 0;
    std::string root_password;
    std::string origin;  // source of the restore, if any
  };
  std::optional<Contents> take_snapshot(const ObjectKey& pod, bool use_tls) const;
  std::optional<Contents> read_volume(const std::string& claim_uid) const;
  // Restores `contents` to a volume. `arguments` are flags that describe the only member of a new cluster. If `bumped`
  // (--bump-revision), the new cluster must exceed all earlier revisions, or revision_decreased() becomes true.
  Status fill_volume(const std::string& claim_uid, const Json& arguments, const Contents& contents, bool bumped);
  bool revision_decreased() const { return revision_decreased_; }

  // ---- set by the simulated replicator and archiver ----
  plan::ReplicationState replication{plan::Role::kPrimary};
  std::function<plan::SourceState()> source_state = [] { return plan::SourceState(); };
  std::function<Status(const member::Demotion&)> demote_cluster;
  plan::SourceState ask_source(const member::Source& /*source*/) override { return source_state(); }
  Status demote(const member::Target& /*voter*/, const member::Demotion& demotion) override {
    return demote_cluster(demotion);
  }
  std::map<std::string, std::string> archiver_statuses;  // by pod UID
  std::string archiver_status(const member::Target& pod) override { return archiver_statuses[pod.key]; }

  // ---- fault injection ----
  struct MemberFaults {
    bool unreachable = false;  // The operator cannot reach the member, but peers and clients can.
    bool isolated = false;     // The member is partitioned from its peers.
    bool paused = false;       // The process is frozen.
    bool damaged = false;      // The data is unreadable at the next start.
  };
  // Applies to any pod with this name until the next call. Pass {} to clear it.
  void set_faults(const ObjectKey& pod, MemberFaults faults);
  // Kills the container and restarts it in the next tick, like Kubelet::crash_container().
  Status restart_container(const ObjectKey& pod);
  // Erases the volume but keeps the claim. A running process is affected only after a restart.
  void empty_volume(const std::string& claim_uid);
  // Injects faults into change() and prepare_registry(), whose calls are numbered from 1. kConflict simulates a
  // concurrent membership change. A simulated operator crash calls `crash` to close the operator's other connections.
  void set_change_faults(std::vector<Fault> script, std::function<void()> crash = {});
  // Alternatively, a callback chooses the fault for each call.
  using ChooseFault = std::function<std::optional<Fault>(uint64_t index)>;
  void choose_change_faults(ChooseFault choose, std::function<void()> crash);

  // ---- for assertions ----
  uint64_t changes() const { return changes_; }                         // calls of change() since the faults were set
  uint64_t faults_hit() const { return faults_hit_; }                   // calls that had a fault injected
  int restarts_without_data() const { return restarts_without_data_; }  // members started after losing their data
  void pause_clients(bool paused) { clients_paused_ = paused; }
  uint64_t committed_writes() const;     // acknowledged to the clients of all clusters
  uint64_t lost_writes() const;          // acknowledged writes missing on a voter; must be 0
  bool auth_enabled() const;             // true if any running cluster has authentication enabled
  bool is_ready(const Json& pod) const;  // like /readyz: a voter in a cluster with a quorum
  bool is_leader(const ObjectKey& pod) const;

 private:
  struct Container;
  struct Registry {  // state of one discovery token
    int size = 0;
    std::vector<std::pair<std::string, std::string>> members;  // name and URL, in order of registration
  };
  struct Clients {  // client state of one cluster
    uint64_t acknowledged = 0;
    uint64_t lost = 0;
    std::string root_password;  // empty if authentication is disabled
    int64_t revision_base = 0;  // the revision before the first write; each write adds one
    bool bumped = false;        // The cluster was restored with --bump-revision.
    std::string origin;         // source of the restore, if any
  };

  // raft_members.cc: the containers of the pods, and time
  void sync_pods();
  void sync_pod(const Json& pod);
  void start(Container& container, const Json& pod);
  Result<std::shared_ptr<MemberData>> open_volume(const Container& container);
  Result<MemberData> first_start(const Container& container);  // Initializes an empty volume.
  Result<MemberData> restore(const Container& container);      // Copies a surviving member's data.
  void fail(Container& container, const std::string& message);
  void stop_process(Container& container);
  void update_pod_statuses();
  std::vector<Container*> running() const;
  void connect_peers();
  void deliver_messages();
  void advance_time();
  void send_client_writes();
  void acknowledge(Clients& clients);  // Counts one committed client write.
  void count_lost_writes();
  bool is_authorized(const MemberProcess& receiver, const member::Credentials* credentials);

  // raft_members_discovery.cc: returns kUnavailable until all initial members are discovered
  Result<MemberSettings> discover(const Container& container);
  Result<MemberSettings> discover_by_srv(const Container& container) const;
  Result<MemberSettings> discover_by_token(const Container& container);
  bool is_discovery_available(const std::vector<std::string>& endpoints) const;

  // raft_members_client.cc: requests from the operator
  Result<member::Changed> run_with_faults(const std::function<Result<member::Changed>()>& execute);
  MemberProcess* find_process(const member::Target& target, Status* error);
  void probe_cluster(const std::string& name, MemberProcess& process, member::Round* round);
  Result<member::Changed> execute(const member::Target& voter, const member::Change& change);
  Result<member::Changed> move_leader(MemberProcess& receiver, MemberId to);
  Result<MemberId> change_members(MemberProcess& receiver, state::MemberChange change);
  void continue_replacement(MemberProcess& leader);  // Advances the replacement of a voter by a learner.
  bool wait_until(const std::function<bool()>& done);

  Server& server_;  // the simulated API server
  class Tls;
  std::unique_ptr<Tls> tls_;
  member::SilenceLog silences_;                                 // how long each member has been unresponsive
  std::map<ObjectKey, std::unique_ptr<Container>> containers_;  // by pod
  std::map<std::string, std::shared_ptr<MemberData>> volumes_;  // by the claim's UID
  std::map<std::string, Registry> registries_;                  // by token
  std::set<MemberId> had_data_;                                 // members that ever had a data directory
  std::map<ObjectKey, MemberFaults> faults_;
  std::map<std::string, Clients> clients_;  // by the token that a cluster was formed with
  uint64_t seen_version_ = 0;               // last observed resourceVersion
  uint64_t last_store_id_ = 0;              // source of unique IDs for data directories
  int restarts_without_data_ = 0;
  int64_t revision_max_ = 0;  // highest revision acknowledged by any cluster
  bool revision_decreased_ = false;
  bool clients_paused_ = false;

  ChooseFault choose_fault_;
  std::function<void()> crash_;
  uint64_t changes_ = 0, faults_hit_ = 0;
};

}  // namespace fairlead::apisim
