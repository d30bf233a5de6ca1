#include "operator/controller/convert.h"

#include <algorithm>

#include "operator/controller/container_status.h"
#include "operator/controller/objects.h"
#include "operator/controller/results.h"
#include "operator/controller/volumes.h"
#include "operator/crd/advice.h"
#include "operator/plan/plan.h"

namespace fairlead::ops {
namespace {

using kube::Json;

constexpr const char* kAddMember = "AddMember";
constexpr const char* kRemoveMember = "RemoveMember";
constexpr const char* kRecoverQuorum = "RecoverQuorum";
constexpr const char* kRestore = "Restore";
constexpr size_t kMessageBytesMax = 4096;  // the schema's limit for plan.why

int64_t bytes_of(const std::string& quantity) {
  const Result<int64_t> bytes = crd::parse_quantity(quantity);
  return bytes.is_ok() ? *bytes : 0;  // the parser of the CRD has refused it before
}

plan::OperationKind kind_of(const std::string& name) {
  return name == kAddMember      ? plan::OperationKind::kAddMember
         : name == kRemoveMember ? plan::OperationKind::kRemoveMember
         : name == kRestore      ? plan::OperationKind::kRestore
                                 : plan::OperationKind::kRecoverQuorum;
}
const char* kind_name(plan::OperationKind kind) {
  return kind == plan::OperationKind::kAddMember      ? kAddMember
         : kind == plan::OperationKind::kRemoveMember ? kRemoveMember
         : kind == plan::OperationKind::kRestore      ? kRestore
                                                      : kRecoverQuorum;
}

uint64_t id_of(const std::string& hex) {
  const Result<uint64_t> id = crd::parse_hex(hex);
  return id.is_ok() ? *id : 0;
}

std::string hex_or_empty(uint64_t id) { return id == 0 ? "" : crd::to_hex(id); }

std::string text_of(const crd::AutoCompaction& compaction) {
  return compaction.retention.empty() ? "" : compaction.mode + " " + compaction.retention;
}
crd::AutoCompaction compaction_of(const std::string& text) {
  const size_t space = text.find(' ');
  return text.empty() ? crd::AutoCompaction() : crd::AutoCompaction{text.substr(0, space), text.substr(space + 1)};
}

plan::Bootstrap to_plan(const crd::Bootstrap& b) {
  const plan::BootstrapMode mode = b.mode == "Discovery"      ? plan::BootstrapMode::kDiscovery
                                   : b.mode == "DNSSRV"       ? plan::BootstrapMode::kDnsSrv
                                   : b.mode == "JoinExisting" ? plan::BootstrapMode::kJoinExisting
                                                              : plan::BootstrapMode::kStatic;
  return {mode, b.endpoints, b.token, b.domain, b.service_name, b.cluster_domain};
}
crd::Bootstrap to_crd(const plan::Bootstrap& b) {
  const bool meets = b.mode == plan::BootstrapMode::kDiscovery;
  const char* mode = meets                                          ? "Discovery"
                     : b.mode == plan::BootstrapMode::kDnsSrv       ? "DNSSRV"
                     : b.mode == plan::BootstrapMode::kJoinExisting ? "JoinExisting"
                                                                    : "Static";
  return {mode, b.endpoints, b.token, meets && b.endpoints.empty(), b.domain, b.service_name, b.cluster_domain};
}

const char* role_of(const plan::MemberReport& m) {
  if (m.version.empty()) return "Unknown";  // it did not answer
  return m.learner ? "Learner" : m.leader ? "Leader" : "Follower";
}

// Pods of the first release have the state among their arguments, where nobody can change it.
void read_start_state(const Json& pod, plan::Pod* p) {
  const std::string marked = kube::string_at(pod, {"metadata", "annotations", kAnnotationState});
  p->state = marked == "new" ? plan::StartState::kNew : plan::StartState::kExisting;
  if (!marked.empty()) return;
  p->state_fixed = true;
  for (const Json& c : kube::at(pod, {"spec", "containers"})) {
    for (const Json& argument : kube::at(c, {"args"})) {
      if (argument == "--initial-cluster-state=new") p->state = plan::StartState::kNew;
    }
  }
}

plan::PodSpec served_of(const Json& s) {
  return {kube::string_at(s, {"image"}), ops::text_of(kube::at(s, {"resources"})),
          kube::string_at(s, {"autoCompaction"}), ops::text_of(kube::at(s, {"pods"})),
          kube::bool_at(s, {"fixPermissions"})};
}
Json served_json(const plan::PodSpec& s) {
  return {{"image", s.image},
          {"resources", json_of(s.resources)},
          {"autoCompaction", s.auto_compaction},
          {"pods", json_of(s.pods)},
          {"fixPermissions", s.fix_permissions}};
}

void read_restores(const crd::Journal& journal, plan::Journal* out) {
  if (const Json& r = journal.restore; !r.is_null()) {
    out->restore = plan::Restore{kube::string_at(r, {"name"}), kube::string_at(r, {"uid"}), {}, snapshot_at(r)};
    out->restore->member.name = kube::string_at(r, {"member"});
    out->restore->member.member_uid = kube::string_at(r, {"memberUID"});
    out->restore->member.volume_uid = kube::string_at(r, {"volumeUID"});
  }
  if (const Json& r = journal.last_restore; !r.is_null()) {
    out->last_restore = plan::LastRestore{kube::string_at(r, {"name"}), kube::string_at(r, {"uid"}),
                                          time_at(r, {"time"}), snapshot_at(r).value_or(plan::Snapshot())};
  }
}

void write_restores(const plan::Journal& journal, crd::Journal* out) {
  if (const std::optional<plan::Restore>& r = journal.restore) {
    out->restore = {{"name", r->name}, {"uid", r->uid}, {"member", r->member.name}};
    if (r->member.bound())
      out->restore.update({{"memberUID", r->member.member_uid}, {"volumeUID", r->member.volume_uid}});
    if (r->snapshot) out->restore["snapshot"] = to_json(*r->snapshot);
  }
  if (const std::optional<plan::LastRestore>& r = journal.last_restore) {
    out->last_restore = {{"name", r->name}, {"uid", r->uid}, {"snapshot", to_json(r->snapshot)}};
    put_time(out->last_restore, "time", r->time_ms);
  }
}

}  // namespace

plan::Transport transport_of(const std::string& protocol) {
  return protocol == "HTTPS"  ? plan::Transport::kTls
         : protocol == "Both" ? plan::Transport::kBoth
                              : plan::Transport::kPlain;
}
const char* protocol_of(plan::Transport transport) {
  return transport == plan::Transport::kTls ? "HTTPS" : transport == plan::Transport::kBoth ? "Both" : "HTTP";
}

// nlohmann's objects are sorted by key, so equal resources give equal text.
std::string text_of(const Json& object) { return object.empty() ? "" : object.dump(); }
Json json_of(const std::string& text) { return text.empty() ? Json::object() : Json::parse(text, nullptr, false); }

plan::Target to_plan(const crd::JournalTarget& t) {
  return {t.replicas,
          t.image,
          bytes_of(t.storage_size),
          t.storage_class_name,
          text_of(t.resources),
          t.fix_permissions,
          bytes_of(t.quota),
          text_of(t.auto_compaction),
          to_plan(t.bootstrap),
          text_of(t.scheduling),
          t.grown,
          transport_of(t.peers),
          transport_of(t.clients),
          text_of(t.pods)};
}

// Without an image of its own a cluster keeps the one that it was made with: a new operator restarts nothing.
plan::Target to_plan(const crd::ClusterSpec& s, const crd::Journal& journal, const Defaults& defaults) {
  const std::string& made_with = journal.recorded ? journal.target.image : defaults.image;
  plan::Bootstrap bootstrap = to_plan(s.bootstrap);
  if (bootstrap.mode == plan::BootstrapMode::kDnsSrv) {
    bootstrap.cluster_domain = journal.recorded ? journal.target.bootstrap.cluster_domain : defaults.cluster_domain;
  }
  const int64_t size = bytes_of(s.storage.size);
  const plan::Transport peers = s.tls.mode == "Off" ? plan::Transport::kPlain : plan::Transport::kTls;
  const int64_t quota = journal.recorded ? bytes_of(journal.target.quota) : plan::quota_for(size);
  return {s.replicas,
          s.image.empty() ? made_with : s.image,
          size,
          s.storage.storage_class_name,
          text_of(s.resources),
          s.storage.fix_permissions,
          quota,
          text_of(s.auto_compaction),
          std::move(bootstrap),
          text_of(s.scheduling),
          journal.recorded && journal.target.grown,
          peers,
          peers == plan::Transport::kTls && s.tls.allow_http ? plan::Transport::kBoth : peers,
          text_of(s.pods)};
}

plan::Journal to_plan(const crd::Journal& journal, const std::string& cluster_id) {
  plan::Journal out;
  out.recorded = journal.recorded;
  out.token = journal.token;
  out.target = to_plan(journal.target);
  out.cluster_id = ClusterId(id_of(cluster_id));
  for (const crd::JournalMember& m : journal.members) {
    plan::JournalMember& member = out.members.emplace_back();
    member = {m.name, m.member_uid,  m.volume_uid, MemberId(id_of(m.member_id)), m.started, m.joined,
              {},     m.left_behind, m.outside};
    if (!m.placed_by.is_null()) member.placed_by = text_of(m.placed_by);
    if (!m.served.is_null()) member.served = served_of(m.served);
    member.updating = m.updating;
  }
  for (const crd::FormerMember& m : journal.former) {
    out.former.push_back({m.name, MemberId(id_of(m.member_id)), m.keep_volume, m.scratch});
  }
  out.operations = static_cast<uint64_t>(journal.operations);
  out.secrets = journal.secrets;
  out.resizes = journal.resizes;
  out.credential = journal.credential;
  out.revision = journal.revision;
  out.founding_uid = journal.founding_uid;
  out.previous_image = journal.previous_image;
  out.restore_ids = journal.restore_ids;
  out.move = {kube::string_at(journal.move, {"member"}), time_at(journal.move, {"time"}),
              kube::string_at(journal.move, {"nodes"})};
  read_restores(journal, &out);
  if (const crd::Operation& op = journal.operation; !op.kind.empty()) {
    const Result<int64_t> deadline = crd::parse_rfc3339(op.deadline);
    out.operation = plan::Operation{kind_of(op.kind), op.member,  op.reason, deadline.is_ok() ? *deadline : 0,
                                    op.survivor,      op.replaces};
  }
  return out;
}

crd::Journal to_crd(const plan::Journal& journal) {
  crd::Journal out;
  out.recorded = journal.recorded;
  out.token = journal.token;
  for (const plan::JournalMember& m : journal.members) {
    out.members.push_back({m.name, m.member_uid, m.volume_uid, hex_or_empty(m.id.value), m.started, m.joined,
                           m.placed_by ? json_of(*m.placed_by) : Json(), m.left_behind, m.outside,
                           m.served ? served_json(*m.served) : Json(), m.updating});
  }
  for (const plan::FormerMember& m : journal.former) {
    out.former.push_back({m.name, hex_or_empty(m.id.value), m.keep_volume, m.scratch});
  }
  const plan::Target& t = journal.target;
  out.target = {t.replicas,
                t.image,
                crd::format_quantity(t.storage_size_bytes),
                t.storage_class,
                json_of(t.resources),
                t.fix_permissions,
                t.quota_bytes == 0 ? "" : crd::format_quantity(t.quota_bytes),
                compaction_of(t.auto_compaction),
                to_crd(t.bootstrap),
                json_of(t.scheduling),
                t.grown,
                protocol_of(t.peers),
                protocol_of(t.clients),
                json_of(t.pods)};
  out.operations = static_cast<int64_t>(journal.operations);
  out.secrets = journal.secrets;
  out.resizes = journal.resizes;
  out.credential = journal.credential;
  out.revision = journal.revision;
  out.founding_uid = journal.founding_uid;
  out.previous_image = journal.previous_image;
  out.restore_ids = journal.restore_ids;
  if (const plan::Move& move = journal.move; move.time_ms != 0)
    out.move = {{"member", move.member}, {"time", kube::format_time(move.time_ms)}, {"nodes", move.nodes}};
  write_restores(journal, &out);
  if (journal.operation) {
    const plan::Operation& op = *journal.operation;
    out.operation = {kind_name(op.kind), op.member,  op.reason, op.deadline_ms == 0 ? "" : crd::rfc3339(op.deadline_ms),
                     op.survivor,        op.replaces};
  }
  return out;
}

plan::Cluster to_plan(const crd::Cluster& c, const Defaults& defaults) {
  plan::Cluster out;
  out.name_space = c.meta.name_space;
  out.name = c.meta.name;
  out.uid = c.meta.uid;
  out.resource_version = c.meta.resource_version;
  out.generation = c.meta.generation;
  out.terminating = c.meta.terminating;
  out.has_finalizer = c.meta.has_finalizer(crd::kClusterFinalizer);
  out.orphaned = c.meta.has_finalizer("orphan");
  out.spec = to_plan(c.spec, c.status.journal, defaults);
  out.quota_for_size = plan::quota_for(out.spec.storage_size_bytes);
  out.paused = c.spec.paused;
  out.has_store = c.spec.has_store;
  out.begins_with_restore = c.spec.bootstrap.mode == kRestore;  // then as kStatic
  out.restores_total_loss = c.spec.total_loss == "RestoreLatestVerified";
  out.restores_earlier_data = c.spec.restore_if_exists || out.restores_total_loss;
  out.deletion_protection = c.spec.deletion_protection;
  out.reclaim = c.spec.storage.reclaim == "Retain" ? plan::Reclaim::kRetain : plan::Reclaim::kDelete;
  out.journal = to_plan(c.status.journal, c.status.cluster_id);
  return out;
}

plan::Member member_to_plan(const crd::Meta& meta, const Json& member) {
  return {meta.name,
          meta.uid,
          meta.resource_version,
          meta.owner_uid,
          meta.terminating,
          meta.has_finalizer(crd::kMemberFinalizer),
          cluster_uid_of(member),
          MemberId(id_of(kube::string_at(member, {"status", "memberID"}))),
          kube::string_at(member, {"status", "volumeUID"})};
}

plan::Volume volume_to_plan(const Json& claim) {
  plan::Volume v;
  v.name = kube::name_of(claim);
  v.uid = kube::uid_of(claim);
  v.resource_version = kube::resource_version_of(claim);
  const auto labels = kube::labels_of(claim);
  if (const auto it = labels.find(kLabelMemberUid); it != labels.end()) v.member_uid = it->second;
  if (const auto it = labels.find(kLabelClusterUid); it != labels.end()) v.cluster_uid = it->second;
  v.terminating = kube::is_terminating(claim);
  v.requested_bytes = bytes_of(kube::string_at(claim, {"spec", "resources", "requests", "storage"}));
  v.capacity_bytes = bytes_of(kube::string_at(claim, {"status", "capacity", "storage"}));
  const Json& asked = kube::at(claim, {"metadata", "annotations"});  // volumes of earlier operators have none
  const std::string size = kube::string_at(asked, {kAnnotationSize});
  v.asked_bytes = size.empty() ? v.requested_bytes : bytes_of(size);
  v.storage_class = kube::at(asked, {kAnnotationClass}).is_string()
                        ? kube::string_at(asked, {kAnnotationClass})
                        : kube::string_at(claim, {"spec", "storageClassName"});
  v.labels = read_volume_labels(claim);
  v.grow_requested_ms = time_at(asked, {kAnnotationGrowRequested});
  if (v.grow_requested_ms == 0) v.grow_requested_ms = time_at(condition_of(claim, "Resizing"), {"lastTransitionTime"});
  const std::string phase = kube::string_at(claim, {"status", "phase"});
  v.phase = phase == "Bound"  ? plan::VolumePhase::kBound
            : phase == "Lost" ? plan::VolumePhase::kLost
                              : plan::VolumePhase::kPending;
  return v;
}

plan::Pod pod_to_plan(const Json& pod, int64_t now_ms) {
  plan::Pod p;
  p.name = kube::name_of(pod);
  p.uid = kube::uid_of(pod);
  p.resource_version = kube::resource_version_of(pod);
  p.owner_uid = kube::string_at(kube::controller_of(pod), {"uid"});
  p.terminating = kube::is_terminating(pod);
  const std::string phase = kube::string_at(pod, {"status", "phase"});
  p.phase = phase == "Running"     ? plan::PodPhase::kRunning
            : phase == "Succeeded" ? plan::PodPhase::kSucceeded
            : phase == "Failed"    ? plan::PodPhase::kFailed
            : phase == "Unknown"   ? plan::PodPhase::kUnknown
                                   : plan::PodPhase::kPending;
  for (const Json& c : kube::at(pod, {"status", "conditions"})) {
    if (kube::string_at(c, {"type"}) == "Ready") p.ready = kube::string_at(c, {"status"}) == "True";
  }
  p.template_id = kube::string_at(pod, {"metadata", "annotations", kAnnotationTemplate});
  read_container_status(pod, now_ms, &p);
  p.cluster_uid = cluster_uid_of(pod);
  p.node = kube::string_at(pod, {"spec", "nodeName"});
  p.image = kube::string_at(pod, {"metadata", "annotations", kAnnotationImage});
  if (p.image.empty())
    p.image = kube::string_at(own_container(kube::at(pod, {"spec", "containers"}), "fairlead"), {"image"});
  const Protocols protocols = protocols_of(pod);
  p.peers = transport_of(protocols.peers);
  p.clients = transport_of(protocols.clients);
  p.created_ms = time_at(pod, {"metadata", "creationTimestamp"});
  p.gone_by_ms = time_at(pod, {"metadata", "deletionTimestamp"});
  read_start_state(pod, &p);
  p.voter = kube::string_at(pod, {"metadata", "labels", kLabelVoter}) == "true";
  p.certificates = kube::string_at(pod, {"metadata", "annotations", kAnnotationCertificates});
  return p;
}

namespace {

std::vector<crd::Condition> conditions_of(const plan::Report& report) {
  std::vector<crd::Condition> out;
  for (const plan::Condition& c : report.conditions) {
    std::string message = c.message.substr(0, kMessageBytesMax), runbook = crd::advice_for(c.reason).runbook;
    if (runbook.empty() && c.type == "Stalled" && c.status == plan::Truth::kTrue)
      runbook = "docs/kubernetes/conditions.md";
    if (!runbook.empty()) message += std::string(crd::kRunbookPrefix) + runbook;
    out.push_back({c.type, std::string(plan::truth_name(c.status)), c.reason, message, report.observed_generation, ""});
  }
  return out;
}

}  // namespace

crd::ClusterStatus make_status(const plan::Report& report, const plan::Journal& journal, const plan::Decision& decision,
                               const crd::Cluster& previous, int64_t now_ms) {
  crd::ClusterStatus s;
  s.observed_generation = report.observed_generation;
  s.cluster_id = hex_or_empty(journal.cluster_id.value);
  s.journal = to_crd(journal);
  s.replicas = report.replicas;
  s.ready_replicas = report.ready_replicas;
  s.voters = report.voters;
  s.selector = cluster_selector(previous.meta.name);
  s.operator_lease = previous.status.operator_lease;
  s.leader = report.leader;
  s.quorum = std::to_string(report.ready_replicas) + "/" + std::to_string(report.voters) + " (needs " +
             std::to_string(plan::quorum(report.voters)) + ")";
  s.version = report.version;
  s.fairlead_version = report.fairlead_version;
  if (report.db_size_bytes != 0) s.db_size = crd::human_size(report.db_size_bytes);
  for (const plan::MemberReport& m : report.members) {
    s.members.push_back({m.name, hex_or_empty(m.id.value), m.healthy, role_of(m), m.version, m.volume_uid, m.reason,
                         m.fairlead_version});
  }
  if (const std::optional<plan::LastRestore>& last = journal.last_restore) {
    s.last_restore["name"] = last->name;
    if (!last->snapshot.location.empty()) s.last_restore["location"] = last->snapshot.location;
    put_time(s.last_restore, "snapshotTime", last->snapshot.time_ms);
    put_time(s.last_restore, "time", last->time_ms);
  }
  s.plan_next = decision.action ? plan::describe(decision.action->change) : "None";
  s.plan_why = decision.why.substr(0, kMessageBytesMax);
  s.conditions = crd::merge_conditions(previous.status.conditions, conditions_of(report), crd::rfc3339(now_ms));
  return s;
}

crd::MemberStatus make_member_status(const plan::MemberReport& report, const crd::Member& previous, int64_t now_ms) {
  crd::MemberStatus s;
  s.observed_generation = previous.meta.generation;
  s.member_id = hex_or_empty(report.id.value);
  s.role = role_of(report);
  s.version = report.version;
  s.fairlead_version = report.fairlead_version;
  if (report.db_size_bytes != 0) s.db_size = crd::human_size(report.db_size_bytes);
  s.pod_uid = report.pod_uid;
  s.volume_uid = report.volume_uid;
  s.conditions = crd::merge_conditions(
      previous.status.conditions,
      {{"Ready", report.healthy ? "True" : "False", report.reason, report.message, previous.meta.generation, ""}},
      crd::rfc3339(now_ms));
  return s;
}

}  // namespace fairlead::ops
