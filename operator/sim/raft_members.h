// The servers of a simulated cluster: member::Client over our real Raft core and our real membership code, in one
// thread. The members are the pods that the API server has: a container starts when its pod is Running, on the volume
// of the claim "data-<pod>", with the arguments and variables of the pod, as our server reads them. Equal calls give
// equal results.
//
// tick() lets time pass for the members: a few heartbeats, one write of a client to each cluster. A cluster forms
// within a few ticks, finds a new leader within a few, and a learner is in sync some ticks after it has started.
//
// A container that refuses to start, or ends, is restarted with Kubernetes' back-off: restartCount, waiting reason and
// the last words are in the pod's status. Readiness is the kubelet's; for that of our server, and for the pod of a
// container that does not run to stay unready:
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
struct Speaks;
class MemberProcess;

class RaftMembers : public member::Client {
 public:
  explicit RaftMembers(Server& server);
  ~RaftMembers() override;
  RaftMembers(const RaftMembers&) = delete;
  RaftMembers& operator=(const RaftMembers&) = delete;

  void tick();  // called by the test between the operator's rounds

  // A target is found by its key, the pod's UID; one without an endpoint is not asked.
  member::Round ask(const std::string& scope, const std::vector<member::Target>& targets, int64_t now_ms) override;
  void forget(const std::string& scope) override { silences_.forget(scope); }
  Result<member::Changed> change(const member::Target& voter, const member::Change& change) override;
  Result<member::AuthState> auth_state(const member::Target& voter, const std::string& password) override;
  Status set_auth(const member::Target& voter, const std::string& password) override;
  // Of the FairleadCluster that serves as one, or at http://registry:2379, which always answers.
  Result<int> registry_size(const std::vector<std::string>& endpoints, const std::string& token) override;
  Status prepare_registry(const std::vector<std::string>& endpoints, const std::string& token, int size) override;
  Result<int> discovery_url_size(const std::string& url, const std::vector<std::string>& names) override;

  // ---- for the Jobs that save and restore (raft_members_snapshots.cc) ----
  struct Contents {
    uint64_t writes = 0;
    int64_t revision = 0;
    std::string root_password;
    std::string origin;  // what it was restored from; empty: nothing
  };
  std::optional<Contents> take_snapshot(const ObjectKey& pod, bool by_tls) const;
  std::optional<Contents> read_volume(const std::string& claim_uid) const;
  // `arguments` name the only member of a new cluster. `bumped`: its revisions are to be above all before.
  Status fill_volume(const std::string& claim_uid, const Json& arguments, const Contents& contents, bool bumped);
  bool revision_fell() const { return revision_fell_; }

  // ---- what goes wrong ----
  struct Trouble {
    bool unreachable = false;  // for the operator; it serves its peers and clients
    bool isolated = false;     // from its peers
    bool paused = false;       // it does nothing at all, and goes on later
    bool damaged = false;      // it cannot read its data at its next start
  };
  // Holds for whatever runs under this pod name, until it is replaced; {}: none.
  void set_trouble(const ObjectKey& pod, Trouble trouble);
  // The container ends without notice and is started again in the next tick, as Kubelet::crash_container() does it.
  Status restart_container(const ObjectKey& pod);
  // The claim stays, what is on the volume is gone. A process that runs on it only finds out when it is restarted.
  void empty_volume(const std::string& claim_uid);
  // Faults of change() and prepare_registry(), whose calls are counted from 1; the kinds of writes only. kConflict: refused as if somebody had
  // changed the members first. `crash` is called by the crash faults: it stops the operator's other connections.
  void set_change_faults(std::vector<Fault> script, std::function<void()> crash = {});
  // The same, asked before each change with its number.
  using ChooseFault = std::function<std::optional<Fault>(uint64_t index)>;
  void choose_change_faults(ChooseFault choose, std::function<void()> crash);

  // ---- for judges and tests ----
  uint64_t changes() const { return changes_; }        // calls of change() since the faults were set
  uint64_t faults_hit() const { return faults_hit_; }  // of those
  int amnesiacs() const { return amnesiacs_; }         // members started without the data that they once had
  uint64_t committed_writes() const;                   // acknowledged to the clients of all clusters
  uint64_t lost_writes() const;                        // of those, missing in what a voter serves; must stay 0
  bool asks_for_passwords() const;                     // some cluster that runs
  bool is_ready(const Json& pod) const;                // as /readyz says: a voter, and the cluster has a quorum
  bool is_leader(const ObjectKey& pod) const;

 private:
  struct Container;
  struct Registry {  // of one token
    int size = 0;
    std::vector<std::pair<std::string, std::string>> members;  // name and URL, as they came
  };
  struct Clients {  // of one cluster
    uint64_t acknowledged = 0;
    uint64_t lost = 0;
    std::string root_password;  // empty: no authentication
    int64_t revision_base = 0;  // each write adds one
    bool bumped = false;
    std::string origin;
  };

  // raft_members.cc: the containers of the pods, and time
  void follow_pods();
  void follow_pod(const Json& pod);
  void start(Container& container, const Json& pod);
  Result<std::shared_ptr<MemberData>> open_volume(const Container& container);
  Result<MemberData> first_start(const Container& container);
  Result<MemberData> restore(const Container& container);
  void fail(Container& container, const std::string& why);
  void end_process(Container& container);
  void report_changes();
  std::vector<Container*> running() const;
  void connect();
  void exchange();
  void pass_time();
  void write();
  void acknowledge(Clients& clients);
  void count_lost_writes();
  bool knows_caller(const MemberProcess& asked, const member::Credentials* credentials);

  // raft_members_discovery.cc: how initial members find each other. kUnavailable: not all are there yet
  Result<MemberSettings> meet(const Container& container);
  Result<MemberSettings> meet_by_names(const Container& container) const;
  Result<MemberSettings> meet_by_token(const Container& container);
  bool registry_serves(const std::vector<std::string>& endpoints) const;

  // raft_members_client.cc: what the operator asks
  Result<member::Changed> disturbed(const std::function<Result<member::Changed>()>& execute);
  MemberProcess* find_process(const member::Target& target, Status* why_not);
  void ask_cluster(const std::string& name, MemberProcess& process, member::Round* round);
  Result<member::Changed> execute(const member::Target& voter, const member::Change& change);
  Result<member::Changed> move_leader(MemberProcess& asked, MemberId to);
  Result<MemberId> change_members(MemberProcess& asked, state::MemberChange change);
  void continue_replacement(MemberProcess& leader);
  bool wait_until(const std::function<bool()>& done);

  Server& server_;
  class Tls;
  std::unique_ptr<Tls> tls_;
  member::SilenceLog silences_;
  std::map<ObjectKey, std::unique_ptr<Container>> containers_;  // by pod
  std::map<std::string, std::shared_ptr<MemberData>> volumes_;  // by the claim's UID
  std::map<std::string, Registry> registries_;  // by token
  std::set<MemberId> had_data_;
  std::map<ObjectKey, Trouble> troubles_;
  std::map<std::string, Clients> clients_;  // by the token that a cluster was formed with
  uint64_t seen_version_ = 0;               // of the API server's objects
  uint64_t stores_ = 0;
  int amnesiacs_ = 0;
  int64_t revision_max_ = 0;
  bool revision_fell_ = false;

  ChooseFault choose_fault_;
  std::function<void()> crash_;
  uint64_t changes_ = 0, faults_hit_ = 0;
};

}  // namespace fairlead::apisim
