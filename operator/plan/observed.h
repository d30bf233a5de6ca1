// What the planner is told about one FairleadCluster: plain data, read live just before the
// decision (rule 13).
//
// Rule numbers in this folder are those of README.md beside this file. Nothing here reads a clock
// or draws a random number: the time and a few random names are inputs. Times are Unix
// milliseconds; sizes are bytes.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/ids.h"
#include "base/text.h"
#include "operator/plan/certificates.h"
#include "operator/plan/replication.h"
#include "operator/plan/snapshots.h"
#include "operator/plan/store_search.h"

namespace fairlead::plan {

enum class Reclaim { kDelete, kRetain };

enum class BootstrapMode { kStatic, kDiscovery, kDnsSrv, kJoinExisting };

// How the initial members find each other.
struct Bootstrap {
  BootstrapMode mode = BootstrapMode::kStatic;
  // kDiscovery: of the registry; empty: a FairleadCluster of one serves as it. kJoinExisting: of the running members
  std::vector<std::string> endpoints;
  std::string token;                   // kDiscovery; empty: registry_token() makes one
  std::string domain, service_name;    // kDnsSrv; empty: the records of the peer Service
  // What names in SRV records end with ("cluster.local"); empty: peer URLs end with "svc". All of a cluster's URLs are
  // alike: members compare them as texts first.
  std::string cluster_domain;

  bool operator==(const Bootstrap&) const = default;
};

// The part of a cluster's spec that members are made from. The planner compares it and passes it
// on.
struct Target {
  int replicas = 0;
  std::string image;
  int64_t storage_size_bytes = 0;
  std::string storage_class;  // empty: the default class
  std::string resources;      // canonical text, opaque here
  bool fix_permissions = false;
  int64_t quota_bytes = 0;      // 0: the server's default
  std::string auto_compaction;  // "Periodic 1h"; opaque here
  Bootstrap bootstrap;          // fixed when the first member runs
  std::string scheduling;       // canonical text, opaque here
  bool grown = false;           // volumes and quota have another size than they had first
  Transport peers = Transport::kPlain, clients = Transport::kPlain;
  std::string pods = {};  // spec.pods as canonical text, opaque here
  std::string audit = {};   // spec.audit, likewise
  bool has_limits = false;  // The pods read a limits file. Its contents, Cluster::limits, change without a restart.

  bool operator==(const Target&) const = default;
};

// The fields of Target that a rollout changes. JournalMember::placed_by has the scheduling.
struct PodSpec {
  std::string image, resources, auto_compaction, pods;
  bool fix_permissions = false;
  std::string audit = {};
  bool has_limits = false;

  bool operator==(const PodSpec&) const = default;
};

// A member in the journal. What it was started with is filled in once and never changes.
struct JournalMember {
  std::string name;  // of its FairleadMember and its Pod; a random suffix, never reused (rules 5, 16)
  // The FairleadMember and the PersistentVolumeClaim that it was first started with. It never runs on other ones.
  std::string member_uid;
  std::string volume_uid;
  MemberId id;
  bool started = false;  // it was heard, or its pod was ready: it has data, and is never started as new
  bool joined = false;   // added to a running cluster; else one of the initial members
  // Target::scheduling of when its pod last found a node, while that is not known of today's.
  std::optional<std::string> placed_by;
  // No node that today's scheduling allows takes it, as when its volume is in another zone. It runs by `placed_by`
  // until another member has taken its place.
  bool left_behind = false;
  // Of the cluster that is taken over: it runs elsewhere, and has no objects here.
  bool outside = false;
  // What it last served with, until it has served with the target. Its pods keep this until its turn (rule 42).
  std::optional<PodSpec> served = {};
  bool updating = false;  // its turn has come

  bool bound() const { return !volume_uid.empty(); }
  bool operator==(const JournalMember&) const = default;
};

// Removed from the cluster. Its objects are cleaned up when its pod has ended, which may take as long as a node is away.
struct FormerMember {
  std::string name;
  MemberId id;  // 0: it was never added
  bool keep_volume = false;  // of the cluster before a restore or a recovery: its data is left to people
  bool scratch = false;      // of a restore that did not take place: its volume is never kept

