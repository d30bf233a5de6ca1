// The Jobs that save, restore and remove snapshots: fairleadctl of the cluster's image, without an API token. Pure
// functions.
//
// A store is the JSON of spec.backup.store. Below its prefix a cluster's backups are in NAMESPACE/NAME/UID (rule 32).
#pragma once

#include <string>
#include <vector>

#include "operator/controller/defaults.h"
#include "operator/crd/types.h"
#include "operator/kube/object.h"
#include "operator/plan/decision.h"

namespace fairlead::ops {

// Not kLabelCluster: the cluster's Services would lead to these pods.
inline constexpr const char* kLabelJobOf = "fairlead.io/job-of";
inline constexpr const char* kLabelTask = "fairlead.io/task";
inline constexpr const char* kLabelSchedule = "fairlead.io/schedule";
// Of a safety backup. It lies apart, in NAMESPACE/NAME.safety/UID: what a restore has replaced is never the newest
// backup.
inline constexpr const char* kLabelRestore = "fairlead.io/restore";

plan::Task task_of(const kube::Json& job);
std::string store_url(const kube::Json& store, const std::string& path);

// Whom a backup asks, in this order: followers spare the leader, and without a quorum any member that answers will do.
std::vector<std::string> snapshot_endpoints(const crd::Cluster& cluster);

// For a FairleadBackup whose status has the store. Of a cluster that is gone `cluster` has only namespace and name.
kube::Json backup_job(const kube::Json& backup, plan::Task task, const crd::Cluster& cluster, const Defaults& defaults);

struct RestoreSource {
  kube::Json store;
  std::string url;    // in that store
  std::string claim;  // or the volume of a member
};
kube::Json restore_job(const kube::Json& owner, const crd::Cluster& cluster, const Defaults& defaults,
                       const kube::Json& restore, const RestoreSource& source, const plan::CreateRestoreJob& action);

}  // namespace fairlead::ops
