#include "operator/crd/types.h"

#include <algorithm>

#include "operator/crd/tasks.h"
#include "operator/plan/discovery_url.h"

namespace fairlead::crd {
namespace {

// Each list of names is in the order of its enum.
constexpr std::array kBootstrapModes = {"Static", "Discovery", "DNSSRV", "JoinExisting", "Restore"};
constexpr std::array kOperationKinds = {"AddMember", "RemoveMember", "RecoverQuorum", "Restore", "Reseed"};
constexpr std::array kTlsModes = {"Off", "Auto", "Secret", "CertManager"};

// plan::Bootstrap stores a v2 discovery URL as both the token and the only endpoint.
void map_discovery(Fields& f, plan::Bootstrap& b) {
  const bool active = b.mode == plan::BootstrapMode::kDiscovery;
  std::string url = plan::is_discovery_url(b.token) ? b.token : "";
  bool embedded = !f.reading() && b.endpoints.empty();
  f.field("discovery.url", url);
  if (!f.reading() && !url.empty()) return;
  f.field("discovery.endpoints", b.endpoints);
  f.field("discovery.token", b.token);
  f.field("discovery.embedded", embedded);
  constexpr const char* kOneOf = "exactly one of url, endpoints and embedded: true is required";
  if (plan::is_discovery_url(b.token)) f.reject("discovery.token", "must not be a URL; use the field url");
  if (!url.empty()) {
    if (!b.endpoints.empty() || !b.token.empty()) f.reject("discovery", kOneOf);
    if (!plan::is_discovery_url(url)) f.reject("discovery.url", "expected http://HOST/TOKEN or https://HOST/TOKEN");
    b.endpoints = {url};
    b.token = url;
  }
  if (active && b.endpoints.empty() != embedded) f.reject("discovery", kOneOf);
}

// Maps the fields that are the same in spec and in status.intent.target.
void map_shared_target(Fields& f, plan::Target& t) {
  f.field("replicas", t.replicas, Emit::kAlways);
  f.opaque("resources", t.resources);
  f.opaque("pods", t.pods);
  f.opaque("scheduling", t.scheduling);
  f.opaque("audit", t.audit);
  if (!f.reading() && t.auto_compaction.empty()) return;
  constexpr std::array kModes = {"Periodic", "Revision"};
  size_t mode = t.auto_compaction.starts_with(kModes[1]) ? 1 : 0;
  std::string retention = t.auto_compaction.substr(t.auto_compaction.find(' ') + 1);
  f.choice("autoCompaction.mode", mode, kModes);
  f.field("autoCompaction.retention", retention);
  if (!retention.empty()) t.auto_compaction = kModes[mode] + (" " + retention);
}

template <typename T>
Result<T> parse(const json& object) {
  T value;
  RETURN_IF_ERROR(read_fields(object, value));
  return value;
}

}  // namespace

// The overloads of map_fields() are static because argument-dependent lookup does not search an unnamed namespace.

// ---- spec ----

static void map_fields(Fields& f, plan::Bootstrap& b) {
  using enum plan::BootstrapMode;
  f.choice("mode", b.mode, kBootstrapModes);
  if (f.input("mode") == "Restore") b.mode = kStatic;  // See ClusterSpec::begins_with_restore.
  const auto in_mode = [&](plan::BootstrapMode mode) { return f.reading() || b.mode == mode; };
  json block = json::object();
  if (in_mode(kStatic)) f.field("static", block, Emit::kAlways);
  if (in_mode(kDiscovery)) map_discovery(f, b);
  if (in_mode(kJoinExisting)) f.field("joinExisting.endpoints", b.endpoints, Emit::kAlways);
  if (b.mode == kJoinExisting && b.endpoints.empty())
    f.reject("joinExisting.endpoints", "the client URLs of the running members are required");
  if (in_mode(kDnsSrv)) {
    if (!f.reading()) f.field("dnsSRV", block, Emit::kAlways);
    f.field("dnsSRV.domain", b.domain);
    f.field("dnsSRV.serviceName", b.service_name);
  }
  f.field("clusterDomain", b.cluster_domain);
}

static void map_fields(Fields& f, Issuer& issuer) {
  f.field("name", issuer.name);
  f.field("kind", issuer.kind);
  f.field("group", issuer.group);
}

static void map_fields(Fields& f, Tls& tls) {
  f.choice("mode", tls.mode, kTlsModes);
  f.field("secretName", tls.secret_name);
  f.field("issuerRef", tls.issuer);
  f.field("names", tls.names);
  f.field("allowHTTP", tls.allow_http);
  f.duration("lifetime", tls.lifetime_ms);
  f.duration("overlap", tls.overlap_ms);
  if (tls.mode == TlsMode::kSecret && tls.secret_name.empty())
    f.reject("secretName", "required when spec.tls.mode is Secret");
  if (tls.mode == TlsMode::kCertManager && tls.issuer.name.empty())
    f.reject("issuerRef", "required when spec.tls.mode is CertManager");
}

static void map_fields(Fields& f, ReplicationSpec& r) {
  f.choice("initialRole", r.starts_as_standby, std::array{"Primary", "Standby"});
  f.field("source.clusterRef.name", r.source.name);
  f.field("source.clusterRef.namespace", r.source.name_space);
  f.field("source.endpoints", r.source.endpoints);
  f.field("source.archive.path", r.source.archive_path);
  f.opaque("source.archive.store", r.source.archive_store);
  f.field("source.tlsSecret", r.source.tls_secret);
  f.field("source.passwordSecret", r.source.password_secret);
  f.field("source.username", r.source.username);
  f.field("source.dropV2", r.source.drop_v2);
}

static void map_fields(Fields& f, ContinuousBackup& c) { f.duration("recoveryWindow", c.window_ms); }

void map_fields(Fields& f, ClusterSpec& s) {
  plan::Target& t = s.target;
  map_shared_target(f, t);
  if (t.replicas < 0 || t.replicas > kReplicasMax)
    f.reject("replicas", "expected 0 to " + std::to_string(kReplicasMax) + ", got " + std::to_string(t.replicas));
  f.field("image", t.image);
  f.field("bootstrap", t.bootstrap, Emit::kAlways);
  f.field("bootstrap.restoreIfExists", s.restore_if_exists);
  s.begins_with_restore = f.input("bootstrap.mode") == "Restore";
  f.opaque("bootstrap.restore.source", s.restore_source);
  f.quantity("storage.size", t.storage_size_bytes);
  f.field("storage.storageClassName", t.storage_class);
  f.choice("storage.reclaim", s.reclaim, std::array{"Delete", "Retain"});
  f.field("storage.fixPermissions", t.fix_permissions, Emit::kAlways);
  f.opaque("limits", s.limits);
  if (f.reading()) t.has_limits = !s.limits.empty();
  f.field("jobs", s.jobs);
  f.field("clientService.type", s.client_service.type);
  f.field("clientService.annotations", s.client_service.annotations);
  f.field("tls", s.tls);
  f.field("auth.rootSecretName", s.root_secret);
  f.field("deletionProtection", s.deletion_protection, Emit::kAlways);
  f.field("paused", s.paused);
  f.opaque("backup.store", s.store);
  f.field("backup.continuous", s.continuous);
  f.field("replication", s.replication);
  f.choice("repair.totalLoss", s.restores_total_loss, std::array{"Wait", "RestoreLatestVerified"}, Emit::kIfSet);
}

// ---- status.intent ----

static void map_fields(Fields& f, plan::Target& t) {
  map_shared_target(f, t);
  f.field("image", t.image, Emit::kAlways);
  f.field("bootstrap", t.bootstrap);
  f.quantity("storageSize", t.storage_size_bytes, Emit::kAlways);
  f.field("storageClassName", t.storage_class);
  f.field("fixPermissions", t.fix_permissions, Emit::kAlways);
  f.quantity("quota", t.quota_bytes);
  f.field("grown", t.grown);
  f.field("hasLimits", t.has_limits);
  if (!f.reading() && t.peers == plan::Transport::kPlain && t.clients == plan::Transport::kPlain) return;
  f.choice("protocols.peers", t.peers, kProtocols);
  f.choice("protocols.clients", t.clients, kProtocols);
}

static void map_fields(Fields& f, plan::PodSpec& s) {
  f.field("image", s.image, Emit::kAlways);
  f.opaque("resources", s.resources, Emit::kAlways);
  f.field("autoCompaction", s.auto_compaction, Emit::kAlways);
  f.opaque("pods", s.pods, Emit::kAlways);
  f.field("fixPermissions", s.fix_permissions, Emit::kAlways);
  f.opaque("audit", s.audit);
  f.field("hasLimits", s.has_limits);
}

static void map_fields(Fields& f, plan::JournalMember& m) {
  f.field("name", m.name);
  if (m.name.empty()) f.reject("name", "required");
  f.field("memberUID", m.member_uid);
  f.field("volumeUID", m.volume_uid);
  f.hex_id("memberID", m.id.value);
  // The first release had no field "started", and recorded an ID only after the member had responded.
  if (f.reading()) m.started = static_cast<bool>(m.id);
  f.field("started", m.started, Emit::kAlways);
  f.field("joined", m.joined);
  if (!f.input("placedBy").is_null()) m.placed_by.emplace();
  if (m.placed_by) f.opaque("placedBy", *m.placed_by, Emit::kAlways);
  f.field("leftBehind", m.left_behind);
  f.field("outside", m.outside);
  f.field("served", m.served);
  f.field("updating", m.updating);
}

static void map_fields(Fields& f, plan::FormerMember& m) {
  f.field("name", m.name);
  f.hex_id("memberID", m.id.value);
  f.field("keepVolume", m.keep_volume);
  f.field("scratch", m.scratch);
}

static void map_fields(Fields& f, plan::Operation& op) {
  f.choice("kind", op.kind, kOperationKinds);
  f.field("member", op.member, Emit::kAlways);
  f.field("reason", op.reason, Emit::kAlways);
  f.time("deadline", op.deadline_ms);
  f.field("survivor", op.survivor);
  f.field("replaces", op.replaces);
}

static void map_fields(Fields& f, plan::Restore& r) {
  f.field("name", r.name, Emit::kAlways);
  f.field("uid", r.uid, Emit::kAlways);
  f.field("member", r.member.name, Emit::kAlways);
  f.field("memberUID", r.member.member_uid);
  f.field("volumeUID", r.member.volume_uid);
  f.field("snapshot", r.snapshot);
}

static void map_fields(Fields& f, plan::LastRestore& r) {
  f.field("name", r.name, Emit::kAlways);
  f.field("uid", r.uid, Emit::kAlways);
  f.time("time", r.time_ms);
  f.field("snapshot", r.snapshot, Emit::kAlways);
  f.field("backupDue", r.backup_due);
}

static void map_fields(Fields& f, plan::Move& move) {
  f.field("member", move.member, Emit::kAlways);
  f.time("time", move.time_ms);
  f.field("nodes", move.nodes, Emit::kAlways);
}

struct StoreCheck {
  plan::StoreSearch search;
  plan::Candidates candidates;
  bool operator==(const StoreCheck&) const = default;
};

static void map_fields(Fields& f, StoreCheck& c) {
  using enum plan::Candidate;
  f.field("pending", c.search.pending);
  f.field("byRestore", c.search.by_restore);
  f.field("attempts", c.search.attempts);
  f.field("error", c.search.error);
  f.field("generation", c.search.generation);
  f.time("retryTime", c.search.retry_ms);
  f.field("storeID", c.search.store_id);
  f.hex_id("lostClusterID", c.search.lost_cluster.value);
  f.field("found", c.candidates[kEarlier]);
  f.field("lost", c.candidates[kLost]);
  f.field("missing", c.candidates[kMissing]);
  f.field("ahead", c.candidates[kAhead]);
  f.field("unusedVolume", c.candidates[kVolume].location);
  f.field("unusedBackup", c.candidates[kBackup].location);
}

static void map_fields(Fields& f, plan::Journal& j) {
  f.field("token", j.token, Emit::kAlways);
  j.recorded = !j.token.empty();
  f.field("members", j.members, Emit::kAlways);
  f.field("formerMembers", j.former);
  f.field("target", j.target, Emit::kAlways);
  f.field("operations", j.operations);
  f.field("operation", j.operation);
  f.field("secrets", j.secrets);
  f.field("resizes", j.resizes);
  f.field("credential", j.credential);
  f.field("revision", j.revision);
  f.field("restore", j.restore);
  f.field("lastRestore", j.last_restore);
  f.field("move", j.move);
  f.field("foundingUID", j.founding_uid);
  f.field("previousImage", j.previous_image);
  f.field("restoreIDs", j.restore_ids);
  f.hex_id("lostTimeline", j.lost_timeline);
  f.choice("gate", j.gate, std::array{"Open", "UntilStandby", "UntilChecked"}, Emit::kIfSet);
  f.field("sourceChecks", j.source_checks);
  f.field("seeded", j.seeded);
  f.field("reseededBy", j.reseeded_by);
  f.field("ancestry", j.ancestry);
  StoreCheck check{j.store_search, j.candidates};
  f.field("storeCheck", check);
  j.store_search = check.search;
  j.candidates = check.candidates;
  f.field("envSecrets", j.env_secrets);
  f.field("envSecretChanges", j.env_secret_changes);
  f.field("finalBackupOutdated", j.final_backup_outdated);
}

// ---- status ----

void map_fields(Fields& f, Condition& c) {
  f.field("type", c.type, Emit::kAlways);
  f.field("status", c.status, Emit::kAlways);
  f.field("reason", c.reason, Emit::kAlways);
  f.field("message", c.message, Emit::kAlways);
  f.field("observedGeneration", c.observed_generation, Emit::kAlways);
  f.field("lastTransitionTime", c.last_transition_time, Emit::kAlways);
}

static void map_fields(Fields& f, MemberSummary& m) {
  f.field("name", m.name, Emit::kAlways);
  f.field("id", m.id);
  f.field("ready", m.ready, Emit::kAlways);
  f.field("role", m.role, Emit::kAlways);
  f.field("version", m.version);
  f.field("fairleadVersion", m.fairlead_version);
  f.field("volumeUID", m.volume_uid);
  f.field("reason", m.reason);
}

static void map_fields(Fields& f, plan::ReplicationState& s) {
  std::string timeline = hex(s.timeline());  // as fairleadctl prints it
  int64_t lag_seconds = s.lag_ms / 1000;
  const Emit lag = s.role == plan::Role::kStandby ? Emit::kAlways : Emit::kIfSet;
  f.choice("role", s.role, std::array{"Unknown", "Primary", "Standby", "Demoted"});
  f.field("timeline", timeline);
  f.field("lagSeconds", lag_seconds, lag);
  f.field("lagRevisions", s.lag_revisions, lag);
}

void map_fields(Fields& f, plan::ArchiveState& s) {
  f.field("pod", s.pod);
  f.field("location", s.location);
  f.time("firstRecoverableTime", s.first_ms);
  f.time("lastRecoverableTime", s.last_ms);
  f.seconds("lagSeconds", s.lag_ms);
  f.field("gaps", s.gaps);
  f.time("lastGapTime", s.last_gap_ms);
}

void map_fields(Fields& f, ClusterStatus& s) {
  f.field("observedGeneration", s.observed_generation, Emit::kAlways);
  f.hex_id("clusterID", s.journal.cluster_id.value);
  if (f.reading() || s.journal.recorded) f.field("intent", s.journal, Emit::kAlways);
  f.field("replicas", s.replicas, Emit::kAlways);
  f.field("readyReplicas", s.ready_replicas, Emit::kAlways);
  f.field("voters", s.voters, Emit::kAlways);
  f.field("selector", s.selector);
  f.field("leader", s.leader);
  f.field("quorum", s.quorum);
  f.field("version", s.version);
  f.field("fairleadVersion", s.fairlead_version);
  f.field("dbSize", s.db_size);
  f.field("members", s.members, Emit::kAlways);
  f.field("operatorLease", s.operator_lease);
  if (f.reading() || s.replication.timeline() != 0) f.field("replication", s.replication);
  f.field("archive", s.archive);
  f.field("plan.next", s.plan_next);
  f.field("plan.why", s.plan_why, s.plan_next.empty() ? Emit::kIfSet : Emit::kAlways);
  // This is a summary of intent.lastRestore, so the values read are discarded.
  plan::LastRestore last = s.journal.last_restore.value_or(plan::LastRestore());
  f.field("lastRestore.name", last.name);
  f.field("lastRestore.location", last.snapshot.location);
  f.time("lastRestore.snapshotTime", last.snapshot.time_ms);
  f.time("lastRestore.time", last.time_ms);
  f.field("conditions", s.conditions, Emit::kAlways);
}

void map_fields(Fields& f, MemberSpec& s) {
  f.field("clusterRef.name", s.cluster_name, Emit::kAlways);
  f.field("volumeName", s.volume_name, Emit::kAlways);
}

void map_fields(Fields& f, MemberStatus& s) {
  f.field("observedGeneration", s.observed_generation, Emit::kAlways);
  f.field("memberID", s.member_id);
  f.field("role", s.role);
  f.field("version", s.version);
  f.field("fairleadVersion", s.fairlead_version);
  f.field("dbSize", s.db_size);
  f.field("podUID", s.pod_uid);
  f.field("volumeUID", s.volume_uid);
  f.field("conditions", s.conditions, Emit::kAlways);
}

// ---- complete objects ----

static void map_fields(Fields& f, Meta& m) {
  f.field("metadata.name", m.name);
  f.field("metadata.namespace", m.name_space);
  f.field("metadata.uid", m.uid);
  f.field("metadata.resourceVersion", m.resource_version);
  f.field("metadata.generation", m.generation);
  f.field("metadata.finalizers", m.finalizers);
  m.terminating = !f.input("metadata.deletionTimestamp").is_null();
  for (const json& owner : f.input("metadata.ownerReferences")) {
    Status ignored;
    if (Fields o(owner, &ignored); o.input("controller") == true) o.field("uid", m.owner_uid);
  }
  if (m.name.empty()) f.reject("metadata.name", "required");
}

void map_fields(Fields& f, Cluster& c) {
  map_fields(f, c.meta);
  f.field("spec", c.spec);
  f.field("status", c.status);
  if (c.meta.name.size() > kNameLengthMax)
    f.reject("metadata.name", "must have at most " + std::to_string(kNameLengthMax) + " characters");
}

void map_fields(Fields& f, Member& m) {
  map_fields(f, m.meta);
  f.field("spec", m.spec);
  f.field("status", m.status);
}

Result<Meta> parse_meta(const json& object) { return parse<Meta>(object); }
Result<Cluster> parse_cluster(const json& object) { return parse<Cluster>(object); }
Result<Member> parse_member(const json& object) { return parse<Member>(object); }

bool Meta::has_finalizer(std::string_view wanted) const {
  return std::find(finalizers.begin(), finalizers.end(), wanted) != finalizers.end();
}

std::vector<Condition> merge_conditions(const std::vector<Condition>& previous, std::vector<Condition> next,
                                        const std::string& now_rfc3339) {
  for (Condition& condition : next) {
    condition.last_transition_time = now_rfc3339;
    for (const Condition& old : previous) {
      if (old.type == condition.type && old.status == condition.status && !old.last_transition_time.empty()) {
        condition.last_transition_time = old.last_transition_time;
      }
    }
  }
  return next;
}

}  // namespace fairlead::crd