  bool operator==(const FormerMember&) const = default;
};
inline constexpr size_t kFormerMembersMax = 64;  // the oldest without objects are forgotten first

// kRecoverQuorum: `member` becomes the first one of a new cluster that has the data of `survivor`.
// kRestore: the same with the data that a Job has put onto its volume.
// kReseed: the same without data, as a standby of the source.
enum class OperationKind { kAddMember, kRemoveMember, kRecoverQuorum, kRestore, kReseed };

// One change of the members, from the decision to its effect. At most one at a time (rule 1).
struct Operation {
  OperationKind kind = OperationKind::kAddMember;
  std::string member;
  std::string reason;      // CamelCase: "ScaledUp", "VolumeLost", ...
  TimeMs deadline_ms = 0;  // kAddMember: a member that does not answer by then is removed again; 0: none
  std::string survivor;    // kRecoverQuorum
  std::string replaces{};  // kAddMember: who leaves once `member` votes; recorded just before its promotion

  bool operator==(const Operation&) const = default;
};

// A FairleadRestore before it touches the cluster. No operation: members are repaired meanwhile.
struct Restore {
  std::string name, uid;
  JournalMember member;              // the first one of the cluster to be
  std::optional<Snapshot> snapshot;  // when it is on that member's volume

  bool operator==(const Restore&) const = default;
};

struct LastRestore {
  std::string name, uid;
  TimeMs time_ms = 0;
  Snapshot snapshot;
  bool backup_due = false;  // The backup that ends the restore has neither finished nor failed.

  bool operator==(const LastRestore&) const = default;
};

// The latest attempt to move a member away from a node or zone that has too many.
struct Move {
  std::string member;  // empty: the attempt has failed
  TimeMs time_ms = 0;  // 0: there is none
  std::string nodes;   // a hash of the nodes that were free

  bool operator==(const Move&) const = default;
};

inline constexpr size_t kRestoreIdsMax = 256;
inline constexpr const char* kNoCredentialYet = "none";  // no resourceVersion

// What the operator has promised and begun: written before the effect, read back as an input. It is kept in
// status.intent, the only part of the status that is an input.
struct Journal {
  bool recorded = false;
  std::string token;  // initial-cluster-token; carries the cluster's UID
  Target target;      // what members are made from, and how many there shall be
  // Set when a quorum of the initial members agreed on their list; 0: not yet.
  ClusterId cluster_id;
  std::vector<JournalMember> members;  // none: it waits for the snapshot that it begins with
  std::vector<FormerMember> former;  // oldest first
  // Number of the newest operation. It is the fence of every change that the cluster's members are asked for: the
  // cluster refuses an operator that works from an older journal (rule 21).
  uint64_t operations = 0;
  std::optional<Operation> operation;
  bool secrets = false;  // the cluster has, or is about to have, Secrets with certificates
  bool resizes = false;  // members on volumes of another size than the target's are replaced
  // Of the Secret from which root got its password; empty: authentication is not the operator's.
  std::string credential;
  int64_t revision = 0;  // that clients may have seen, roughly (rule 31)
  std::optional<Restore> restore;
  std::optional<LastRestore> last_restore;
  std::string founding_uid;              // of the earlier FairleadCluster whose members were adopted; empty: none
  std::vector<std::string> restore_ids;  // spec.id of completed restores, oldest first
  std::string previous_image;            // while the rollout of another image is incomplete
  Move move;
  uint64_t lost_timeline = 0;  // of a source that a forced promotion replaces; 0 for a drill, which spares the source
  Gate gate = Gate::kOpen;
  int source_checks = 0;    // how often the role was decided; confirmation_code() depends on it
  bool seeded = false;      // The data comes from the source.
  std::string reseeded_by;  // UID of the FairleadOperation
  std::string ancestry;     // of the data, as `fairleadctl snapshot restore --ancestry` takes it
  StoreSearch store_search;
  Candidates candidates;
  std::string env_secrets;      // a hash of the Secrets that spec.pods.env refers to
  int env_secret_changes = 0;   // Each change of that hash starts a rolling update.
  bool final_backup_outdated = false;  // The data has changed since the backup that precedes the cluster's deletion.

