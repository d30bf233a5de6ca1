#include "operator/controller/jobs.h"

#include <array>

#include "base/join.h"
#include "base/planted.h"
#include "operator/controller/objects.h"
#include "operator/controller/pod_settings.h"
#include "operator/plan/plan.h"

namespace fairlead::ops {
namespace {

using kube::at;
using kube::string_at;

constexpr std::array<const char*, 4> kTaskNames = {"save", "drill", "delete", "restore"};  // by plan::Task
constexpr const char* kStorePath = "/backup";
constexpr int kRetries = 3;
constexpr std::array<int, 4> kFinalExitCodes = {1, 3, 6, 128};  // fairleadctl errors that a retry cannot fix

const char* name_of(plan::Task task) { return kTaskNames.at(static_cast<size_t>(task)); }

std::string below(std::string folder, std::string path) {
  while (path.ends_with('/')) path.pop_back();
  return path.empty() ? folder : folder + "/" + path;
}

// Backups use the last working spec, so they continue during a stalled rollout. Restores use the target spec.
plan::Target job_target(const plan::Journal& journal, plan::Task task) {
  plan::Target target = journal.target;
  const std::optional<plan::PodSpec> proven = plan::proven_spec(journal);
  if (!proven || task == plan::Task::kRestore) return target;
  target.image = proven->image;
  target.resources = proven->resources;
  target.fix_permissions = proven->fix_permissions;
  return target;
}

class JobBuilder {
 public:
  JobBuilder(const crd::Cluster& cluster, const Defaults& defaults, plan::Task task)
      : cluster_(cluster),
        target_(job_target(cluster.status.journal, task)),
        task_(task),
        pod_(restricted_pod_spec(target_)) {
    container_ = {{"name", name_of(task)},
                  {"image", target_.image.empty() ? defaults.image : target_.image},
                  {"imagePullPolicy", "IfNotPresent"},
                  {"command", {"fairleadctl", "snapshot"}},
                  {"terminationMessagePolicy", "FallbackToLogsOnError"},
                  {"securityContext", locked_down()}};
    // A restore holds the index in memory like a member, and a ResourceQuota requires resources on every pod.
    if (!target_.resources.empty()) container_["resources"] = crd::json_of(target_.resources);
    order_search_domains({cluster.meta.name_space, cluster.meta.name}, defaults.cluster_domain, container_);
    pod_["restartPolicy"] = "Never";
    for (const std::string& secret : defaults.image_pull_secrets)
      pod_["imagePullSecrets"].push_back({{"name", secret}});
    place();
  }

  void add(const std::vector<std::string>& arguments) {
    for (const std::string& argument : arguments) container_["command"].push_back(argument);
  }

  void mount(const char* name, const std::string& path, Json volume, bool read_only) {
    volume["name"] = name;
    pod_["volumes"].push_back(std::move(volume));
    container_["volumeMounts"].push_back({{"name", name}, {"mountPath", path}, {"readOnly", read_only}});
  }
  void mount_claim(const char* name, const std::string& path, const std::string& claim, bool read_only) {
    mount(name, path, {{"persistentVolumeClaim", {{"claimName", claim}}}}, read_only);
  }
  // Returns the mount path.
  std::string mount_secret(const char* name, const std::string& secret) {
    constexpr int kReadByGroup = 0440;
    std::string path = std::string("/etc/fairlead/") + name;
    mount(name, path, {{"secret", {{"secretName", secret}, {"defaultMode", kReadByGroup}}}}, true);
    return path;
  }
  void fix_permissions(const char* volume, const std::string& path) {
    if (target_.fix_permissions) pod_["initContainers"].push_back(permission_fixer(target_, volume, path));
  }

  void use_store(const Json& store) {
    if (const std::string claim = string_at(store, {"volume", "claimName"}); !claim.empty()) {
      mount_claim("store", kStorePath, claim, task_ == plan::Task::kDrill || task_ == plan::Task::kRestore);
      if (task_ == plan::Task::kSave) fix_permissions("store", kStorePath);
    } else {
      use_bucket(at(store, {"s3"}));
    }
    const std::string key = string_at(store, {"encryptionKeySecret"});
    if (!key.empty() && task_ != plan::Task::kDelete)
      add({"--encryption-key-file=" + mount_secret("key", key) + "/key"});
  }

