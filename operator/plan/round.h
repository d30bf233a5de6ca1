// A Round holds the input and output of one call to the planner. The steps below run in order until one chooses an
// action. A step that cannot proceed records a Block with the reason, and later steps still run, so that one lost
// volume does not delay the repair of another member. README.md explains the journal and the numbered rules.
#pragma once

#include <string>
#include <vector>

#include "operator/plan/view.h"

namespace fairlead::plan {

class Round {
 public:
  explicit Round(const Observed& observed)
      : o(observed), cluster(observed.cluster), journal(observed.cluster.journal) {}

  const Observed& o;
  const Cluster& cluster;
  const Journal& journal;

  bool acted() const { return decision_.action.has_value(); }
  // Sets the round's only action. If the API server recently rejected it, a Block is recorded instead.
  void act(Change change, std::string reason, std::string text, std::vector<int> rules);
  void write(Journal next, std::string reason, std::string text, std::vector<int> rules);
  void block(std::string member, std::string reason, std::string text, std::vector<int> rules, bool stalled);
  void wake_at(TimeMs time);
  void report_restore(RestoreReport report) { restores_.push_back(std::move(report)); }

  Decision finish();

 private:
  std::string summary() const;

  Decision decision_;
  std::vector<Block> blocks_;
  std::vector<RestoreReport> restores_;
};

template <typename Object>
ObjectRef ref(const Object& object) {
  return {object.name, object.uid, object.resource_version};
}
// For Services and PodDisruptionBudgets, whose observed state has no name.
template <typename Object>
ObjectRef ref(const std::string& name, const std::optional<Object>& object) {
  return object ? ObjectRef{name, object->uid, object->resource_version} : ObjectRef{name, "", ""};
}

// ---- the steps ----

// Returns up to `count` random member names that the cluster has not used. The next round gets new candidates.
std::vector<std::string> free_names(const Round& r, int count);

// bootstrap.cc
void begin_journal(Round& r);
void correct_target(Round& r);  // Copies spec changes into the journal (rule 20).
void record_started(Round& r);  // Marks members that responded or were ready as started.
void record_cluster(Round& r);  // Records the cluster ID when a quorum confirms the member list.

// Names the initial members of an empty cluster.
void begin_empty(Round& r, Journal journal, const std::string& text);

// adoption.cc: members of an earlier FairleadCluster of this name
bool handle_predecessor(Round& r);  // Returns true, and records an action or a Block, if any exist.
Journal adopted_journal(const Round& r, const std::string& founder, std::vector<JournalMember> members);
void adopt_orphans(Round& r);
void confirm_adoption(Round& r);

// earlier_data.cc
bool resume_on_volumes(Round& r);  // true if volumes of an earlier cluster exist

// volumes.cc: labels of claims, and the reclaim policy of their PersistentVolumes
void keep_volume_labels(Round& r);
bool unprotect(Round& r, const Volume& volume);  // true if it has acted

// rollout.cc: which spec each member's pod is made from
void change_pod_spec(Journal& journal, const Target& spec);
void record_served(Round& r);
// Returns true if the member's pod may be replaced now. Otherwise records an action or a Block.
bool begin_member_update(Round& r, const JournalMember& m);
void correct_pod(Round& r, const JournalMember& m, const Pod& pod);  // Replaces a failing, outdated pod.

// spread.cc
void spread(Round& r);
bool move_has_failed(const Observed& o, const JournalMember& successor);

// takeover.cc: taking over an existing external cluster
void begin_takeover(Round& r);
// Returns true, and records an action or a Block, while managed members must still leave the external cluster.
bool leave_running_cluster(Round& r);

// upkeep.cc: FairleadMembers, volumes and pods of the journal's members
void keep_members(Round& r);
void mark_pods(Round& r);

// services.cc
void apply_peer_service(Round& r);
void apply_client_service(Round& r);
void apply_budget(Round& r);

// certificates.cc: the CA, certificates and trust bundles
void keep_certificates(Round& r);

// transport.cc: switching between HTTP and HTTPS
void change_transport(Round& r);

void keep_auth(Round& r);  // auth.cc

// storage.cc: changes of volume size and storage class
void size_volumes(Round& r);
void follow_storage_class(Round& r);

// placement.cc: members that are unschedulable after a change of spec.scheduling
void keep_placement(Round& r);
void remember_placement(Journal& journal, const std::string& scheduling);

// discovery.cc
void prepare_registry(Round& r);
// Deletes the embedded discovery cluster. Returns true while it exists.
bool end_registry(Round& r, const char* why);

// operation.cc: the membership change in progress
void continue_operation(Round& r);
// Returns true if the live member list is unavailable or differs from the journal, which blocks membership changes.
bool members_unexpected(Round& r);
// Returns a healthy voter to send requests to, preferably the leader, or an empty string.
std::string any_voter(const Round& r, const std::string& except = "");
void begin_operation(Round& r, OperationKind kind, const std::string& member, const std::string& reason,
                     const std::string& text, std::vector<int> rules);

// repair.cc: returns the next member to remove if it is waiting for its replacement, or an empty string
std::string next_to_replace(const Round& r);

void repair(Round& r);  // repair.cc
void scale(Round& r);   // scale.cc
void roll(Round& r);    // roll.cc

// recovery.cc: recovery from permanent quorum loss, on request
void recover_quorum(Round& r);
void end_recovery(Round& r);
// Replaces all members in the journal with `first`. Their volumes are retained.
void begin_new_cluster(Journal& journal, const JournalMember& first, std::string token);
void add_former(Journal& journal, FormerMember member);

// restore.cc
void restore(Round& r);
void end_restore(Round& r);
void record_revision(Round& r);
void delete_restore_jobs(Round& r);  // Deletes the Jobs that are no longer needed.
// Sets the status of all unfinished restores.
void set_restore_status(Round& r, const TaskState& state, const RestoreRequest* except = nullptr);

// automatic_restore.cc
bool keep_automatic_restore(Round& r);  // Returns false if restores must not proceed in this round.
void await_first_restore(Round& r);     // the only step of a cluster without members

// requests.cc
void move_leader(Round& r);
void delete_old_requests(Round& r);

// finalize.cc
void finalize_cluster(Round& r);
void clean_up_former_members(Round& r);

}  // namespace fairlead::plan