  bool operator==(const Journal&) const = default;
};

struct Cluster {
  std::string name_space;
  std::string name;
  std::string uid;
  std::string resource_version;
  int64_t generation = 0;
  bool terminating = false;
  bool has_finalizer = false;
  bool orphaned = false;  // deleted with --cascade=orphan: what belongs to it stays
  Target spec;
  int64_t quota_for_size = 0;  // what the quota is when all volumes have the size of the spec
  bool paused = false;
  Reclaim reclaim = Reclaim::kDelete;
  bool has_store = false;  // for backups
  bool begins_with_restore = false;
  // That restore is recorded under this ID, so that an unchanged manifest does not discard the writes that followed it.
  std::string bootstrap_id;
  bool restores_volume = false;
  bool has_bootstrap_source = false;  // It does not use the newest data in the cluster's store.
  bool restores_total_loss = false;
  std::string limits = "{}";           // spec.limits as canonical text
  bool restores_earlier_data = false;  // spec.bootstrap.restoreIfExists, or implied
  bool ignores_earlier_data = false;   // by an annotation
  bool deletion_protection = false;
  SourceKind source = SourceKind::kNone;
  bool starts_as_standby = false;
  bool archives = false;  // spec.backup.continuous
  std::string store_id;      // a hash of the settings with which Jobs reach the store
  std::string confirmation;  // the annotation fairlead.io/confirm-primary
  TimeMs deleted_ms = 0;
  Journal journal;
};

struct Member {
  std::string name;
  std::string uid;
  std::string resource_version;
  std::string owner_uid;  // UID of the controller owner; must be the cluster's
  bool terminating = false;
  bool has_finalizer = false;
  std::string cluster_uid = {};  // label: the founding UID
  MemberId id = {};              // of its status
  std::string volume_uid = {};   // likewise
};

// What the operator keeps in the labels of a claim.
struct VolumeLabels {
  static constexpr int kNoData = 0, kNotMember = -1;
  // While it belongs to a member: the size of the cluster. Claims of earlier releases have kNotMember.
  int voters = kNotMember;
  bool retained = false;  // the reclaim policy of its PersistentVolume may have been changed
  bool prunable = false;  // it has the label by which Argo CD tracks an application
  Transport peers = Transport::kPlain;  // what the peer URLs in a member's data need
  std::vector<std::string> restore_ids = {};  // an annotation: Journal::restore_ids

