#include "operator/controller/volumes.h"

#include "base/join.h"
#include "base/text.h"
#include "operator/controller/convert.h"
#include "operator/controller/nodes.h"
#include "operator/controller/objects.h"
#include "operator/controller/requests.h"
#include "operator/controller/results.h"
#include "operator/crd/tasks.h"
#include "operator/plan/view.h"

namespace fairlead::ops {
namespace {

using kube::at;
using kube::string_at;

constexpr const char* kLabelRetained = "fairlead.io/retained";
constexpr const char* kLabelPeers = "fairlead.io/peers";
constexpr const char* kLabelNamespace = "fairlead.io/namespace";
constexpr const char* kAnnotationPolicy = "fairlead.io/original-reclaim-policy";

// Returns the labels from which a protected PersistentVolume's claim can be recreated. Absent labels are null.
Json protection_labels(const Json& claim) {
  Json labels = {{kLabelNamespace, kube::namespace_of(claim)}};
  for (const char* name : {kLabelCluster, kLabelClusterUid, kLabelMember, kLabelVoters, kLabelPeers, kLabelRetained})
    labels[name] = at(claim, {"metadata", "labels", name});
  return labels;
}

const Json& restore_ids_of(const Json& object) {
  return at(object, {"metadata", "annotations", kAnnotationRestoreIds});
}

std::vector<std::string> read_restore_ids(const Json& object) {
  const Json& ids = restore_ids_of(object);
  return ids.is_string() && !ids.get<std::string>().empty() ? split(ids.get<std::string>(), ',')
                                                            : std::vector<std::string>();
}

// Verifies the binding, because any user of the namespace can set a claim's volumeName.
Result<Json> bound_volume(kube::Api& api, const Json& claim) {
  const std::string name = string_at(claim, {"spec", "volumeName"});
  if (name.empty()) return not_found("PersistentVolumeClaim " + kube::name_of(claim) + " is not bound");
  ASSIGN_OR_RETURN(Json volume, api.get(kube::gvr::kPersistentVolumes, {"", name}));
  if (string_at(volume, {"spec", "claimRef", "uid"}) != kube::uid_of(claim))
    return not_found("PersistentVolume " + name + " is bound to another claim");
  return volume;
}

}  // namespace

plan::VolumeLabels read_volume_labels(const Json& claim) {
  const Json& labels = at(claim, {"metadata", "labels"});
  plan::VolumeLabels out{.retained = labels.contains(kLabelRetained), .prunable = labels.contains(kLabelInstance)};
  out.peers = transport_of(string_at(labels, {kLabelPeers}));
  out.voters = parse_integer<int>(string_at(labels, {kLabelVoters})).value_or(out.voters);
  out.restore_ids = read_restore_ids(claim);
  return out;
}

Json volume_labels_patch(const plan::LabelVolume& a) {
  const Json labels = {{kLabelInstance, nullptr},
                       {kLabelMemberUid, a.member_uid},
                       {kLabelPeers, protocol_of(a.labels.peers)},
                       {kLabelRetained, a.labels.retained ? Json("true") : Json()},
                       {kLabelVoters, a.labels.voters < 0 ? Json() : Json(std::to_string(a.labels.voters))}};
  Json patch = {{"metadata", {{"uid", a.uid}, {"resourceVersion", a.resource_version}, {"labels", labels}}}};
  if (!a.labels.restore_ids.empty())
    patch["metadata"]["annotations"][kAnnotationRestoreIds] = join(a.labels.restore_ids, ",");
  return patch;
}

Status observe_persistent_volumes(kube::Api& api, const std::vector<Json>& claims, View* view) {
  for (size_t i = 0; i < claims.size(); ++i) {
    plan::Volume& v = view->observed.volumes[i];
    const plan::Pod* pod = plan::find_pod(view->observed, string_at(claims[i], {"metadata", "labels", kLabelMember}));
    const bool stuck = pod != nullptr && plan::finds_no_node(*pod);
    if (v.phase != plan::VolumePhase::kBound || (!v.labels.retained && !stuck)) continue;
    const Result<Json> volume = bound_volume(api, claims[i]);
    if (is_missing_or_forbidden(volume.status())) {
      v.backing.error = volume.status().message();
      continue;
    }
    RETURN_IF_ERROR(volume.status());
    Json labels = at(*volume, {"metadata", "labels"});
    labels.merge_patch(protection_labels(claims[i]));
    v.backing.name = kube::name_of(*volume);
    v.backing.marked = at(*volume, {"metadata", "annotations"}).contains(kAnnotationPolicy);
    v.backing.current = labels == at(*volume, {"metadata", "labels"}) &&
                        (v.labels.restore_ids.empty() || restore_ids_of(*volume) == restore_ids_of(claims[i])) &&
                        string_at(*volume, {"spec", "persistentVolumeReclaimPolicy"}) == "Retain";
    if (!stuck) continue;
    ASSIGN_OR_RETURN(v.backing.deleted_node, deleted_node_of(api, *volume));
  }
  return {};
}

Status protect_volume(kube::Api& api, const std::string& ns, const plan::ProtectVolume& a) {
  ASSIGN_OR_RETURN(const Json claim, api.get(kube::gvr::kPersistentVolumeClaims, {ns, a.name}));
  if (kube::uid_of(claim) != a.uid || (!a.protect && kube::is_terminating(claim)))
    return {Code::kAborted, "PersistentVolumeClaim " + a.name + " has changed since it was read"};
  ASSIGN_OR_RETURN(const Json volume, bound_volume(api, claim));
  Json original = at(volume, {"metadata", "annotations", kAnnotationPolicy}), labels = protection_labels(claim);
  if (original.is_null()) original = at(volume, {"spec", "persistentVolumeReclaimPolicy"});
  if (!a.protect)
    for (Json& value : labels) value = nullptr;
  Json patch = {{"metadata",
                 {{"resourceVersion", kube::resource_version_of(volume)},
                  {"labels", labels},
                  {"annotations", {{kAnnotationPolicy, a.protect ? original : Json()}}}}},
                {"spec", {{"persistentVolumeReclaimPolicy", a.protect ? Json("Retain") : original}}}};
  if (const Json& ids = restore_ids_of(claim); !ids.is_null())
    patch["metadata"]["annotations"][kAnnotationRestoreIds] = ids;
  return api.merge_patch(kube::gvr::kPersistentVolumes, kube::key_of(volume), patch, {kFieldManager, ""}).status();
}

Status observe_earlier_data(kube::Api& api, const kube::ObjectKey& cluster, View* view) {
  // Earlier data does not appear later, and these lists can be long.
  if (string_at(condition_of(view->cluster, "EarlierData"), {"status"}) == "False") return {};
  plan::EarlierData& earlier = view->observed.earlier;
  const std::string& own = plan::founding_uid(view->observed.cluster);
  ASSIGN_OR_RETURN(const std::vector<Json> backups, list_referring(api, gvr::kBackups, cluster));
  int64_t newest_ms = -1;
  bool has_keys = false;
  for (const Json& backup : backups) {
    const std::optional<plan::Snapshot> snapshot = crd::read_task<plan::Backup>(backup).status.snapshot;
    if (!snapshot || task_state_of(backup).progress != plan::Progress::kDone || snapshot->time_ms < newest_ms ||
        string_at(backup, {"status", "clusterUID"}) == own || kube::bool_at(backup, {"status", "expired"}) ||
        at(backup, {"metadata", "labels"}).contains(kLabelRestore))
      continue;
    earlier.newer_are_empty = snapshot->revision <= 1 && has_keys;
    if (earlier.newer_are_empty) continue;
    has_keys = snapshot->revision > 1;
    newest_ms = snapshot->time_ms;
    earlier.backup = kube::name_of(backup);
    earlier.snapshot = *snapshot;
  }
  kube::ListOptions options;
  options.label_selector =
      cluster_selector(cluster.name) + "," + kLabelNamespace + "=" + cluster.ns + "," + kLabelClusterUid + "!=" + own;
  const Result<kube::ObjectList> volumes = api.list(kube::gvr::kPersistentVolumes, options);
  if (!volumes.is_ok()) return is_missing_or_forbidden(volumes.status()) ? Status() : volumes.status();
  for (const Json& volume : volumes->items) {
    for (const std::string& id : read_restore_ids(volume)) earlier.restore_ids.push_back(id);
    if (string_at(volume, {"status", "phase"}) != "Bound" &&
        plan::find_volume(view->observed, string_at(volume, {"spec", "claimRef", "name"})) == nullptr)
      earlier.persistent_volume = kube::name_of(volume);
  }
  return {};
}

}  // namespace fairlead::ops
