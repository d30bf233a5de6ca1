// Reads and updates the labels of PersistentVolumeClaims, protects their PersistentVolumes from deletion, and finds
// data left by earlier clusters with the same name. The observe_*() functions fill view->observed, the planner's input.
#pragma once

#include "operator/controller/observe.h"
#include "operator/plan/decision.h"

namespace fairlead::ops {

plan::VolumeLabels read_volume_labels(const kube::Json& claim);
kube::Json volume_labels_patch(const plan::LabelVolume& action);

// Call after the pods have been read. `claims` are in the order of view->observed.volumes.
Status observe_persistent_volumes(kube::Api& api, const std::vector<kube::Json>& claims, View* view);
// Sets the reclaim policy to Retain, or restores the original policy if action.protect is false.
Status protect_volume(kube::Api& api, const std::string& ns, const plan::ProtectVolume& action);

Status observe_earlier_data(kube::Api& api, const kube::ObjectKey& cluster, View* view);

}  // namespace fairlead::ops
