#include "operator/controller/jobs.h"

#include <array>

#include "base/join.h"
#include "base/planted.h"
#include "base/text.h"
#include "operator/controller/backup_note.h"
#include "operator/controller/job_builder.h"
#include "operator/controller/objects.h"
#include "operator/plan/plan.h"

namespace fairlead::ops {
namespace {

using kube::at;
using kube::string_at;

std::string below(std::string folder, std::string path) {
  while (path.ends_with('/')) path.pop_back();
  return path.empty() ? folder : folder + "/" + path;
}

// Earlier releases reject the flags --note and --ancestry.
bool has_current_flags(const crd::Cluster& cluster) {
  const std::string& version = cluster.status.fairlead_version;
  return !version.empty() && !version.starts_with("0.1.") && !version.starts_with("0.2.");
}

void save(JobBuilder& job, const Json& backup, const crd::Cluster& cluster) {
  const bool safety = !string_at(backup, {"metadata", "labels", kLabelRestore}).empty();
  const std::string folder = cluster.meta.name_space + "/" + cluster.meta.name + (safety ? ".safety" : "");
  job.add({"save", "--endpoints=" + join(snapshot_endpoints(cluster), ","), "--dial-timeout=10s",
           "--to=" + store_url(at(backup, {"status", "store"}), folder),
           "--name=" + (PLANTED(kOperatorBackupsByName) ? cluster.meta.name : founding_uid(cluster))});
  if (const std::string note = backup_note(cluster.status.journal); !note.empty() && has_current_flags(cluster))
    job.add({"--note=" + note});
  if (uses_client_tls(cluster)) job.use_certificates("tls", plan::certificates_name(cluster.meta.name), "--");
}

// An init container restores the archive's latest point, with the settings of the drill's own container.
void add_archive_drill(const std::string& location, Json& pod) {
  Json replay = pod["containers"][0];
  replay["name"] = "replay";
  Json& command = replay["command"];
  command[3] = location + "/archive";
  command[4] = "--data-dir=/scratch/replayed";
  pod["initContainers"].push_back(std::move(replay));
}

}  // namespace

plan::Task task_of(const Json& job) {
  const std::string name = string_at(job, {"metadata", "labels", kLabelTask});
  for (size_t i = 0; i < plan::kTaskNames.size(); ++i)
    if (name == plan::kTaskNames[i]) return static_cast<plan::Task>(i);
  return plan::Task::kSave;
}

std::string store_url(const Json& store, const std::string& path) {
  const std::string bucket = string_at(store, {"s3", "bucket"});
  const std::string root = bucket.empty() ? std::string("file://") + kStorePath : "s3://" + bucket;
  return below(below(root, string_at(store, {bucket.empty() ? "volume" : "s3", "prefix"})), path);
}

std::vector<std::string> snapshot_endpoints(const crd::Cluster& cluster) {
  std::vector<std::string> urls;
  if (!cluster.status.journal.cluster_id) return urls;
  for (const char* role : {"Follower", "Leader"}) {
    for (const crd::MemberSummary& m : cluster.status.members) {
      const bool has_pod = !m.volume_uid.empty();  // false for external members during a takeover
      if (m.role != role || !has_pod || (!m.ready && cluster.status.ready_replicas != 0)) continue;
      urls.push_back(client_url(cluster.meta.name_space, cluster.meta.name, m.name, uses_client_tls(cluster)));
    }
  }
  return urls;
}

Json backup_job(const Json& backup, plan::Task task, const crd::Cluster& cluster, const Defaults& defaults) {
  JobBuilder job(cluster, defaults, task);
  job.add({"snapshot"});
  const std::string location = string_at(backup, {"status", "snapshot", "location"});
  if (task == plan::Task::kSave) {
    save(job, backup, cluster);
  } else if (task == plan::Task::kDrill) {
    job.add({"restore", location, "--data-dir=/scratch/data"});
    job.mount("scratch", "/scratch", {{"emptyDir", Json::object()}}, false);
  } else {
    job.add({"delete", location});
  }
  job.use_store(at(backup, {"status", "store"}));
  Json object = job.finish(plan::child_name(kube::name_of(backup), plan::task_name(task), kube::uid_of(backup)), backup,
                           kube::int_at(backup, {"spec", "timeoutSeconds"}));
  const std::optional<plan::ArchiveState>& archive = cluster.status.archive;
  if (task == plan::Task::kDrill && archive && archive->last_ms != 0 &&
      crd::text_of(at(backup, {"status", "store"})) == cluster.spec.store)
    add_archive_drill(archive->location, object["spec"]["template"]["spec"]);
  return object;
}

Json list_job(const Json& owner, const crd::Cluster& cluster, const Defaults& defaults, const std::string& name) {
  constexpr int64_t kTimeoutSeconds = 3600;
  JobBuilder job(cluster, defaults, plan::Task::kList);
  Json store = crd::json_of(cluster.spec.store);
  const std::string url = store_url(store, cluster.meta.name_space + "/" + cluster.meta.name);
  if (cluster.status.journal.store_search.by_restore) {
    job.add({"snapshot", "restore", url, "--backup-name=*", "--data-dir=/scratch/data"});
    job.mount("scratch", "/scratch", {{"emptyDir", Json::object()}}, false);
  } else {
    job.add({"snapshot", "list", url});
    store.erase("encryptionKeySecret");
  }
  job.use_store(store);
  return job.finish(name, owner, kTimeoutSeconds);
}

Json requested_list_job(const Json& operation, const crd::Cluster& cluster, const Defaults& defaults) {
  constexpr int64_t kTimeoutSeconds = 600;
  JobBuilder job(cluster, defaults, plan::Task::kList);
  Json store = crd::json_of(cluster.spec.store);
  store.erase("encryptionKeySecret");
  std::string path = string_at(operation, {"spec", "listBackups", "path"});
  if (path.empty()) path = cluster.meta.name_space + "/" + cluster.meta.name;
  job.add({"snapshot", "list", store_url(store, path == "." ? "" : path), "--write-out=table"});
  job.use_store(store);
  Json object =
      job.finish(plan::child_name(cluster.meta.name, "backups", kube::uid_of(operation)), operation, kTimeoutSeconds);
  object["spec"]["template"]["metadata"]["labels"]["fairlead.io/operation-uid"] = kube::uid_of(operation);
  return object;
}

bool knows_own_line(const crd::Cluster& cluster) {
  return !cluster.status.journal.ancestry.empty() && has_current_flags(cluster) && !PLANTED(kOperatorRestoresAnyLine);
}

Json restore_job(const Json& owner, const crd::Cluster& cluster, const Defaults& defaults, const Json& restore,
                 const RestoreSource& source, const plan::CreateRestoreJob& action) {
  JobBuilder job(cluster, defaults, plan::Task::kRestore);
  job.add({"snapshot"});
  if (source.claim.empty()) {
    job.add({"restore", source.url, "--backup-name=*", "--skip-damaged"});
    const bool automatic = string_at(kube::controller_of(restore), {"uid"}) == cluster.meta.uid;
    if (automatic && knows_own_line(cluster)) job.add({"--ancestry=" + cluster.status.journal.ancestry});
    job.use_store(source.store);
    for (const auto& [field, flag] :
         {std::pair{"time", "--to-time="}, {"revision", "--to-rev="}, {"timeline", "--timeline="}})
      if (const Json& value = at(restore, {"spec", "source", field}); !value.is_null())
        job.add({flag + (value.is_string() ? value.get<std::string>() : value.dump())});
  } else {
    job.add({"restore", "/survivor/data"});
    job.mount_claim("survivor", "/survivor", source.claim, false);  // its lock file is opened for writing
  }
  job.mount_claim("data", kVolumePath, plan::volume_name(action.name), false);
  job.fix_permissions("data", kVolumePath);
  job.add(first_member_arguments({cluster.meta.name_space, cluster.meta.name}, action.name, cluster.status.journal,
                                 action.token));
  if (const int64_t bump = kube::int_at(restore, {"spec", "bumpRevision"}); bump != 0) {
    job.add({"--bump-revision=" + std::to_string(bump), "--mark-compacted",
             "--min-revision=" + std::to_string(action.revision_min)});
  }
  job.add({"--disarm"});  // Alarms in the snapshot refer to former members.
  if (string_at(restore, {"spec", "users"}) == "Reset") job.add({"--reset-auth"});
  return job.finish(action.name, owner, kube::int_at(restore, {"spec", "timeoutSeconds"}));
}

}  // namespace fairlead::ops
