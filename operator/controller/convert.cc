#include "operator/controller/convert.h"

#include "base/text.h"
#include "base/units.h"
#include "operator/controller/container_status.h"
#include "operator/controller/jobs.h"
#include "operator/controller/objects.h"
#include "operator/controller/results.h"
#include "operator/controller/volumes.h"
#include "operator/crd/advice.h"
#include "operator/plan/plan.h"

namespace fairlead::ops {
namespace {

using kube::Json;

constexpr size_t kMessageBytesMax = 4096;  // the schema's limit for plan.why

int64_t bytes_of(const std::string& quantity) {
  const Result<int64_t> bytes = crd::parse_quantity(quantity);
  return bytes.is_ok() ? *bytes : 0;  // the parser of the CRD has refused it before
}

std::string hex_or_empty(uint64_t id) { return id == 0 ? "" : crd::to_hex(id); }

const char* role_of(const plan::MemberReport& m) {
  if (m.version.empty()) return "Unknown";  // it did not answer
  return m.learner ? "Learner" : m.leader ? "Leader" : "Follower";
}

// Pods of the first release have the state among their arguments, which cannot be changed.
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

}  // namespace

plan::Transport transport_of(const std::string& protocol) {
  for (const plan::Transport transport : {plan::Transport::kBoth, plan::Transport::kTls})
    if (protocol == protocol_of(transport)) return transport;
  return plan::Transport::kPlain;
}
const char* protocol_of(plan::Transport transport) { return crd::kProtocols.at(static_cast<size_t>(transport)); }

// Without an image of its own a cluster keeps the one that it was made with: a new operator restarts nothing.
plan::Target to_plan(const crd::ClusterSpec& s, const plan::Journal& journal, const Defaults& defaults) {
  plan::Target t = s.target;
  if (t.image.empty()) t.image = journal.recorded ? journal.target.image : defaults.image;
  if (t.bootstrap.mode == plan::BootstrapMode::kDnsSrv) {
    t.bootstrap.cluster_domain = journal.recorded ? journal.target.bootstrap.cluster_domain : defaults.cluster_domain;
  }
  if (journal.env_secret_changes != 0) {  // The annotation makes the pods outdated.
    Json pods = crd::json_of(t.pods);
    pods["annotations"]["fairlead.io/secret-changes"] = std::to_string(journal.env_secret_changes);
    t.pods = crd::text_of(pods);
  }
  t.quota_bytes = journal.recorded ? journal.target.quota_bytes : plan::quota_for(t.storage_size_bytes);
  t.grown = journal.recorded && journal.target.grown;
  t.peers = s.tls.mode == crd::TlsMode::kOff ? plan::Transport::kPlain : plan::Transport::kTls;
  t.clients = t.peers == plan::Transport::kTls && s.tls.allow_http ? plan::Transport::kBoth : t.peers;
  return t;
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
  if (!c.spec.limits.empty()) out.limits = c.spec.limits;
  out.has_store = !c.spec.store.empty();
  out.store_id = plan::short_hash(c.spec.store + crd::text_of(c.spec.jobs));
  out.begins_with_restore = c.spec.begins_with_restore;
  if (c.spec.begins_with_restore) out.bootstrap_id = "bootstrap-" + plan::short_hash(c.spec.restore_source);
  out.restores_volume = crd::json_of(c.spec.restore_source).contains("dataVolume");
  out.has_bootstrap_source = !c.spec.restore_source.empty();
  out.restores_total_loss = c.spec.restores_total_loss;
  out.restores_earlier_data = c.spec.restore_if_exists || out.restores_total_loss;
  out.deletion_protection = c.spec.deletion_protection;
  out.reclaim = c.spec.reclaim;
  out.archives = c.spec.continuous.has_value();
  if (const std::optional<crd::ReplicationSpec>& r = c.spec.replication) {
    out.source = r->source.archive_path.empty() ? plan::SourceKind::kCluster : plan::SourceKind::kArchive;
    out.starts_as_standby = r->starts_as_standby;
  }
  out.journal = c.status.journal;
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
          MemberId(parse_integer<uint64_t>(kube::string_at(member, {"status", "memberID"}), 16).value_or(0)),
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
  p.ready = is_condition_true(pod, "Ready");
  p.template_id = kube::string_at(pod, {"metadata", "annotations", kAnnotationTemplate});
  read_container_status(pod, now_ms, &p);
  p.cluster_uid = cluster_uid_of(pod);
  p.node = kube::string_at(pod, {"spec", "nodeName"});
  p.image = kube::string_at(pod, {"metadata", "annotations", kAnnotationImage});
  if (p.image.empty())
    p.image = kube::string_at(main_container(kube::at(pod, {"spec", "containers"}), "fairlead"), {"image"});
  const Protocols protocols = protocols_of(pod);
  p.peers = protocols.peers;
  p.clients = protocols.clients;
  p.created_ms = time_at(pod, {"metadata", "creationTimestamp"});
  p.gone_by_ms = time_at(pod, {"metadata", "deletionTimestamp"});
  read_start_state(pod, &p);
  p.voter = kube::string_at(pod, {"metadata", "labels", kLabelVoter}) == "true";
  p.gated = kube::string_at(pod, {"metadata", "annotations", kAnnotationGate}) == "closed";
  p.limits = kube::string_at(pod, {"metadata", "annotations", kAnnotationLimits});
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
  s.journal = journal;
  s.replicas = report.replicas;
  s.ready_replicas = report.ready_replicas;
  s.voters = report.voters;
  s.selector = cluster_selector(previous.meta.name);
  s.operator_lease = previous.status.operator_lease;
  s.leader = report.leader;
  s.replication = report.replication;
  s.archive = report.archive;
  // The recoverable times matter most when the archiver is down, too.
  if (s.archive && s.archive->pod.empty() && previous.status.archive &&
      previous.status.archive->location.starts_with(
          store_url(crd::json_of(previous.spec.store), previous.meta.name_space))) {
    s.archive = previous.status.archive;
    s.archive->pod.clear();
  }
  s.quorum = std::to_string(report.ready_replicas) + "/" + std::to_string(report.voters) + " (needs " +
             std::to_string(plan::quorum(report.voters)) + ")";
  s.version = report.version;
  // The last known version is kept while all members are down, because it restricts where their pods can run.
  s.fairlead_version = report.fairlead_version.empty() ? previous.status.fairlead_version : report.fairlead_version;
  if (report.db_size_bytes != 0) s.db_size = format_bytes(report.db_size_bytes);
  for (const plan::MemberReport& m : report.members) {
    s.members.push_back({m.name, hex_or_empty(m.id.value), m.healthy, role_of(m), m.version, m.volume_uid, m.reason,
                         m.fairlead_version});
  }
  s.plan_next = decision.action ? plan::describe(decision.action->change) : "None";
  s.plan_why = decision.why.substr(0, kMessageBytesMax);
  s.conditions = crd::merge_conditions(previous.status.conditions, conditions_of(report), kube::format_time(now_ms));
  return s;
}

crd::MemberStatus make_member_status(const plan::MemberReport& report, const crd::Member& previous, int64_t now_ms) {
  crd::MemberStatus s;
  s.observed_generation = previous.meta.generation;
  s.member_id = hex_or_empty(report.id.value);
  s.role = role_of(report);
  s.version = report.version;
  s.fairlead_version = report.fairlead_version;
  if (report.db_size_bytes != 0) s.db_size = format_bytes(report.db_size_bytes);
  s.pod_uid = report.pod_uid;
  s.volume_uid = report.volume_uid;
  s.conditions = crd::merge_conditions(
      previous.status.conditions,
      {{"Ready", report.healthy ? "True" : "False", report.reason, report.message, previous.meta.generation, ""}},
      kube::format_time(now_ms));
  return s;
}

}  // namespace fairlead::ops
