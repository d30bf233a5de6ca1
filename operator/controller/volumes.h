// The labels of claims, their PersistentVolumes, and what earlier clusters of the same name have left.
#pragma once

#include "operator/controller/observe.h"
#include "operator/plan/decision.h"

namespace fairlead::ops {

plan::VolumeLabels read_volume_labels(const kube::Json& claim);
kube::Json volume_labels_patch(const plan::LabelVolume& action);

// After the pods. `claims` are in the order of view->observed.volumes.
Status observe_persistent_volumes(kube::Api& api, const std::vector<kube::Json>& claims, View* view);
Status protect_volume(kube::Api& api, const std::string& ns, const plan::ProtectVolume& action);

Status observe_earlier_data(kube::Api& api, const kube::ObjectKey& cluster, View* view);

}  // namespace fairlead::ops
