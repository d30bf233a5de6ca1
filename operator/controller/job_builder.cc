#include "operator/controller/job_builder.h"

#include <array>

#include "operator/controller/objects.h"
#include "operator/controller/pod_settings.h"
#include "operator/plan/plan.h"

namespace fairlead::ops {

namespace {

using kube::at;
using kube::string_at;

constexpr int kRetries = 3;
constexpr std::array<int, 4> kFinalExitCodes = {1, 3, 6, 128};  // fairleadctl errors that a retry cannot fix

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

}  // namespace

JobBuilder::JobBuilder(const crd::Cluster& cluster, const Defaults& defaults, plan::Task task)
    : cluster_(cluster),
      target_(job_target(cluster.status.journal, task)),
      task_(task),
      pod_(restricted_pod_spec(target_)) {
  container_ = {{"name", plan::task_name(task)},
                {"image", target_.image.empty() ? defaults.image : target_.image},
                {"imagePullPolicy", "IfNotPresent"},
                {"command", Json::array({"fairleadctl"})},
                {"terminationMessagePolicy", "FallbackToLogsOnError"},
                {"securityContext", locked_down()}};
  // A restore holds the index in memory like a member, and a ResourceQuota requires resources on every pod.
  if (!target_.resources.empty()) container_["resources"] = crd::json_of(target_.resources);
  order_search_domains({cluster.meta.name_space, cluster.meta.name}, defaults.cluster_domain, container_);
  pod_["restartPolicy"] = "Never";
  for (const std::string& secret : defaults.image_pull_secrets) pod_["imagePullSecrets"].push_back({{"name", secret}});
  place();
}

void JobBuilder::add(const std::vector<std::string>& arguments) {
  for (const std::string& argument : arguments) container_["command"].push_back(argument);
}

void JobBuilder::mount(const char* name, const std::string& path, Json volume, bool read_only) {
  volume["name"] = name;
  pod_["volumes"].push_back(std::move(volume));
  container_["volumeMounts"].push_back({{"name", name}, {"mountPath", path}, {"readOnly", read_only}});
}
void JobBuilder::mount_claim(const char* name, const std::string& path, const std::string& claim, bool read_only) {
  mount(name, path, {{"persistentVolumeClaim", {{"claimName", claim}}}}, read_only);
}
std::string JobBuilder::mount_secret(const char* name, const std::string& secret) {
  constexpr int kReadByGroup = 0440;
  std::string path = std::string("/etc/fairlead/") + name;
  mount(name, path, {{"secret", {{"secretName", secret}, {"defaultMode", kReadByGroup}}}}, true);
  return path;
}
void JobBuilder::fix_permissions(const char* volume, const std::string& path) {
  if (target_.fix_permissions) pod_["initContainers"].push_back(permission_fixer(target_, volume, path));
}

void JobBuilder::use_store(const Json& store) {
  if (const std::string claim = string_at(store, {"volume", "claimName"}); !claim.empty()) {
    mount_claim("store", kStorePath, claim, !saves() && task_ != plan::Task::kDelete);
    if (saves()) fix_permissions("store", kStorePath);
  } else {
    use_bucket(at(store, {"s3"}));
  }
  const std::string key = string_at(store, {"encryptionKeySecret"});
  if (!key.empty() && task_ != plan::Task::kDelete) add({"--encryption-key-file=" + mount_secret("key", key) + "/key"});
}

Json JobBuilder::labels() const {
  return {{"app.kubernetes.io/managed-by", kFieldManager},
          {kLabelJobOf, cluster_.meta.name},
          {kLabelTask, plan::task_name(task_)}};
}

Json JobBuilder::pod_template() const {
  Json pod = {{"metadata", {{"labels", labels()}}}, {"spec", pod_}};
  pod["spec"]["containers"] = Json::array({container_});
  apply_pod_settings(cluster_.spec.jobs, pod);
  return pod;
}

Json JobBuilder::finish(const std::string& name, const Json& owner, int64_t timeout_seconds) {
  add({"--result-file=/dev/termination-log"});
  Json reference = kube::controller_reference(owner);
  reference.erase("blockOwnerDeletion");  // It needs an extra permission, and nothing waits for a Job.
  const Json rule = {
      {"action", "FailJob"},
      {"onExitCodes", {{"containerName", plan::task_name(task_)}, {"operator", "In"}, {"values", kFinalExitCodes}}}};
  return {{"apiVersion", "batch/v1"},
          {"kind", "Job"},
          {"metadata",
           {{"namespace", cluster_.meta.name_space},
            {"name", name},
            {"labels", labels()},
            {"ownerReferences", Json::array({reference})}}},
          {"spec",
           {{"backoffLimit", kRetries},
            {"activeDeadlineSeconds", timeout_seconds},
            {"podFailurePolicy", {{"rules", Json::array({rule})}}},
            {"template", pod_template()}}}};
}

// Uses the members' nodes, because a restored volume may be tied to its node. There is no anti-affinity, because
// every node may already run a member.
void JobBuilder::place() {
  const bool amd64_only = needs_amd64(string_at(container_, {"image"}), cluster_.status.fairlead_version);
  set_scheduling({}, crd::json_of(target_.scheduling), amd64_only, pod_);
  pod_.erase("topologySpreadConstraints");
  pod_["affinity"].erase("podAntiAffinity");
}

void JobBuilder::set_variable(const char* name, const std::string& value) {
  container_["env"].push_back({{"name", name}, {"value", value}});
}

void JobBuilder::use_bucket(const Json& s3) {
  for (const auto& [name, optional] :
       {std::pair{"AWS_ACCESS_KEY_ID", false}, {"AWS_SECRET_ACCESS_KEY", false}, {"AWS_SESSION_TOKEN", true}}) {
    if (!s3.contains("credentialsSecret")) break;
    set_secret_variable(name, string_at(s3, {"credentialsSecret"}), name, optional);
  }
  const auto pass = [&](const char* field, const char* flag) {
    if (const std::string value = string_at(s3, {field}); !value.empty()) add({flag + value});
  };
  // A user runs `fairleadctl rollback` in the archiver's pod, and should not have to repeat these.
  const auto share = [&](const char* variable, const std::string& value) {
    if (task_ == plan::Task::kArchive && !value.empty()) set_variable(variable, value);
  };
  share("AWS_ENDPOINT_URL_S3", string_at(s3, {"endpoint"}));
  share("AWS_REGION", string_at(s3, {"region"}));
  pass("endpoint", "--s3-endpoint=");
  pass("region", "--s3-region=");
  pass("addressingStyle", "--s3-addressing-style=");
  if (saves()) {
    pass("serverSideEncryption", "--s3-sse=");
    pass("kmsKeyID", "--s3-sse-kms-key-id=");
  }
  if (const std::string secret = string_at(s3, {"caSecret"}); !secret.empty()) {
    const std::string file = mount_secret("s3", secret) + "/ca.crt";
    add({"--s3-ca-file=" + file});
    share("AWS_CA_BUNDLE", file);
  }
  if (const std::string proxy = string_at(s3, {"proxy"}); !proxy.empty()) {
    set_variable("http_proxy", proxy);
    set_variable("https_proxy", proxy);
    set_variable("no_grpc_proxy", ".svc");
  }
}

void JobBuilder::set_secret_variable(const char* name, const std::string& secret, const char* key, bool optional) {
  const Json from = {{"name", secret}, {"key", key}, {"optional", optional}};
  container_["env"].push_back({{"name", name}, {"valueFrom", {{"secretKeyRef", from}}}});
}

void JobBuilder::use_certificates(const char* volume, const std::string& secret, const std::string& prefix) {
  const std::string files = mount_secret(volume, secret);
  add({prefix + "cacert=" + files + "/ca.crt", prefix + "cert=" + files + "/tls.crt",
       prefix + "key=" + files + "/tls.key"});
}

}  // namespace fairlead::ops
