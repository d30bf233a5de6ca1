#include "operator/controller/restores.h"

#include <algorithm>

#include "operator/controller/objects.h"
#include "operator/controller/requests.h"
#include "operator/controller/results.h"
#include "operator/crd/tasks.h"
#include "operator/plan/plan.h"

namespace fairlead::ops {
namespace {

using kube::at;
using kube::string_at;
using plan::Progress;
using plan::TaskState;

const Json& store_of(const View& view) { return at(view.cluster, {"spec", "backup", "store"}); }

TaskState found() { return {Progress::kDone, "", ""}; }
TaskState unusable(std::string why) { return {Progress::kFailed, "SourceUnusable", std::move(why)}; }

Result<TaskState> find_backup(kube::Api& api, const kube::ObjectKey& key, RestoreSource* source) {
  const std::string what = "FairleadBackup " + key.name;
  ASSIGN_OR_RETURN(const std::optional<Json> backup, get_optional(api, gvr::kBackups, key));
  if (!backup) return unusable("there is no " + what + " in this namespace");
  const Json& status = at(*backup, {"status"});
  if (task_state_of(*backup).progress == Progress::kWaiting) {
    return TaskState{Progress::kWaiting, "BackupRuns", what + " has not finished yet"};
  }
  if (kube::bool_at(status, {"expired"})) return unusable(what + " has expired");
  *source = {at(status, {"store"}), string_at(status, {"snapshot", "location"}), ""};
  return source->url.empty() ? unusable(what + " has no snapshot") : found();
}

Result<TaskState> find_volume(kube::Api& api, const kube::ObjectKey& key, plan::RestoreRequest* q) {
  const std::string what = "PersistentVolumeClaim " + key.name;
  ASSIGN_OR_RETURN(const std::optional<Json> claim, get_optional(api, kube::gvr::kPersistentVolumeClaims, key));
  if (!claim || kube::is_terminating(*claim)) return unusable("there is no " + what + " in this namespace");
  q->source_uid = string_at(*claim, {"metadata", "labels", kLabelClusterUid});
  const std::string member = string_at(*claim, {"metadata", "labels", kLabelMember});
  if (member.empty()) return found();
  ASSIGN_OR_RETURN(const std::optional<Json> pod, get_optional(api, kube::gvr::kPods, {key.ns, member}));
  return pod ? unusable("pod " + member + " is still using " + what) : found();
}

Result<TaskState> find_source(kube::Api& api, const View& view, const Json& given, plan::RestoreRequest* q,
                              RestoreSource* source) {
  const crd::Meta& cluster = view.parsed.meta;
  if (given.contains("backup")) return find_backup(api, {cluster.name_space, string_at(given, {"backup"})}, source);
  source->claim = string_at(given, {"dataVolume"});
  if (!source->claim.empty()) return find_volume(api, {cluster.name_space, source->claim}, q);
  source->store = given.contains("store") ? at(given, {"store"}) : store_of(view);
  if (source->store.is_null())
    return unusable("spec.source sets none of backup, dataVolume and store, and the cluster has no spec.backup.store");
  std::string path = string_at(given, {"path"});
  q->newest = path.empty();
  if (q->newest) {
    const bool any_uid = q->allow_other_cluster || view.parsed.status.journal.members.empty() ||
                         (q->automatic && !plan::predecessor(view.observed.cluster).empty()) ||
                         (!q->automatic && is_condition_true(view.cluster, "EarlierData"));
    path = cluster.name_space + "/" + cluster.name + (any_uid ? "" : "/" + founding_uid(view.parsed));
  }
  source->url = store_url(source->store, path);
  return found();
}

Status observe_restore(kube::Api& api, const Json& object, View* view) {
  const std::string owner = string_at(kube::controller_of(object), {"uid"});
  const bool of_cluster = string_at(kube::controller_of(object), {"kind"}) == crd::kClusterKind;
  // A restore owned by an earlier cluster with this name is left to the garbage collector.
  if (kube::is_terminating(object) || (of_cluster && owner != view->parsed.meta.uid)) return {};
  const Json& spec = at(object, {"spec"});
  plan::RestoreRequest& q = view->observed.restores.emplace_back(crd::read_task<plan::RestoreRequest>(object));
  q.finished_ms = finish_time_of(object);
  q.state = task_state_of(object);
  q.automatic = of_cluster;
  if (q.finished_ms != 0) return {};
  View::Restore& seen = view->restores[q.name];
  seen.object = object;
  ASSIGN_OR_RETURN(q.source, find_source(api, *view, at(spec, {"source"}), &q, &seen.source));
  q.has_store = view->observed.cluster.has_store || !seen.source.store.is_null();
  return {};
}

// Returns the name of the backup that a deletion or a restore waits for, if any.
std::string awaited_backup(const View& view) {
  const plan::Cluster& cluster = view.observed.cluster;
  if (cluster.terminating) return cluster.has_store ? plan::final_backup_name(cluster) : "";
  const std::optional<plan::Restore>& restore = cluster.journal.restore;
  if (restore) return restore->snapshot ? plan::safety_backup_name(cluster.name, *restore) : "";
  const std::optional<plan::LastRestore>& last = cluster.journal.last_restore;
  const bool awaited = last && (last->backup_due || view.restores.contains(last->name));
  return awaited ? plan::restored_backup_name(cluster.name, *last) : "";
}

}  // namespace

Status observe_restores(kube::Api& api, const kube::ObjectKey& cluster, View* view) {
  plan::Observed& o = view->observed;
  ASSIGN_OR_RETURN(const std::vector<Json> restores, list_referring(api, gvr::kRestores, cluster));
  for (const Json& restore : restores) RETURN_IF_ERROR(observe_restore(api, restore, view));
  const plan::Journal& journal = o.cluster.journal;
  const auto scratch = [](const plan::FormerMember& f) { return f.scratch; };
  if (journal.restore || journal.store_search.attempts != 0 || (o.cluster.has_store && journal.store_search.pending) ||
      (journal.operation && journal.operation->kind == plan::OperationKind::kRestore) ||
      std::any_of(journal.former.begin(), journal.former.end(), scratch)) {
    ASSIGN_OR_RETURN(o.jobs, observe_jobs(api, cluster, o.now_ms));
    std::erase_if(o.jobs, [&](const plan::Job& job) { return job.owner_uid != o.cluster.uid; });
  }
  if (const std::string name = awaited_backup(*view); !name.empty()) {
    const Result<Json> backup = api.get(gvr::kBackups, {cluster.ns, name});
    if (backup.is_ok()) {
      o.backup = task_state_of(*backup);
      o.backup_revision = kube::int_at(*backup, {"status", "snapshot", "revision"});
    }
    // An outdated RBAC role also denies creating the backup, which is reported instead.
    if (backup.code() != Code::kNotFound && backup.code() != Code::kPermissionDenied) return backup.status();
  }
  return {};
}

Status report_restores(kube::Api& api, kube::EventRecorder& events, const View& view,
                       const std::vector<plan::RestoreReport>& reports) {
  for (const plan::RestoreReport& report : reports) {
    const Json& object = view.restores.at(report.name).object;
    Json status = {{"conditions", make_conditions(object, report.state, view.observed.now_ms)}};
    if (report.snapshot) status["snapshot"] = crd::to_json(*report.snapshot);
    RETURN_IF_ERROR(report_status(api, gvr::kRestores, object, status));
    emit_result_event(events, object, report.state, view.observed.now_ms);
  }
  return {};
}

Json restore_object(const View& view, const plan::CreateRestore& action) {
  Json restore = own_object(std::string(crd::kApiVersion), std::string(crd::kRestoreKind), view.cluster, action.name);
  if (view.parsed.status.journal.members.empty()) restore["spec"] = at(view.cluster, {"spec", "bootstrap", "restore"});
  const plan::Cluster& cluster = view.observed.cluster;
  const plan::EarlierData& earlier = view.observed.earlier;
  const bool looks_for_data = cluster.journal.members.empty() && !cluster.begins_with_restore;
  if (looks_for_data && !earlier.backup.empty() && (!cluster.has_store || earlier.newer_are_empty))
    restore["spec"]["source"]["backup"] = earlier.backup;
  restore["spec"]["clusterRef"]["name"] = view.parsed.meta.name;
  return restore;
}

Json backup_object(const View& view, const plan::CreateBackup& action) {
  Json backup = own_object(std::string(crd::kApiVersion), std::string(crd::kBackupKind), view.cluster, action.name);
  backup["metadata"].erase("ownerReferences");  // it outlives the cluster
  backup["metadata"]["labels"].erase(kLabelInstance);
  backup["spec"]["clusterRef"]["name"] = view.parsed.meta.name;
  if (action.restore.empty()) {
    const std::optional<plan::LastRestore>& last = view.observed.cluster.journal.last_restore;
    if (store_of(view).is_null() && last && view.restores.contains(last->name))
      backup["spec"]["store"] = view.restores.at(last->name).source.store;
    return backup;
  }
  const View::Restore& restore = view.restores.at(action.restore);
  backup["metadata"]["labels"][kLabelRestore] = action.restore;
  backup["spec"]["timeoutSeconds"] = at(restore.object, {"spec", "timeoutSeconds"});
  if (store_of(view).is_null()) backup["spec"]["store"] = restore.source.store;
  return backup;
}

}  // namespace fairlead::ops
