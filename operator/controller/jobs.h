// Builds the Jobs that save, restore and delete snapshots. They run fairleadctl from the cluster's image, without an
// API token. All functions are pure.
//
// A store is the JSON of spec.backup.store: an S3 bucket or a volume. A cluster's backups are in
// PREFIX/NAMESPACE/NAME/UID: the store's configured prefix, then the FairleadCluster's namespace, name and UID.
#pragma once

#include <string>
#include <vector>

#include "operator/controller/defaults.h"
#include "operator/crd/types.h"
#include "operator/kube/object.h"
#include "operator/plan/decision.h"

namespace fairlead::ops {

// Names a Job's cluster. Used instead of fairlead.io/cluster, so that the cluster's Services do not select Job pods.
inline constexpr const char* kLabelJobOf = "fairlead.io/job-of";
inline constexpr const char* kLabelTask = "fairlead.io/task";          // the kind of work that a Job does
inline constexpr const char* kLabelSchedule = "fairlead.io/schedule";  // the schedule that created a FairleadBackup
// Marks the safety backup taken before a restore. It is stored in NAMESPACE/NAME.safety/UID, so that replaced data is
// never selected as the newest backup.
inline constexpr const char* kLabelRestore = "fairlead.io/restore";

plan::Task task_of(const kube::Json& job);                                // Returns the kind of work that the Job does.
std::string store_url(const kube::Json& store, const std::string& path);  // `path` is relative to PREFIX.

// Returns the endpoints to back up from, with followers first to spare the leader. If the cluster has no quorum, the
// list includes all voters that respond.
std::vector<std::string> snapshot_endpoints(const crd::Cluster& cluster);

// The backup's status must contain the store. If the cluster was deleted, `cluster` has only a namespace and a name.
kube::Json backup_job(const kube::Json& backup, plan::Task task, const crd::Cluster& cluster, const Defaults& defaults);

// Builds the Job that looks for the backups of earlier clusters with this name. `owner` is the FairleadCluster.
kube::Json list_job(const kube::Json& owner, const crd::Cluster& cluster, const Defaults& defaults,
                    const std::string& name);
// Builds the Job of a FairleadOperation with listBackups.
kube::Json requested_list_job(const kube::Json& operation, const crd::Cluster& cluster, const Defaults& defaults);
// Whether an automatic restore can name the cluster's line of timelines.
bool knows_own_line(const crd::Cluster& cluster);

struct RestoreSource {
  kube::Json store;
  std::string url;    // location of the snapshot in `store`
  std::string claim;  // a member's PersistentVolumeClaim, as an alternative source
};
// Builds the Job that fills a new member's volume for the FairleadRestore `restore`. `owner` is the FairleadCluster.
kube::Json restore_job(const kube::Json& owner, const crd::Cluster& cluster, const Defaults& defaults,
                       const kube::Json& restore, const RestoreSource& source, const plan::CreateRestoreJob& action);

}  // namespace fairlead::ops