  // The timeout is taken from the spec of `requester`.
  Json finish(const std::string& name, const Json& owner, const Json& requester) {
    add({"--result-file=/dev/termination-log"});
    pod_["containers"] = Json::array({container_});
    const Json labels = {{"app.kubernetes.io/managed-by", kFieldManager},
                         {kLabelJobOf, cluster_.meta.name},
                         {kLabelTask, name_of(task_)}};
    Json pod = {{"metadata", {{"labels", labels}}}, {"spec", pod_}};
    apply_pod_settings(cluster_.spec.jobs, pod);
    Json reference = kube::controller_reference(owner);
    reference.erase("blockOwnerDeletion");  // It needs an extra permission, and nothing waits for a Job.
    const Json rule = {
        {"action", "FailJob"},
        {"onExitCodes", {{"containerName", name_of(task_)}, {"operator", "In"}, {"values", kFinalExitCodes}}}};
    return {{"apiVersion", "batch/v1"},
            {"kind", "Job"},
            {"metadata",
             {{"namespace", cluster_.meta.name_space},
              {"name", name},
              {"labels", labels},
              {"ownerReferences", Json::array({reference})}}},
            {"spec",
             {{"backoffLimit", kRetries},
              {"activeDeadlineSeconds", at(requester, {"spec", "timeoutSeconds"})},
              {"podFailurePolicy", {{"rules", Json::array({rule})}}},
              {"template", pod}}}};
  }

 private:
  // Uses the members' nodes, because a restored volume may be tied to its node. There is no anti-affinity, because
  // every node may already run a member.
  void place() {
    const bool amd64_only = needs_amd64(string_at(container_, {"image"}), cluster_.status.fairlead_version);
    set_scheduling({}, crd::json_of(target_.scheduling), amd64_only, pod_);
    pod_.erase("topologySpreadConstraints");
    pod_["affinity"].erase("podAntiAffinity");
  }

  void set_variable(const char* name, const std::string& value) {
    container_["env"].push_back({{"name", name}, {"value", value}});
  }

  void use_bucket(const Json& s3) {
    for (const auto& [name, optional] :
         {std::pair{"AWS_ACCESS_KEY_ID", false}, {"AWS_SECRET_ACCESS_KEY", false}, {"AWS_SESSION_TOKEN", true}}) {
      if (!s3.contains("credentialsSecret")) break;
      const Json from = {{"name", string_at(s3, {"credentialsSecret"})}, {"key", name}, {"optional", optional}};
      container_["env"].push_back({{"name", name}, {"valueFrom", {{"secretKeyRef", from}}}});
    }
    const auto pass = [&](const char* field, const char* flag) {
      if (const std::string value = string_at(s3, {field}); !value.empty()) add({flag + value});
    };
    pass("endpoint", "--s3-endpoint=");
    pass("region", "--s3-region=");
    pass("addressingStyle", "--s3-addressing-style=");
    if (task_ == plan::Task::kSave) {
      pass("serverSideEncryption", "--s3-sse=");
      pass("kmsKeyID", "--s3-sse-kms-key-id=");
    }
    if (const std::string secret = string_at(s3, {"caSecret"}); !secret.empty()) {
      add({"--s3-ca-file=" + mount_secret("s3", secret) + "/ca.crt"});
    }
    if (const std::string proxy = string_at(s3, {"proxy"}); !proxy.empty()) {
      set_variable("http_proxy", proxy);
      set_variable("https_proxy", proxy);
      set_variable("no_grpc_proxy", ".svc");
    }
  }

  const crd::Cluster& cluster_;
  const plan::Target target_;
  const plan::Task task_;
  Json pod_, container_;
};

// TLS is preferred when both protocols are served, because the Job authenticates as root with a certificate.
bool uses_client_tls(const crd::Cluster& cluster) {
  return cluster.status.journal.target.clients != plan::Transport::kPlain;
}

void save(JobBuilder& job, const Json& backup, const crd::Cluster& cluster) {
  const bool safety = !string_at(backup, {"metadata", "labels", kLabelRestore}).empty();
  const std::string folder = cluster.meta.name_space + "/" + cluster.meta.name + (safety ? ".safety" : "");
  job.add({"save", "--endpoints=" + join(snapshot_endpoints(cluster), ","), "--dial-timeout=10s",
           "--to=" + store_url(at(backup, {"status", "store"}), folder),
           "--name=" + (PLANTED(kOperatorBackupsByName) ? cluster.meta.name : founding_uid(cluster))});
  if (!uses_client_tls(cluster)) return;
  const std::string files = job.mount_secret("tls", plan::certificates_name(cluster.meta.name));
  job.add({"--cacert=" + files + "/ca.crt", "--cert=" + files + "/tls.crt", "--key=" + files + "/tls.key"});
}

}  // namespace

plan::Task task_of(const Json& job) {
  const std::string name = string_at(job, {"metadata", "labels", kLabelTask});
  for (const plan::Task task : {plan::Task::kDrill, plan::Task::kDelete, plan::Task::kRestore}) {
    if (name == name_of(task)) return task;
  }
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
  return job.finish(plan::child_name(kube::name_of(backup), name_of(task), kube::uid_of(backup)), backup, backup);
}

Json restore_job(const Json& owner, const crd::Cluster& cluster, const Defaults& defaults, const Json& restore,
                 const RestoreSource& source, const plan::CreateRestoreJob& action) {
  JobBuilder job(cluster, defaults, plan::Task::kRestore);
  if (source.claim.empty()) {
    job.add({"restore", source.url, "--backup-name=*", "--skip-damaged"});
    job.use_store(source.store);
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
  return job.finish(action.name, owner, restore);
}

}  // namespace fairlead::ops
