#include "operator/kubectl/diagnosis.h"

#include <chrono>
#include <iostream>

#include "base/text.h"
#include "operator/crd/advice.h"

namespace fairlead::kubectl {
namespace {

Diagnosis explain(const Target& target, const char* type) {
  std::string reason = string_at(condition(target.cluster, type), {"reason"}),
              cause = explanation(target.cluster, type);
  cause = cause.substr(0, cause.rfind(crd::kRunbookPrefix));
  const bool is_symptom = reason == "MemberNotHealthy" || reason == "QuorumLost" || reason == "WriteProbeFailed" ||
                          reason == "Unreachable" || reason == "Bootstrapping";
  std::string member, node;
  for (const Json& one : at(target.cluster, {"status", "members"})) {
    const std::string own = string_at(one, {"reason"});
    if (own != reason && !(is_symptom && !crd::advice_for(own).runbook.empty())) continue;
    member = string_at(one, {"name"});
    const Result<Json> pod = target.api.get(kube::gvr::kPods, {target.ns, member});
    if (pod.is_ok()) node = string_at(*pod, {"spec", "nodeName"});
    if (own != reason && cause.find(" node " + node) == std::string::npos)
      cause = own + ": " + member + (node.empty() ? "" : " on node " + node) + "; " + cause;
    reason = own;
    break;
  }
  crd::Advice advice = crd::advice_for(reason);
  advice.command = replace_all(advice.command, "{cluster}", target.name);
  advice.command =
      replace_all(advice.command, "{member}", member.empty() ? "-l fairlead.io/cluster=" + target.name : member);
  advice.command = replace_all(advice.command, "{node}", node);
  return {cause, "kubectl -n " + target.ns + " " + advice.command,
          advice.runbook.empty() ? "docs/kubernetes/conditions.md" : advice.runbook};
}

// The operator renews its Lease every few seconds. The rest of the limit allows for clocks that differ.
bool operator_is_gone(const Target& target) {
  constexpr std::chrono::seconds kLeaseAgeMax{45};
  const std::string key = string_at(target.cluster, {"status", "operatorLease"});
  if (key.empty()) return false;
  const Result<Json> lease = target.api.get(kube::gvr::kLeases, kube::ObjectKey::parse(key));
  if (lease.code() == Code::kNotFound) return true;
  if (!lease.is_ok()) {
    std::cerr << "warning: cannot check whether the operator is running, so the status may be stale: "
              << lease.status().message() << "\n";
    return false;
  }
  const Result<int64_t> renewed_ms = kube::parse_time(string_at(*lease, {"spec", "renewTime"}));
  return renewed_ms.is_ok() &&
         std::chrono::system_clock::now().time_since_epoch() - std::chrono::milliseconds(*renewed_ms) > kLeaseAgeMax;
}

}  // namespace

bool is_abnormal(const Json& one) {
  const std::string type = string_at(one, {"type"}), reason = string_at(one, {"reason"});
  if (one.is_null() || reason == "NotRequested" || reason == "NoneYet" || reason == "SingleMember" ||
      reason == "ScaledToZero")
    return false;
  const bool normally_false = type == "Stalled" || type == "Degraded" || type == "Reconciling" || type == "EarlierData";
  return string_at(one, {"status"}) != (normally_false ? "False" : "True");
}

std::string schedule_problem(const Json& schedule) {
  for (const char* type : {"Ready", "LastBackupSucceeded", "RestoreVerified"})
    if (const Json& one = condition(schedule, type); is_abnormal(one) && string_at(one, {"reason"}) != "BackupFailed")
      return explanation(schedule, type);
  return "";
}

std::optional<Diagnosis> stale_status(const Target& target) {
  const bool gone = operator_is_gone(target);
  if (!gone && status_is_current(target.cluster)) return std::nullopt;
  return Diagnosis{gone ? "the operator is not running, so the status is out of date"

                        : "the operator has not observed this spec yet; if this persists, check that it is running and "
                          "watches this namespace",
                   "kubectl get deployments,pods --all-namespaces -l app.kubernetes.io/name=fairlead-operator",
                   "docs/kubernetes/runbooks.md#the-operator-is-gone"};
}

std::optional<Diagnosis> diagnose(const Target& target) {
  if (string_at(condition(target.cluster, "Ready"), {"reason"}) == "ScaledToZero") {
    return Diagnosis{explanation(target.cluster, "Ready"),
                     "kubectl fairlead hibernate --undo -n " + target.ns + " " + target.name,
                     "docs/kubernetes/clusters.md#change-the-size"};
  }
  for (const char* type :
       {"Stalled", "Ready", "EarlierData", "SpaceAvailable", "SpecAccepted", "Replicating", "Archiving", "PairHealthy"})
    if (is_abnormal(condition(target.cluster, type))) return explain(target, type);
  const Result<Objects> schedules = target.list(kSchedules);
  for (const Json& schedule : schedules.is_ok() ? *schedules : Objects()) {
    if (const std::string problem = schedule_problem(schedule); !problem.empty())
      return Diagnosis{"schedule " + name_of(schedule) + ": " + problem,
                       "kubectl -n " + target.ns + " describe flbs/" + name_of(schedule),
                       "docs/kubernetes/conditions.md#backups-schedules-and-restores"};
  }
  for (const char* type : {"FaultTolerant", "VolumesProtected", "PodsCurrent"})
    if (is_abnormal(condition(target.cluster, type))) return explain(target, type);
  return std::nullopt;
}

}  // namespace fairlead::kubectl
