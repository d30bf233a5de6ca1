// Services and the PodDisruptionBudget.
#include <algorithm>

#include "base/planted.h"
#include "base/units.h"
#include "operator/plan/round.h"

namespace fairlead::plan {
namespace {

// Returns false and adds a Block if the object has a different owner or is being deleted.
template <typename Object>
bool usable(Round& r, const std::optional<Object>& object, const std::string& what, const char* foreign_reason) {
  if (!object) return true;
  if (object->owner_uid != r.cluster.uid && !PLANTED(kOperatorTakesForeign)) {
    r.block("", foreign_reason, what + " already exists and is not owned by this cluster; rename one of them",
            {rule::kCheckOwnership}, true);
    return false;
  }
  if (object->terminating) {
    r.block("", "ObjectTerminating", what + " is being deleted and will be recreated", {rule::kTerminatingIsNotGone},
            false);
    return false;
  }
  return true;
}

template <typename Apply>
void apply_service(Round& r, const std::optional<Service>& service, const std::string& name, const char* reason,
                   const char* text, std::vector<int> rules) {
  if (!usable(r, service, "Service " + name, "ServiceForeign") || (service && service->as_wanted)) return;
  r.act(Apply{ref(name, service)}, reason, text, std::move(rules));
}

bool quorum_ready(const Round& r) {
  const auto ready = [&](const JournalMember& m) {
    const Pod* pod = own_pod(r.o, m);
    return pod != nullptr && pod->ready;
  };
  const std::vector<JournalMember>& members = r.journal.members;
  return std::count_if(members.begin(), members.end(), ready) >= quorum(static_cast<int>(members.size()));
}

// An unknown role or an unusable Secret prevents the operator from applying spec.auth, but does not protect the data.
bool may_lack_auth(const Round& r) {
  const Auth& auth = r.o.auth;
  if (auth_is_due(r)) return true;
  if (!auth.wanted || auth.enabled || !r.journal.credential.empty() || runs_outside(r.journal)) return false;
  if (r.o.replication.role == Role::kUnknown) return !r.cluster.starts_as_standby;
  return !auth.error.empty() && !follows_source(r.o);
}

// A cluster of one or two cannot lose a member without downtime, but a budget that forbids this would block node drains
// forever.
int min_available(const Round& r, int voters) {
  if (hibernated(r.journal)) return 0;
  const bool small = voters <= 2 && r.journal.target.replicas <= 2 && !r.journal.operation;
  return small ? voters - 1 : quorum(voters);
}

}  // namespace

void apply_peer_service(Round& r) {
  apply_service<ApplyPeerService>(r, r.o.peer_service, peer_service_name(r.cluster.name), "PeerService",
                                  "applying the headless Service that gives members their DNS names",
                                  {rule::kPeersAlwaysResolve});
}

// The Service routes only to ready pods. A quorum of ready pods is therefore enough to create it, even if a
// NetworkPolicy prevents the operator from reaching them. With spec.auth, it also waits until clients need a login.
void apply_client_service(Round& r) {
  if (cluster_ids_differ(r.o) || (!r.journal.cluster_id && !quorum_ready(r))) return;
  if (!r.o.client_service && may_lack_auth(r)) return;
  apply_service<ApplyClientService>(r, r.o.client_service, client_service_name(r.cluster.name), "ClientService",
                                    "applying the client Service now that the cluster is formed", {rule::kNewOnlyOnce});
}

void apply_budget(Round& r) {
  const std::string name = budget_name(r.cluster.name);
  const int listed = live_voters(r.o), planned = static_cast<int>(r.journal.members.size());
  const int voters = PLANTED(kOperatorBudgetLate) && listed != 0 ? listed : std::max(listed, planned);
  const int wanted = min_available(r, voters);
  if (!usable(r, r.o.budget, "PodDisruptionBudget " + name, "BudgetForeign")) return;
  if (r.o.budget && r.o.budget->as_wanted && r.o.budget->min_available == wanted) return;
  r.act(ApplyBudget{ref(name, r.o.budget), wanted}, "Budget",
        "applying the PodDisruptionBudget: at least " + std::to_string(wanted) + " of " +
            format_count(voters, "voter") + " must remain available",
        {rule::kBudgetCountsVoters});
}

}  // namespace fairlead::plan