  bool operator==(const VolumeLabels&) const = default;
};

// Read only where it matters.
struct PersistentVolume {
  std::string name;          // empty: not read
  std::string error;         // why it could not be read
  bool marked = false;       // it has the operator's labels
  bool current = false;      // they equal those of the claim, and its reclaim policy is Retain
  std::string deleted_node;  // the only node that could use it does not exist
};

enum class VolumePhase { kPending, kBound, kLost };

struct Volume {  // a PersistentVolumeClaim
  std::string name;
  std::string uid;
  std::string resource_version;
  std::string member_uid;   // label: UID of the FairleadMember it was made for
  std::string cluster_uid;  // label
  bool terminating = false;
  VolumePhase phase = VolumePhase::kPending;
  // What the operator has asked for, and what stands there: an admission webhook may have made something else of it.
  int64_t asked_bytes = 0;
  int64_t requested_bytes = 0;
  int64_t capacity_bytes = 0;  // what Kubernetes has made of it
  std::string storage_class;   // that it was asked for with
  VolumeLabels labels = {};
  PersistentVolume backing = {};
  TimeMs grow_requested_ms = 0;  // 0: unknown
};

enum class PodPhase { kPending, kRunning, kSucceeded, kFailed, kUnknown };

enum class StartState { kNew, kExisting };

struct Pod {
  std::string name;
  std::string uid;
  std::string resource_version;
  std::string owner_uid;  // UID of the controller owner; must be its FairleadMember's
  bool terminating = false;
  PodPhase phase = PodPhase::kPending;
  bool ready = false;
  std::string template_id;  // template_id() of the target it was made from
  std::string problem;      // why a container waits or a pod is not scheduled ("ImagePullBackOff",
                            // "Unschedulable"); may be empty
  bool data_lost = false;   // the server ended because its data is gone or cannot be read
  int restarts = 0;
  TimeMs created_ms = 0;
  TimeMs gone_by_ms = 0;  // when terminating: the end of its grace period
  // What its container takes for --initial-cluster-state at its next start.
  StartState state = StartState::kExisting;
  bool state_fixed = false;  // it cannot be changed: a pod of the first release
  bool voter = true;         // the label that the disruption budget selects
  std::string certificates;  // version of the Secret that it was last told about
  bool volume_empty = false;    // its server last ended because it found no data
  TimeMs running_since_ms = 0;  // of its container; 0: it does not run
  std::string cause;            // why its container fails, as a reason: "OOMKilled", ...; empty: it does not
  std::string cluster_uid;      // label: the founding UID
  std::string node;
  std::string image;
  Transport peers = Transport::kPlain, clients = Transport::kPlain;
  std::string unknown_field;  // of spec.scheduling: the API server has dropped it from this pod
  bool gated = false;  // Its annotation keeps the gate closed.
  std::string limits;  // the annotation that is its limits file; empty if it has none
};

struct Agent {
  Task task = Task::kReplicate;
  Pod pod;
  bool current = false;  // It was made from the current spec and the current Secrets.
  bool node_lost = false;  // Kubernetes has marked the pod as not ready, because its node is.
};

struct Service {
  std::string uid;
  std::string resource_version;
  std::string owner_uid;
  bool terminating = false;
  bool as_wanted = true;  // the live object holds every field that the operator sets
  std::string cluster_uid = {};  // label: the founding UID
};

struct Node {
  std::string name, zone;
  bool ready = true;
  bool usable = false;  // a new member could be scheduled there, as far as labels and taints tell
};

// An object of the adopted cluster that has no owner yet.
struct Orphan {
  std::string name, uid, resource_version;
};

// What earlier FairleadClusters of this name have left, besides members and claims.
struct EarlierData {
  std::string backup;                    // the newest complete FairleadBackup
  Snapshot snapshot;                     // of that FairleadBackup
  bool newer_are_empty = false;          // newer ones were passed over, because their cluster was never written to
  std::string persistent_volume;         // one whose claim is gone
  std::vector<std::string> restore_ids;  // from an orphaned Service, and from retained PersistentVolumes
};

struct Budget {  // PodDisruptionBudget
  std::string uid;
  std::string resource_version;
  std::string owner_uid;
  bool terminating = false;
  int min_available = 0;  // 0 also when the live object uses another form
  bool as_wanted = true;  // everything but min_available
};

// The FairleadCluster of one that serves as the registry of BootstrapMode::kDiscovery.
struct RegistryCluster {
  std::string uid;
  std::string resource_version;
  std::string owner_uid;
  bool terminating = false;
  bool ready = false;
  bool as_wanted = true;  // made from what this cluster's members are made from
};

// Whether the members ask for passwords.
struct Auth {
  bool wanted = false;
  std::string error;       // why it cannot be: the Secret with root's password is not there, or has none
  std::string credential;  // resourceVersion of that Secret
  bool answered = false;
  bool enabled = false;
  bool accepted = false;  // root can log in with that password
};

// What the registry says about this cluster's token. Read only until the cluster is formed.
struct Registry {
  bool answered = false;
  std::string error;  // when !answered
  int size = 0;       // members that it waits for; 0: nobody has told it
  bool denied = false;  // It has refused access to the token, so retrying does not help.
  bool full = false;    // Members of another cluster have registered.
};

// Answer of one member to Status, or since when there is none (rule 14: unknown is not healthy).
struct Endpoint {
  std::string name;  // the pod asked
  bool answered = false;
  TimeMs unknown_since_ms = 0;  // when !answered
  std::string error;            // when !answered
  ClusterId cluster_id;
  MemberId member_id;
  MemberId leader_id;  // 0: it knows no leader
  Term term;
  Index applied;
  bool learner = false;
  bool corrupt = false;  // an alarm says that its data differs from the others'
  std::string version;
  int64_t db_size_bytes = 0;
  int64_t revision = 0;
  bool no_space = false;  // the alarm NOSPACE is raised
  int space_used_percent = 0;
  std::string fairlead_version = {};
  int history_percent = 0;  // of the quota
};

struct ListedMember {
  MemberId id;
  std::string name;  // empty while the member never started
  std::vector<std::string> peer_urls;
  bool learner = false;
};

// The linearizable MemberList of this round: a quorum confirmed it.
struct MemberList {
  bool asked = false;     // at least one member could be asked
  bool answered = false;  // and one of them answered
  std::string error;      // when asked and not answered
  std::vector<ListedMember> members;
};

// A proposal through Raft that changes nothing: the probe behind `Available`.
struct WriteProbe {
  bool asked = false;
  bool answered = false;
  std::string error;   // when asked and not answered
  uint64_t fence = 0;  // highest number of an operation that changed the members; 0: none, or the server does not say
};

// An action that the API server refused: repeating it cannot help until somebody changes something (a quota, a policy,
// a permission). It is tried again from time to time and left out meanwhile.
struct Refusal {
  std::string action;  // describe() of the action
  std::string text;
};

enum class RequestKind {
  kMoveLeader,
  kReplaceMember,
  kRecoverQuorum,
  kRotateCertificates,
  kReseed,
  kListBackups,
  kSwitchover,
  kAbortSwitchover,
  kPromote,
  kDrill,
};

// A FairleadOperation: what somebody asks for once.
struct Request {
  std::string name;
  std::string uid;
  std::string resource_version;
  RequestKind kind = RequestKind::kMoveLeader;
  std::string member;  // who shall lead, be replaced, or has the data to go on with; kRotateCertificates: nobody
  bool terminating = false;
  TimeMs created_ms = 0;
  TimeMs finished_ms = 0;  // 0: not yet
  TimeMs kept_ms = 0;      // after its end; then it is deleted
  // These belong to changes of the replication role.
  uint64_t timeline = 0;
  TimeMs timeout_ms = 600'000;
  bool source_isolated = false;
  uint64_t cluster_id = 0;  // kReseed: whose data is given up

