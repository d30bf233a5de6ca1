// World is a small model of a cluster for the property test of the planner, which chooses the operator's next action.
// It has API objects, pods, volumes and a member list, and tracks by itself which volumes hold data.
#pragma once

#include <map>
#include <random>
#include <set>
#include <string>

#include "operator/plan/decision.h"
#include "operator/plan/judge.h"
#include "operator/plan/observed.h"

namespace fairlead::plan {

class World {
 public:
  World(uint64_t seed, int replicas);

  // Runs with random faults and then without them, after which the cluster must converge.
  void run();

  std::set<std::string> seen_actions;  // names of the actions that the planner chose
  bool deleted = false;                // The simulated user deleted the cluster.
  int replaced = 0;                    // members removed other than by scaling down

 private:
  struct MemberEntry {
    MemberId id;
    std::string name;
    bool learner = false;
    bool started = false;
    bool tls = false;  // The peer URL uses HTTPS.
  };

  void inject_event();                              // Injects a fault or a user's change.
  void kubelet_step();                              // Advances time, starting and stopping pods and members.
  void operator_step(bool stale, bool lose_write);  // Plans and executes one action, optionally from stale reads.
  void save_stale_state();                          // Saves the current state for later stale reads.
  void settle();                                    // Stops injecting faults and runs until the cluster converges.
  void check_converged();

  bool chance(int percent) { return std::uniform_int_distribution<int>(0, 99)(random_) < percent; }
  size_t random_index(size_t n) { return std::uniform_int_distribution<size_t>(0, n - 1)(random_); }
  std::string unique_id(const char* prefix) { return prefix + std::to_string(++counter_); }
  std::string next_resource_version() { return std::to_string(++counter_); }

  void start(Pod& pod);
  void terminate(Pod& pod) const;
  void probe();  // Fills in the members' responses to the operator's health checks.
  const Pod* running_pod(const MemberEntry& l) const;
  bool connected(const MemberEntry& a, const MemberEntry& b) const;
  bool try_schedule(const Pod& pod, const Volume& volume);  // False if the volume is not in the pod's required zone.
  bool has_running_quorum() const;
  void lose_volume(std::string name);
  bool quorum_lost();  // True if too many voters have lost their data to elect a leader.

  // Each write() applies one action to the model. `cluster_unchanged` is the result of is_cluster_unchanged(): the
  // FairleadCluster is still as the planner saw it.
  void execute(const Observed& seen, const Action& action);
  bool is_cluster_unchanged(const Observed& seen) const;
  void write(const WriteJournal& w, bool cluster_unchanged);  // records planned changes in status.intent
  void write(const AddFinalizer& w, bool cluster_unchanged);
  void write(const ApplyPeerService& w, bool cluster_unchanged);
  void write(const ApplyClientService& w, bool cluster_unchanged);
  void write(const ApplyBudget& w, bool cluster_unchanged);  // Budget: the PodDisruptionBudget
  void write(const CreateMember& w, bool cluster_unchanged);
  void write(const CreateVolume& w, bool cluster_unchanged);
  void write(const GrowVolume& w, bool cluster_unchanged);
  void write(const CreatePod& w, bool cluster_unchanged);
  void write(const MarkPod& w, bool cluster_unchanged);  // updates labels and annotations
  void write(const DeletePod& w, bool cluster_unchanged);
  void write(const CreateCA& w, bool cluster_unchanged);
  void write(const RequestCertificate& w, bool cluster_unchanged);
  void write(const ApplyCertificates& w, bool cluster_unchanged);
  void write(const ApplyClientCertificates& w, bool cluster_unchanged);
  void write(const DeleteSecret& w, bool cluster_unchanged);
  void write(const CreateRegistry& w, bool cluster_unchanged);  // Registry: the discovery service
  void write(const PrepareRegistry& w, bool cluster_unchanged);
  void write(const DeleteRegistry& w, bool cluster_unchanged);
  void write(const LabelVolume& w, bool cluster_unchanged);
  void write(const AddLearner& w, bool cluster_unchanged);
  void write(const PromoteLearner& w, bool cluster_unchanged);
  void write(const RemoveMember& w, bool cluster_unchanged);
  void write(const UpdateMember& w, bool cluster_unchanged);
  void write(const MoveLeader& w, bool cluster_unchanged);
  void write(const EnableAuth& w, bool cluster_unchanged);
  void write(const DisableAuth& w, bool cluster_unchanged);
  void write(const DeleteRequest& w, bool cluster_unchanged);  // deletes a FairleadOperation
  void write(const CheckedInSim auto&, bool) {}                // Never reached: only operator/sim models these actions.
  void write(const DeleteMember& w, bool cluster_unchanged);
  void write(const DeleteVolume& w, bool cluster_unchanged);
  void write(const ReleaseMember& w, bool cluster_unchanged);  // Release: removes the finalizer
  void write(const DeleteBudget& w, bool cluster_unchanged);
  void write(const DeleteClientService& w, bool cluster_unchanged);
  void write(const DeletePeerService& w, bool cluster_unchanged);
  void write(const ReleaseCluster& w, bool cluster_unchanged);

  std::mt19937_64 random_;
  const uint64_t seed_;
  Observed o_;  // the current state
  Observed stale_state_;
  Decision last_decision_;
  bool cluster_exists_ = true;
  bool faults_disabled_ = false;
  bool formed_ = false;                            // A quorum has been running, so the cluster may have data.
  int counter_ = 0;                                // source of unique IDs and resourceVersions
  uint64_t last_operation_ = 0;                    // sequence number of the last applied membership change
  std::vector<MemberEntry> list_;                  // the member list; empty before the first start
  std::map<std::string, std::string> data_owner_;  // name of the member whose data a volume has, by volume UID
  std::set<std::string> has_written_;              // members that ever had data
  std::set<std::string> destroyed_;                // volumes that are gone with their data
  std::string leader_;
  std::map<std::string, Transport> peer_transport_;   // peer protocol by pod UID
  std::map<std::string, std::string> required_zone_;  // required zone by pod UID; empty for any zone
  bool volumes_grow_ = true;                          // The storage class supports expansion.
  std::map<std::string, std::string> zone_;           // zone by volume UID
  std::map<std::string, int> registered_;             // cluster size by discovery token
  std::string foreign_member_;                        // a member that reports another cluster's ID
};

}  // namespace fairlead::plan
