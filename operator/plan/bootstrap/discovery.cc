// Bootstrap mode Discovery. The initial members register in another cluster, the registry, as with etcd's
// --discovery-token. The cluster size must be stored there first. Without external endpoints, a single-member
// FairleadCluster is the registry until this cluster has formed. A v2 URL (discovery_url.h) already has a size.
#include <algorithm>

#include "base/units.h"
#include "operator/plan/discovery_url.h"
#include "operator/plan/round.h"

namespace fairlead::plan {
namespace {

constexpr TimeMs kRegistryCheckMs = 2000;

// Returns true when the embedded discovery cluster is ready.
bool registry_serves(Round& r) {
  const std::optional<RegistryCluster>& registry = r.o.registry_cluster;
  const std::string name = registry_name(r.cluster.name);
  if (!registry) {
    r.act(CreateRegistry{name}, "DiscoveryStarted", "creating the embedded discovery service",
          {rule::kNewOnlyOnce, rule::kIntentBeforeEffect});
    return false;
  }
  if (registry->owner_uid != r.cluster.uid) {
    r.block("", "RegistryForeign",
            "FairleadCluster " + name + " already exists and is not owned by this cluster; rename one of them",
            {rule::kCheckOwnership}, true);
  } else if (registry->terminating) {
    r.block("", "ObjectTerminating", name + " is being deleted and will be recreated", {rule::kTerminatingIsNotGone},
            false);
  } else if (!registry->ready && !registry->as_wanted) {
    r.act(DeleteRegistry{ref(name, registry)}, "DiscoveryCorrected",
          "recreating the discovery service, which is not ready and has an outdated spec", {rule::kSpecIsLatched});
  } else if (!registry->ready) {
    r.block("", "DiscoveryStarting", "the initial members start when FairleadCluster " + name + " is ready",
            {rule::kNewOnlyOnce}, false);
    r.wake_at(r.o.now_ms + kRegistryCheckMs);
  } else {
    return true;
  }
  return false;
}

// The operator never writes the size to a URL, because that would hide a mistyped one.
void check_url(Round& r) {
  const Registry& registry = r.o.registry;
  const std::string field = "spec.bootstrap.discovery.url", size = std::to_string(r.journal.members.size());
  const std::string remedy = "set a new URL for a cluster of size " + size;
  if (registry.full) {
    r.block("", "DiscoveryFull",
            registry.error + " at " + field + ": " +
                (any_member_started(r.journal) ? "recreate the FairleadCluster with a new URL" : remedy),
            {rule::kNamesNeverReused, rule::kNewOnlyOnce}, true);
  } else if (!registry.answered) {
    r.block("", "DiscoveryUnreachable", field + " cannot be read: " + registry.error, {rule::kUnknownIsNotHealthy},
            false);
    r.wake_at(r.o.now_ms + kRegistryCheckMs);
  } else if (registry.size == 0) {
    r.block("", "DiscoverySizeNotFound",
            field + " has no _config/size; its token may be mistyped or expired: " + remedy,
            {rule::kNewOnlyOnce, rule::kSpecIsLatched}, true);
  } else if (registry.size != static_cast<int>(r.journal.members.size())) {
    r.block("", "DiscoverySizeDiffers",
            field + " is for a cluster of " + format_count(registry.size, "member") + ": " + remedy,
            {rule::kNamesNeverReused, rule::kSpecIsLatched}, true);
  }
}

}  // namespace

void prepare_registry(Round& r) {
  const Bootstrap& bootstrap = r.journal.target.bootstrap;
  if (bootstrap.mode != BootstrapMode::kDiscovery) return;
  if (!r.journal.founding_uid.empty()) return;  // Adopted members need no discovery.
  if (r.journal.operation) return;              // A quorum recovery needs no discovery.
  const bool all_run =
      std::all_of(r.journal.members.begin(), r.journal.members.end(), [](const JournalMember& m) { return m.started; });
  if ((r.journal.cluster_id && all_run) || !bootstrap.endpoints.empty()) {
    delete_registry(r, r.journal.cluster_id ? "deleting the discovery service, because the cluster is formed"
                                            : "spec.bootstrap no longer uses the embedded discovery service");
  }
  if (r.journal.cluster_id || hibernated(r.journal) || r.acted()) return;
  if (r.o.registry.denied) {
    return r.block("", "DiscoveryRefused", "the discovery service denied access to the token: " + r.o.registry.error,
                   {rule::kUnknownIsNotHealthy, rule::kSpecIsLatched}, true);
  }
  if (is_discovery_url(bootstrap.token)) return check_url(r);
  if (bootstrap.endpoints.empty() && !registry_serves(r)) return;
  const int size = static_cast<int>(r.journal.members.size());
  const Registry& registry = r.o.registry;
  if (!registry.answered) {
    r.block("", "DiscoveryUnreachable", "cannot read the cluster size from the discovery service: " + registry.error,
            {rule::kUnknownIsNotHealthy}, false);
    r.wake_at(r.o.now_ms + kRegistryCheckMs);
  } else if (registry.size == 0) {
    r.act(PrepareRegistry{r.cluster.name, registry_token(r.journal), size}, "DiscoveryPrepared",
          "configuring the discovery token for " + format_count(size, "member"),
          {rule::kNamesNeverReused, rule::kNewOnlyOnce, rule::kIntentBeforeEffect});
  } else if (registry.size != size) {
    r.block("", "DiscoverySizeDiffers",
            "the token in spec.bootstrap.discovery is for a cluster of " + format_count(registry.size, "member") +
                ", but this cluster starts with " + std::to_string(size) + ": use another token",
            {rule::kNamesNeverReused, rule::kSpecIsLatched}, true);
  }
}

bool delete_registry(Round& r, const char* message) {
  const std::optional<RegistryCluster>& registry = r.o.registry_cluster;
  if (!registry || registry->owner_uid != r.cluster.uid) return false;
  const std::string name = registry_name(r.cluster.name);
  if (registry->terminating) {
    if (r.cluster.terminating)
      r.block("", "ObjectTerminating", name + " is being deleted", {rule::kTerminatingIsNotGone}, false);
  } else {
    r.act(DeleteRegistry{ref(name, registry)}, "DiscoveryEnded", message, {rule::kCheckOwnership});
  }
  return true;
}

}  // namespace fairlead::plan
