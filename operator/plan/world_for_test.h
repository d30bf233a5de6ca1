// A small model of a cluster for the property test: API objects, pods that start on volumes, and a member list. It
// tracks which volumes hold data independently of the planner.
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
  void live();

  std::set<std::string> seen_actions;
  bool deleted = false;
  int replaced = 0;  // members removed other than by scaling down

 private:
  struct Listed {
    MemberId id;
    std::string name;
    bool learner = false;
    bool started = false;
    bool tls = false;  // The peer URL uses HTTPS.
  };

  void trouble();  // Injects a fault or a user's change.
  void kubelet();  // Advances time, starting and stopping pods and members.
  void operator_step(bool stale, bool lose_write);
  void remember();  // later stale reads see this state
  void settle();
  void check_rest();

  bool chance(int percent) { return std::uniform_int_distribution<int>(0, 99)(random_) < percent; }
  size_t pick(size_t n) { return std::uniform_int_distribution<size_t>(0, n - 1)(random_); }
  std::string fresh(const char* prefix) { return prefix + std::to_string(++counter_); }
  std::string version() { return std::to_string(++counter_); }

  void start(Pod& pod);
  void end(Pod& pod) const;
  void probe();
  const Pod* running_pod(const Listed& l) const;
  bool connected(const Listed& a, const Listed& b) const;
  bool finds_node(const Pod& pod, const Volume& volume);
  bool quorum_runs() const;
  void lose_volume(std::string name);
  bool quorum_lost();

  void execute(const Observed& seen, const Action& action);
  bool same_cluster(const Observed& seen) const;
  void write(const WriteJournal& w, bool same);
  void write(const AddFinalizer& w, bool same);
  void write(const ApplyPeerService& w, bool same);
  void write(const ApplyClientService& w, bool same);
  void write(const ApplyBudget& w, bool same);
  void write(const CreateMember& w, bool same);
  void write(const CreateVolume& w, bool same);
  void write(const GrowVolume& w, bool same);
  void write(const CreatePod& w, bool same);
  void write(const MarkPod& w, bool same);
  void write(const DeletePod& w, bool same);
  void write(const MakeAuthority& w, bool same);
  void write(const RequestCertificate& w, bool same);
  void write(const ApplyCertificates& w, bool same);
  void write(const ApplyClientCertificates& w, bool same);
  void write(const DeleteSecret& w, bool same);
  void write(const CreateRegistry& w, bool same);
  void write(const PrepareRegistry& w, bool same);
  void write(const DeleteRegistry& w, bool same);
  void write(const LabelVolume& w, bool same);
  void write(const AddLearner& w, bool same);
  void write(const PromoteLearner& w, bool same);
  void write(const RemoveMember& w, bool same);
  void write(const UpdateMember& w, bool same);
  void write(const MoveLeader& w, bool same);
  void write(const EnableAuth& w, bool same);
  void write(const DisableAuth& w, bool same);
  void write(const DeleteRequest& w, bool same);
  void write(const JudgedInSim auto&, bool) {}  // judge() has already reported a failure.
  void write(const DeleteMember& w, bool same);
  void write(const DeleteVolume& w, bool same);
  void write(const ReleaseMember& w, bool same);
  void write(const DeleteBudget& w, bool same);
  void write(const DeleteClientService& w, bool same);
  void write(const DeletePeerService& w, bool same);
  void write(const ReleaseCluster& w, bool same);

  std::mt19937_64 random_;
  const uint64_t seed_;
  Observed o_;
  Observed history_;
  Decision last_;
  bool exists_ = true;
  bool calm_ = false;
  bool formed_ = false;  // a quorum ran: there may be data
  int counter_ = 0;
  uint64_t fence_ = 0;
  std::vector<Listed> list_;                  // the member list; empty before the first start
  std::map<std::string, std::string> holds_;  // UID of a volume -> the member whose data it has
  std::set<std::string> has_written_;         // members that ever had data
  std::set<std::string> destroyed_;           // volumes that are gone with their data
  std::string leader_;
  std::map<std::string, Transport> peer_transport_;  // peer protocol by pod UID
  std::map<std::string, std::string> may_run_in_;  // required zone by pod UID; empty for any zone
  bool volumes_grow_ = true;                       // The storage class supports expansion.
  std::map<std::string, std::string> zone_;        // zone by volume UID
  std::map<std::string, int> registered_;          // cluster size by discovery token
  std::string foreign_member_;                     // a member that reports another cluster's ID
};

}  // namespace fairlead::plan
