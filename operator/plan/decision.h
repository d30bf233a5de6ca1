// What the planner answers: at most one action with its reason, and what to tell the user.
//
// An action is plain data. It names the exact object it was decided on (UID, resourceVersion); the
// executor checks that again at the moment of writing and gives the action up when it no longer
// holds (rules 15, 19).
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "operator/plan/observed.h"

namespace fairlead::plan {

// An object as it was seen. uid empty: it was not there.
struct ObjectRef {
  std::string name;
  std::string uid;
  std::string resource_version;
};

// ---- the record: written into the cluster's status under its resourceVersion, before what relies on it ----

struct WriteJournal : ObjectRef {
  static constexpr std::string_view kName = "WriteJournal";
  Journal journal;              // the whole new one
  std::vector<ObjectRef> pods;  // the record rests on these, and is not written if one of them has changed
};

// ---- objects ----

struct AddFinalizer : ObjectRef {
  static constexpr std::string_view kName = "AddFinalizer";
};
struct ApplyPeerService : ObjectRef {
  static constexpr std::string_view kName = "ApplyPeerService";
};
struct ApplyClientService : ObjectRef {
  static constexpr std::string_view kName = "ApplyClientService";
};
struct ApplyBudget : ObjectRef {
  static constexpr std::string_view kName = "ApplyBudget";
  int min_available = 0;  // an integer (rule 28)
};
struct CreateMember {
  static constexpr std::string_view kName = "CreateMember";
  std::string name;
};
struct CreateVolume {
  static constexpr std::string_view kName = "CreateVolume";
  std::string name, member, member_uid;
};
struct GrowVolume : ObjectRef {
  static constexpr std::string_view kName = "GrowVolume";
  int64_t size_bytes = 0;
};
struct LabelVolume : ObjectRef {
  static constexpr std::string_view kName = "LabelVolume";
  VolumeLabels labels;
  std::string member_uid;
};
// Sets the reclaim policy of a claim's PersistentVolume to Retain, or back to what it was.
struct ProtectVolume : ObjectRef {
  static constexpr std::string_view kName = "ProtectVolume";
  bool protect = true;
};
struct Adopt : ObjectRef {
  static constexpr std::string_view kName = "Adopt";
};
struct CreatePod {
  static constexpr std::string_view kName = "CreatePod";
  std::string name, member_uid, volume_uid;
  StartState state = StartState::kExisting;
  bool voter = true;
  std::string survivor;  // the member on whose volume the data is that it starts with; empty: its own volume
};
// Changes what a running pod is marked with; its containers go on.
struct MarkPod : ObjectRef {
  static constexpr std::string_view kName = "MarkPod";
  StartState state = StartState::kExisting;
  bool voter = true;
  std::string certificates;
  bool opens_gate = false;
  std::string limits = {};  // its new limits file, unless empty
};
struct DeletePod : ObjectRef {
  static constexpr std::string_view kName = "DeletePod";
  bool as_seen = true;  // only if nothing about it has changed
};

// ---- TLS ----

struct CreateCA : ObjectRef {  // in place of the one that is there
  static constexpr std::string_view kName = "MakeAuthority";
  std::string request;  // UID of the FairleadOperation that asks for it; empty: it is time
};
struct RequestCertificate : ObjectRef {  // from cert-manager
  static constexpr std::string_view kName = "RequestCertificate";
};
struct ApplyCertificates : ObjectRef {  // of members
  static constexpr std::string_view kName = "ApplyCertificates";
  std::vector<std::string> authorities;  // to be trusted
  bool renew = false;                    // members get another certificate; else they keep theirs
};
struct ApplyClientCertificates : ObjectRef {
  static constexpr std::string_view kName = "ApplyClientCertificates";
};
struct DeleteSecret : ObjectRef {
  static constexpr std::string_view kName = "DeleteSecret";
};

// ---- where the initial members meet in mode Discovery ----

struct CreateRegistry {  // a FairleadCluster of one
  static constexpr std::string_view kName = "CreateRegistry";
  std::string name;
};
struct PrepareRegistry {  // tells it how many members the token is for, unless somebody has
  static constexpr std::string_view kName = "PrepareRegistry";
  std::string name;  // of the cluster
  std::string token;
  int size = 0;
};
struct DeleteRegistry : ObjectRef {
  static constexpr std::string_view kName = "DeleteRegistry";
};

// ---- the cluster's members, asked for through `via`, the pod of a voter ----

struct AddLearner {
  static constexpr std::string_view kName = "AddLearner";
  std::string name, via;
};
struct PromoteLearner {
  static constexpr std::string_view kName = "PromoteLearner";
  std::string name, via;
  MemberId id;
  MemberId replaces;  // the cluster then removes this member by itself; 0: nobody
};
struct RemoveMember {
  static constexpr std::string_view kName = "RemoveMember";
  std::string name, via;
  MemberId id;
};
struct UpdateMember {  // where its peers find it
  static constexpr std::string_view kName = "UpdateMember";
  std::string name, via;
  MemberId id;
  bool tls = false;
};
struct MoveLeader {
  static constexpr std::string_view kName = "MoveLeader";
  std::string name, via;  // name: who shall lead; via: the leader
  MemberId id;
};

struct EnableAuth {
  static constexpr std::string_view kName = "EnableAuth";
  std::string name, via;  // name: of the cluster
};
struct DisableAuth {
  static constexpr std::string_view kName = "DisableAuth";
  std::string name, via;
};

struct DeleteRequest : ObjectRef {  // a FairleadOperation that has been done for long
  static constexpr std::string_view kName = "DeleteOperation";
};

// ---- backups and restores ----

struct CreateRestore {  // by spec.bootstrap while the cluster has no members, else of its newest backup
  static constexpr std::string_view kName = "CreateRestore";
  std::string name;
};
struct DeleteRestore : ObjectRef {
  static constexpr std::string_view kName = "DeleteRestore";
};
struct CreateRestoreJob {
  static constexpr std::string_view kName = "CreateRestoreJob";
  std::string name;  // also of the member whose volume it fills
  std::string restore, token;
  int64_t revision_min = 0;
};
struct CreateListJob {
  static constexpr std::string_view kName = "CreateListJob";
  std::string name;
};
struct DeleteJob : ObjectRef {
  static constexpr std::string_view kName = "DeleteJob";
};
struct CreateBackup {
  static constexpr std::string_view kName = "CreateBackup";
  std::string name;
  std::string restore;  // whose safety backup it is; empty: the cluster's last one, or its first after a restore
};

// ---- replication and continuous backup ----

struct CreateAgent {
  static constexpr std::string_view kName = "CreateAgent";
  std::string name;
  Task task = Task::kReplicate;
  bool full_size = false;  // It requests as much as a member, because a smaller pod was rejected.
};
struct DeleteAgent : ObjectRef {
  static constexpr std::string_view kName = "DeleteAgent";
};
struct DemoteCluster {
  static constexpr std::string_view kName = "DemoteCluster";
  std::string name, via;  // name: of the cluster
  uint64_t epoch = 0;     // that the decision rests on
  uint64_t timeline = 0, instance = 0;  // of the cluster that has replaced it
};
struct CreateRoleJob : ObjectRef {  // refers to the FairleadOperation
  static constexpr std::string_view kName = "CreateRoleJob";
};

// ---- the end of a member or of the cluster, in this order (rule 9) ----

struct DeleteMember : ObjectRef {
  static constexpr std::string_view kName = "DeleteMember";
};
struct DeleteVolume : ObjectRef {
  static constexpr std::string_view kName = "DeleteVolume";
};
struct ReleaseMember : ObjectRef {  // removes its finalizer
  static constexpr std::string_view kName = "ReleaseMember";
  bool keep_volume = false;
};
struct DeleteBudget : ObjectRef {
  static constexpr std::string_view kName = "DeleteBudget";
};
struct DeleteClientService : ObjectRef {
  static constexpr std::string_view kName = "DeleteClientService";
};
struct DeletePeerService : ObjectRef {
  static constexpr std::string_view kName = "DeletePeerService";
};
struct ReleaseCluster : ObjectRef {
  static constexpr std::string_view kName = "ReleaseCluster";
};

using Change =
    std::variant<WriteJournal, AddFinalizer, ApplyPeerService, ApplyClientService, ApplyBudget, CreateMember,
                 CreateVolume, GrowVolume, CreatePod, MarkPod, DeletePod, CreateCA, RequestCertificate,
                 ApplyCertificates, ApplyClientCertificates, DeleteSecret, CreateRegistry, PrepareRegistry,
                 DeleteRegistry, AddLearner, PromoteLearner, RemoveMember, UpdateMember, MoveLeader, EnableAuth,
                 DisableAuth, DeleteRequest, DeleteMember, DeleteVolume, ReleaseMember, DeleteBudget,
                 DeleteClientService, DeletePeerService, ReleaseCluster, CreateRestore, DeleteRestore, CreateRestoreJob,
                 DeleteJob, CreateBackup, LabelVolume, ProtectVolume, Adopt, CreateAgent, DeleteAgent, CreateRoleJob,
                 CreateListJob, DemoteCluster>;

struct Action {
  Change change;
  std::string reason;      // CamelCase, for the Event
  std::string text;        // one sentence for people
  std::vector<int> rules;  // the rules that shaped it
};

std::string_view name_of(const Change& change);      // "CreatePod"
const std::string& object_of(const Change& change);  // name of what it acts on
std::string describe(const Change& change);          // "CreatePod demo-x7k2p"

enum class Truth { kFalse, kTrue, kUnknown };
std::string_view truth_name(Truth truth);  // "False", "True", "Unknown"

struct Condition {
  std::string type;
  Truth status = Truth::kUnknown;
  std::string reason;
  std::string message;
};

struct MemberReport {
  std::string name;
  std::string pod_uid;
  std::string volume_uid;
  MemberId id;
  bool healthy = false;  // pod ready, endpoint answers, right cluster, knows the leader
  bool leader = false;
  bool learner = false;
  std::string version, fairlead_version;
  int64_t db_size_bytes = 0;
  std::string reason;  // CamelCase: "Healthy", "PodMissing", "VolumeLost", ...
  std::string message;
};

struct RequestReport {
  std::string name;  // of the FairleadOperation
  Progress progress = Progress::kWaiting;
  std::string reason;  // CamelCase: "LeaderMoved", "NoSuchMember", ...
  std::string message;
};

struct RestoreReport {
  std::string name;  // of the FairleadRestore
  TaskState state;
  std::optional<Snapshot> snapshot;
};

// Everything `status` shows apart from the journal. Computed anew in every round, never read back
// (rule 13).
struct Report {
  int64_t observed_generation = 0;
  int replicas = 0;           // pods that exist and do not terminate (scale subresource)
  int ready_replicas = 0;     // healthy members
  int voters = 0;             // by the live member list, else by the journal
  std::string leader;         // member name; empty: none known
  std::string version;        // lowest version that answered
  std::string fairlead_version;  // likewise
  int64_t db_size_bytes = 0;  // largest that answered
  std::vector<MemberReport> members;
  std::vector<Condition> conditions;  // all of kConditionTypes, in that order; then those of the agents
  ReplicationState replication;
  std::optional<ArchiveState> archive;
  std::vector<RequestReport> requests;  // those that were not finished before
  std::vector<RestoreReport> restores;  // of those, the ones that this round came to
};

inline constexpr std::string_view kConditionTypes[] = {
    "Ready",   "Available",    "QuorumHealthy", "FaultTolerant",  "ClusterIDConsistent", "Reconciling", "Degraded",
    "Stalled", "SpecAccepted", "PodsCurrent",   "SpaceAvailable", "VolumesProtected",    "EarlierData"};

struct Decision {
  std::optional<Action> action;
  std::string why;         // why this action, or why none
  std::vector<int> rules;  // when there is no action: the rules that forbid one
  TimeMs wake_at_ms = 0;   // when there is no action: look again at this time even without an event; 0: default
  Report report;
};

}  // namespace fairlead::plan
