// Builds the Jobs that save, restore and delete snapshots. They run fairleadctl from the cluster's image, without an
// API token. All functions are pure.
//
// A store is the JSON of spec.backup.store. A cluster's backups are in PREFIX/NAMESPACE/NAME/UID (rule 32 in
// operator/plan/README.md).
#pragma once

#include <string>
#include <vector>

#include "operator/controller/defaults.h"
#include "operator/crd/types.h"
#include "operator/kube/object.h"
#include "operator/plan/decision.h"

namespace fairlead::ops {

// Used instead of kLabelCluster, so that the cluster's Services do not select Job pods.
inline constexpr const char* kLabelJobOf = "fairlead.io/job-of";
inline constexpr const char* kLabelTask = "fairlead.io/task";
inline constexpr const char* kLabelSchedule = "fairlead.io/schedule";
// Marks the safety backup taken before a restore. It is stored in NAMESPACE/NAME.safety/UID, so that replaced data is
// never selected as the newest backup.
inline constexpr const char* kLabelRestore = "fairlead.io/restore";

plan::Task task_of(const kube::Json& job);  // Returns the kind of work that the Job does.
std::string store_url(const kube::Json& store, const std::string& path);

// Returns the endpoints to back up from, with followers first to spare the leader. Without a quorum, it includes all
// responding voters.
std::vector<std::string> snapshot_endpoints(const crd::Cluster& cluster);

// The backup's status must contain the store. If the cluster was deleted, `cluster` has only a namespace and a name.
kube::Json backup_job(const kube::Json& backup, plan::Task task, const crd::Cluster& cluster, const Defaults& defaults);

struct RestoreSource {
  kube::Json store;
  std::string url;    // location of the snapshot in `store`
  std::string claim;  // a member's PersistentVolumeClaim, as an alternative source
};
kube::Json restore_job(const kube::Json& owner, const crd::Cluster& cluster, const Defaults& defaults,
                       const kube::Json& restore, const RestoreSource& source, const plan::CreateRestoreJob& action);

}  // namespace fairlead::ops
