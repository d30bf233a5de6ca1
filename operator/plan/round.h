// A Round is the input and output of one call to the planner, which chooses the operator's next action for a cluster.
// The steps below run in order until one acts. A step that cannot proceed records a Block (its reason), and later steps
// still run, so one lost volume does not delay another member's repair. The journal is status.intent, where the
// operator records each change before making it. `rules` cite the safety rules of rules.h.
#pragma once

#include <string>
#include <vector>

#include "operator/plan/rules.h"
#include "operator/plan/view.h"

namespace fairlead::plan {

class Round {
 public:
  explicit Round(const Observed& observed)
      : o(observed), cluster(observed.cluster), journal(observed.cluster.journal) {}

  const Observed& o;  // the observed state of Kubernetes and the members
  const Cluster& cluster;
  const Journal& journal;

  bool acted() const { return decision_.action.has_value(); }
  // Sets the round's only action. If the API server recently rejected it, a Block is recorded instead.
  void act(Change change, std::string reason, std::string text, std::vector<int> rules);
  void write(Journal next, std::string reason, std::string text, std::vector<int> rules);  // act() for a journal update
  // Records why a step cannot proceed. `stalled` means that manual intervention is needed.
  void block(std::string member, std::string reason, std::string text, std::vector<int> rules, bool stalled);
  void wake_at(TimeMs time);  // Requests another reconciliation at `time`.
  void report_restore(RestoreReport report) { restores_.push_back(std::move(report)); }  // Queues a status update.

  Decision finish();  // Returns the action, if any, and the new status.