  bool has_job() const { return kind >= RequestKind::kListBackups; }
  bool changes_role() const { return kind >= RequestKind::kSwitchover; }
};

struct Observed {
  TimeMs now_ms = 0;
  Cluster cluster;
  std::vector<Member> members;  // all FairleadMembers that name this cluster, whoever owns them
  std::vector<Volume> volumes;  // all PVCs with a name or a label of this cluster
  std::vector<Pod> pods;
  std::optional<Service> peer_service;
  std::optional<Service> client_service;
  std::optional<Budget> budget;
  Certificates certificates;
  Auth auth;
  std::optional<RegistryCluster> registry_cluster;
  Registry registry;
  std::vector<Endpoint> endpoints;
  MemberList member_list;
  WriteProbe write_probe;
  std::vector<Refusal> refusals;
  std::vector<Request> requests;  // oldest first
  std::vector<RestoreRequest> restores;  // oldest first
  std::vector<Job> jobs;                 // of the cluster's restores, and the one that lists its store
  std::optional<TaskState> backup;       // of the FairleadBackup that a restore or the cluster's deletion waits for
  int64_t backup_revision = 0;           // of its snapshot; 0 if it is unknown
  ReplicationState replication;
  SourceState source;
  std::string env_secrets;  // like Journal::env_secrets; empty if there are none, or if one is missing
  ArchiveState archive;
  std::vector<Agent> agents;   // oldest first
  std::vector<Job> role_jobs;  // read only if a request has a Job
  std::vector<Orphan> orphans;
  EarlierData earlier;
  std::vector<Node> nodes;    // those of the members, and a sample of others if members share a node or a zone
  std::string pod_rejection;  // why the API server would reject a pod of the target, by a dry run
  // Distinct, at least as many as a cluster may have members: for the names of new members.
  std::vector<std::string> random_suffixes;
};

// Formats a member or cluster ID as 16 hexadecimal digits.
inline std::string to_hex(uint64_t id) { return std::string(16 - hex(id).size(), '0') + hex(id); }

}  // namespace fairlead::plan
