// Reads FairleadRestores with their sources, Jobs and safety backups into the View, which holds everything that one
// reconciliation has read. A safety backup saves the data that a restore will replace. Also updates the status of
// FairleadRestores, and builds the FairleadRestores and FairleadBackups that the operator creates itself.
#pragma once

#include <vector>

#include "operator/controller/observe.h"
#include "operator/kube/api.h"
#include "operator/kube/events.h"
#include "operator/plan/decision.h"

namespace fairlead::ops {

Status observe_restores(kube::Api& api, const kube::ObjectKey& cluster, View* view);
Status report_restores(kube::Api& api, kube::EventRecorder& events, const View& view,
                       const std::vector<plan::RestoreReport>& reports);

kube::Json restore_object(const View& view, const plan::CreateRestore& action);
kube::Json backup_object(const View& view, const plan::CreateBackup& action);

}  // namespace fairlead::ops
