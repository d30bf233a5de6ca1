// The Kubernetes objects that make up a cluster, as JSON: what the operator writes, and whether
// what is there holds it. Pure functions. Names come from operator/plan, labels from here.
//
// Who owns what: the FairleadCluster owns (as controller) its FairleadMembers, Services and
// PodDisruptionBudget; a FairleadMember owns its Pod. PersistentVolumeClaims have no owner on
// purpose: data is never left to the garbage collector, which deletes in any order and also when an
// owner vanishes by mistake. They carry UIDs as labels instead.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "operator/crd/types.h"
#include "operator/kube/object.h"
#include "operator/plan/decision.h"

namespace fairlead::ops {

using kube::Json;

inline constexpr const char* kFieldManager = "fairlead-operator";
inline constexpr const char* kLabelCluster = "fairlead.io/cluster";
inline constexpr const char* kLabelClusterUid = "fairlead.io/cluster-uid";
inline constexpr const char* kLabelMember = "fairlead.io/member";
inline constexpr const char* kLabelMemberUid = "fairlead.io/member-uid";
inline constexpr const char* kLabelVoter = "fairlead.io/voter";
inline constexpr const char* kLabelVoters = "fairlead.io/voters";  // plan::VolumeLabels
// Argo CD prunes what has this label and no owner.
inline constexpr const char* kLabelInstance = "app.kubernetes.io/instance";
inline constexpr const char* kAnnotationImage = "fairlead.io/image";  // admission may rewrite that of the container
inline constexpr const char* kAnnotationGrowRequested = "fairlead.io/grow-requested";
// "closed" or "open", on pods that were created while the cluster's role was undecided. The server reads it from a file.
inline constexpr const char* kAnnotationGate = "fairlead.io/primary-gate";
inline constexpr const char* kAnnotationLimits = "fairlead.io/limits";
// On the peer Service, the claims and retained PersistentVolumes, where a later cluster of this name finds them.
inline constexpr const char* kAnnotationRestoreIds = "fairlead.io/restore-ids";
inline constexpr const char* kAnnotationTemplate = "fairlead.io/template";
// What a volume was asked for with: an admission webhook may have made something else of it.
inline constexpr const char* kAnnotationSize = "fairlead.io/storage-size";
inline constexpr const char* kAnnotationClass = "fairlead.io/storage-class";
inline constexpr const char* kAnnotationCertificates = "fairlead.io/certificates";  // resourceVersion of their Secret
// --initial-cluster-state of the container's next start: "new" until the member runs, then "existing". An annotation
// can change while the pod lives, and kubelet reads it anew at each start of the container.
inline constexpr const char* kAnnotationState = "fairlead.io/initial-cluster-state";

inline constexpr const char* kVolumePath = "/var/lib/fairlead";
inline constexpr int kClientPort = 2379;
inline constexpr int kPeerPort = 2380;
inline constexpr int kMetricsPort = 2381;
inline constexpr int kServerUid = 65532;
inline constexpr int kTerminationGraceSeconds = 30;

namespace gvr {
inline const kube::Gvr kClusters{"fairlead.io", "v1alpha1", "fairleadclusters"};
inline const kube::Gvr kMembers{"fairlead.io", "v1alpha1", "fairleadmembers"};
inline const kube::Gvr kOperations{"fairlead.io", "v1alpha1", "fairleadoperations"};
inline const kube::Gvr kBackups{"fairlead.io", "v1alpha1", "fairleadbackups"};
inline const kube::Gvr kSchedules{"fairlead.io", "v1alpha1", "fairleadbackupschedules"};
inline const kube::Gvr kRestores{"fairlead.io", "v1alpha1", "fairleadrestores"};
inline const kube::Gvr kJobs{"batch", "v1", "jobs"};
inline const kube::Gvr kCertificates{"cert-manager.io", "v1", "certificates"};
}  // namespace gvr

std::string cluster_selector(const std::string& cluster);
std::string cluster_uid_of(const Json& object);  // by its label
const std::string& founding_uid(const crd::Cluster& cluster);

// `cluster` is the live object of the API server: owner references are made from it.
Json own_object(const std::string& api_version, const std::string& kind, const Json& cluster, const std::string& name);
Json member_object(const Json& cluster, const std::string& name);
Json volume_object(const Json& cluster, const std::string& member, const std::string& member_uid,
                   const plan::Target& target);
struct PodSettings {
  plan::StartState state = plan::StartState::kExisting;
  bool voter = true;
  bool ipv6 = false;     // the pods' first address is one
  std::string survivor;  // it starts with a copy of the data on this member's volume; empty: with its own
  std::vector<std::string> pull_secrets;
  bool formed = false;  // the cluster has an ID, and its members are known
  // Peer URLs by name, as the cluster lists them: SRV records of another zone may have given other names to the members.
  std::map<std::string, std::vector<std::string>> listed_urls;
  std::string certificates;  // resourceVersion of the Secret that it mounts; empty: none
  std::string cluster_domain = "cluster.local";
  std::string limits = "{}";
};
Json pod_object(const Json& cluster, const Json& member, const plan::Journal& recorded, const PodSettings& settings);
// The part of its metadata that changes while it runs.
Json pod_marks(plan::StartState state, bool voter, const std::string& certificates = "");
// HTTP, HTTPS or Both, by the URLs that its server listens on.
struct Protocols {
  plan::Transport peers, clients;
};
Protocols protocols_of(const Json& pod);
Json peer_service_object(const Json& cluster, const plan::Target& target = {});
Json client_service_object(const Json& cluster, const crd::ClientService& wanted = {});
Json budget_object(const Json& cluster, int min_available);
// The FairleadCluster of one where the initial members meet, and where it or the one that the spec names is asked.
Json registry_object(const Json& cluster, const std::string& name, const crd::Cluster& parsed);
std::vector<std::string> registry_endpoints(const kube::ObjectKey& cluster, const plan::Journal& journal);

// What pods of members and of Jobs share.
Json restricted_pod_spec(const plan::Target& target);
void order_search_domains(const kube::ObjectKey& cluster, const std::string& cluster_domain, Json& container);
Json locked_down();  // a container's securityContext
Json permission_fixer(const plan::Target& target, const char* volume, const std::string& path);
// Fairlead 0.1.0 was built only for amd64.
bool needs_amd64(std::string_view image, std::string_view running_version);
void set_scheduling(const Json& cluster, const Json& wanted, bool amd64_only, Json& pod_spec);
// Of `fairleadctl snapshot restore`, for the only member of a new cluster. It may run again: then it has no effect.
std::vector<std::string> first_member_arguments(const kube::ObjectKey& cluster, const std::string& name,
                                                const plan::Journal& journal, const std::string& token);

// True when every field of `wanted` is in `live` with the same value, and every element of its
// lists in some element. What only `live` has (defaults, other people's additions) does not count:
// it could not be taken away by an apply either.
bool holds(const Json& live, const Json& wanted);
bool as_wanted(const Json& live, const Json& wanted);  // spec and labels

std::string client_url(const std::string& ns, const std::string& cluster, const std::string& member, bool tls = false);

}  // namespace fairlead::ops