 private:
  std::string summary() const;  // Describes the cluster's state if there is neither an action nor a Block.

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
std::vector<std::string> unused_member_names(const Round& r, int count);

// bootstrap.cc
void begin_journal(Round& r);   // Writes the first journal of a new cluster.
void update_target(Round& r);   // Copies spec changes into the journal (rule SpecIsLatched).
void record_started(Round& r);  // Marks members that responded or were ready as started.
void record_cluster(Round& r);  // Records the cluster ID when a quorum confirms the member list.

// Names the initial members of an empty cluster.
void begin_members(Round& r, Journal journal, const std::string& text);
// Does the same for a cluster that has no source to follow, or whose source is an archive.
void begin_empty(Round& r, Journal journal, const std::string& text);

// role.cc: the role of a cluster that has a source
// For a cluster without members. If it returns false, it has recorded a Block or made the cluster a standby.
bool may_start_with_own_data(Round& r);
void begin_following(Journal& journal);
void wait_for_pair(Round& r, const Block& b);                    // Records the Block, and asks the source again soon.
void close_gate_for_own_data(const Observed& o, Journal& next);  // for a restore or a quorum recovery
void check_source(Round& r);                                     // Opens the gate, or demotes the cluster.

// reseed.cc
void reseed(Round& r);
void begin_reseed(Round& r, const Request* request);  // Without a request, the cluster has lost all its data.
void end_reseed(Round& r);

// store_search.cc
void check_store(Round& r);
void add_restore_ids(Journal& journal, const std::vector<std::string>& ids);

// adoption.cc: members of an earlier FairleadCluster of this name
bool handle_predecessor(Round& r);  // If such members exist, records an action or a Block and returns true.
Journal adopted_journal(const Round& r, const std::string& original_uid, std::vector<JournalMember> members);
void adopt_orphans(Round& r);     // Takes ownership of objects left by a deletion with --cascade=orphan.
void confirm_adoption(Round& r);  // Records the cluster ID when a quorum confirms the adopted members.

// candidates.cc
// Returns whether the first restore must check that the store has no later backups of a cluster that began with it.
bool may_repeat_bootstrap(const Cluster& cluster);

// volumes.cc: labels of claims, and the reclaim policy of their PersistentVolumes
void reconcile_volume_labels(Round& r);
bool unprotect(Round& r, const Volume& volume);  // Restores the original reclaim policy. Returns true if it acted.

// rollout.cc: which spec each member's pod is made from
void change_pod_spec(Journal& journal, const Target& spec);  // Records `spec` as the rolling update's goal.
void record_env_secrets(Round& r);      // Starts a rolling update if a Secret of spec.pods.env has changed.
void record_updated_members(Round& r);  // Records which members are ready with the new spec.
// Returns true if the member's pod may be replaced now. Otherwise records an action or a Block.
bool begin_member_update(Round& r, const JournalMember& m);
void replace_failing_pod(Round& r, const JournalMember& m, const Pod& pod);  // Replaces a failing, outdated pod.

// spread.cc: moving members off shared nodes and zones by replacing them
void spread(Round& r);
bool move_has_failed(const Observed& o, const JournalMember& successor);  // The new member found no better node.

// takeover.cc: taking over an existing external cluster
void begin_takeover(Round& r);
// Returns true, and records an action or a Block, while managed members must still leave the external cluster.
bool leave_running_cluster(Round& r);

// upkeep.cc: FairleadMembers, volumes and pods of the journal's members
void reconcile_members(Round& r);
void mark_pods(Round& r);  // Updates pod labels and annotations.

// services.cc
void apply_peer_service(Round& r);
void apply_client_service(Round& r);
void apply_budget(Round& r);  // PodDisruptionBudget

// certificates.cc: the CA, certificates and trust bundles
void reconcile_certificates(Round& r);

// transport.cc: switching between HTTP and HTTPS
void change_transport(Round& r);

void reconcile_auth(Round& r);     // auth.cc
bool auth_is_due(const Round& r);  // auth.cc: spec.auth can be applied, but clients need no login yet

// storage.cc: changes of volume size and storage class
void resize_volumes(Round& r);
void reconcile_storage_class(Round& r);

// placement.cc: members that are unschedulable after a change of spec.scheduling
void reconcile_placement(Round& r);
// Records a new spec.scheduling in the journal. Each member keeps its previous scheduling settings as a fallback.
void remember_placement(Journal& journal, const std::string& scheduling);

// discovery.cc: the discovery service, called the registry here
void prepare_registry(Round& r);  // Creates the service if it is embedded, and sets the cluster size in it.
// Deletes the embedded discovery cluster. Returns true while it exists.
bool delete_registry(Round& r, const char* message);

// operation.cc: the membership change in progress
void continue_operation(Round& r);
// Returns true if the live member list is unavailable or differs from the journal, which blocks membership changes.
bool members_unexpected(Round& r);
// Returns a healthy voter to send requests to, preferably the leader, or an empty string.
std::string any_voter(const Round& r, const std::string& except = "");
void begin_operation(Round& r, OperationKind kind, const std::string& member, const std::string& reason,
                     const std::string& text, std::vector<int> rules);

// repair.cc: returns the member that will be removed next, once its replacement is ready, or "" if there is none
std::string next_to_replace(const Round& r);

void repair(Round& r);  // repair.cc: replaces failed members
void scale(Round& r);   // scale.cc: adds or removes one member to approach spec.replicas
void roll(Round& r);    // roll.cc: replaces the next outdated pod in a rolling update

// recovery.cc: recovery from permanent quorum loss, on request
void recover_quorum(Round& r);
void end_recovery(Round& r);  // Clears the finished recovery from the journal.
// Replaces all members in the journal with `first`. Their volumes are retained.
void begin_new_cluster(Journal& journal, const JournalMember& first, std::string token);
void add_former_member(Journal& journal, FormerMember member);  // Records a removed member for cleanup.

// restore.cc
void restore(Round& r);              // Advances the active FairleadRestore by one step.
void end_restore(Round& r);          // Clears the finished restore from the journal.
void delete_restore_jobs(Round& r);  // Deletes the Jobs that are no longer needed.
// Sets the status of all unfinished restores.
void set_restore_status(Round& r, const TaskState& state, const RestoreRequest* except = nullptr);

// restore_phases.cc
RestoreReport advance_restore(Round& r, const RestoreRequest& request);

// positions.cc
int64_t highest_revision(const Round& r);  // that clients may have seen
void record_revision(Round& r);            // Records the current revision, so that a later restore can exceed it.
void record_ancestry(Round& r);            // Records the line of timelines, which an automatic restore follows.

// automatic_restore.cc
void repair_pair_after_total_loss(Round& r);
bool reconcile_automatic_restore(Round& r);  // Returns false if restores must not proceed in this round.
void await_first_restore(Round& r);          // Runs the restore that creates a new cluster's first member.

// requests.cc: FairleadOperations
void move_leader(Round& r);
void delete_old_requests(Round& r);
void list_backups(Round& r);  // listings.cc

void change_role(Round& r);       // role_changes.cc: switchovers and forced promotions
void reconcile_agents(Round& r);  // agents.cc: the replicator and archiver pods
// finalize.cc
void finalize_cluster(Round& r);
void clean_up_former_members(Round& r);

}  // namespace fairlead::plan
