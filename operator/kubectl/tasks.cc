// Implements the commands that create a backup, a restore or an operation, and wait until it is Complete.

#include <iostream>
#include <random>

#include "base/text.h"
#include "operator/kubectl/terminal.h"
#include "operator/kubectl/wait.h"

namespace fairlead::kubectl {

namespace {

struct Task {
  Gvr gvr;
  std::string kind;
  std::string verb;
  Json spec;
};

// With metadata.generateName, the object could not be found after a lost response.
std::string generate_name(const std::string& cluster, const std::string& verb) {
  constexpr size_t kNameMax = 63;
  const std::string suffix = "-" + verb + "-" + hex(std::random_device()() | 1u << 31);
  return cluster.substr(0, kNameMax - suffix.size()) + suffix;
}

Result<Json> create(const Target& target, const Options& options, const Task& task) {
  const std::string name = options.name.empty() ? generate_name(target.name, task.verb) : options.name;
  Json object = {{"apiVersion", task.gvr.api_version()},
                 {"kind", task.kind},
                 {"metadata", {{"namespace", target.ns}, {"name", name}}},
                 {"spec", task.spec}};
  object["spec"]["clusterRef"]["name"] = target.name;
  Result<Json> created = target.api.create(task.gvr, object, kPluginWriteOptions);
  if (created.code() == Code::kNotFound)
    return with_advice(created.status(), "Upgrade the operator and its CRDs to add support for " + task.kind + ".");
  if (!kube::outcome_unknown(created.status())) return created;
  if (options.name.empty()) {  // a given name could be that of an older object
    if (Result<Json> found = target.api.get(task.gvr, {target.ns, name}); found.is_ok()) return found;
  }
  return with_advice(created.status(),
                     "Check whether " + reference(task.gvr, object) + " exists before you try again.");
}

Result<Progress> task_progress(const Json& object) {
  if (is_true(object, "Failed"))
    return failed_precondition(name_of(object) + " failed: " + explanation(object, "Failed"));
  return Progress{is_true(object, "Complete"), explanation(object, "Complete")};
}

void print_result(const Json& object) {
  Rows rows;
  for (const auto& [field, value] : at(object, {"status", "snapshot"}).items()) {
    rows.push_back({"  " + field + ":", value.is_string() ? value.get<std::string>() : value.dump()});
  }
  std::cout << explanation(object, "Complete") << "\n" << table(rows);
}

Result<Exit> perform(const Target& target, const Options& options, const Task& task) {
  if (bool_at(target.cluster, {"spec", "paused"})) std::cerr << "warning: the cluster is paused (spec.paused)\n";
  ASSIGN_OR_RETURN(Json object, create(target, options, task));
  std::cout << reference(task.gvr, object) << " created" << std::endl;
  if (!options.wait) return Exit::kOk;
  ASSIGN_OR_RETURN(const Exit exit, wait_for(target.api, task.gvr, object, options.timeout, task_progress));
  if (exit == Exit::kOk) print_result(object);
  return exit;
}

// Omits empty fields, so that the CRD's defaults apply.
Json given(std::initializer_list<std::pair<const char*, std::string>> fields) {
  Json object = Json::object();
  for (const auto& [name, value] : fields) {
    if (!value.empty()) object[name] = value;
  }
  return object;
}

// Sets parent.store if the flags name one. Otherwise the cluster must have one.
Status choose_store(const Target& target, const StoreOptions& o, Json& parent) {
  if (o.bucket.empty() && o.claim.empty()) {
    if (!at(target.cluster, {"spec", "backup", "store"}).is_null()) return {};
    return failed_precondition("cluster " + target.name +
                               " has no spec.backup.store: set it, or use --bucket or --claim");
  }
  Json& store = parent["store"] = given({{"encryptionKeySecret", o.encryption_key_secret}});
  if (o.bucket.empty()) {
    store["volume"] = given({{"claimName", o.claim}, {"prefix", o.prefix}});
  } else {
    store["s3"] = given({{"bucket", o.bucket},
                         {"prefix", o.prefix},
                         {"endpoint", o.endpoint},
                         {"region", o.region},
                         {"proxy", o.proxy},
                         {"credentialsSecret", o.credentials_secret},
                         {"caSecret", o.ca_secret}});
  }
  return {};
}

Result<std::string> describe_source(const Target& target, const Options& options) {
  const RestoreOptions& o = options.restore;
  if (!o.data_volume.empty()) return "the data on volume " + o.data_volume;
  if (o.backup.empty()) {
    const std::string store = options.store.bucket + options.store.claim;
    if (o.revision || !o.time.empty())
      return "the archived data as of " + (o.revision ? "revision " + std::to_string(*o.revision) : o.time);
    return (o.path.empty() ? "the newest good backup or archived point" : o.path) + " in " +
           (store.empty() ? "its backup store" : store);
  }
  ASSIGN_OR_RETURN(const Json object, target.api.get(kBackups, {target.ns, o.backup}));
  if (!is_true(object, "Complete"))
    return failed_precondition("backup " + o.backup + " is not complete. " + explanation(object, "Complete"));
  return "backup " + o.backup + " of " + string_at(object, {"status", "snapshot", "time"});
}

Result<std::string> standby_timeline(const Target& target) {
  const std::string role = string_at(target.cluster, {"status", "replication", "role"});
  if (role == "Standby" || role == "Demoted") return string_at(target.cluster, {"status", "replication", "timeline"});
  return failed_precondition(target.description() +
                             " is not a standby with a quorum: name the cluster that should become the primary");
}

Result<std::string> ready_follower(const Json& cluster) {
  for (const Json& member : at(cluster, {"status", "members"})) {
    if (bool_at(member, {"ready"}) && string_at(member, {"role"}) == "Follower") return string_at(member, {"name"});
  }
  return failed_precondition("no follower is ready to become the leader: see 'kubectl fairlead members'");
}

}  // namespace

Result<Exit> backup(const Target& target, const Options& options) {
  Json spec = given({{"verify", options.verify}});
  RETURN_IF_ERROR(choose_store(target, options.store, spec));
  return perform(target, options, {kBackups, "FairleadBackup", "backup", spec});
}

Result<Exit> restore(const Target& target, const Options& options) {
  const RestoreOptions& o = options.restore;
  Json spec = given({{"users", o.users}});
  spec["source"] = given({{"backup", o.backup},
                          {"path", o.path},
                          {"dataVolume", o.data_volume},
                          {"time", o.time},
                          {"timeline", o.timeline}});
  if (o.revision) spec["source"]["revision"] = *o.revision;
  if (o.backup.empty() && o.data_volume.empty()) RETURN_IF_ERROR(choose_store(target, options.store, spec["source"]));
  spec["dryRun"] = o.dry_run;
  spec["safetyBackup"] = o.safety_backup;
  spec["allowOtherCluster"] = o.allow_other_cluster;
  if (o.bump_revision) spec["bumpRevision"] = *o.bump_revision;
  ASSIGN_OR_RETURN(const std::string source, describe_source(target, options));
  const std::string warning =
      "This stops " + target.description() + " and replaces its data with " + source + ".\nLater writes are lost." +
      (o.safety_backup ? "" : " No safety backup is taken.") +
      (at(target.cluster, {"spec", "replication"}).is_null()
           ? ""
           : "\nIts standby stops following it, until you run 'kubectl fairlead reseed' on the standby.");
  if (!options.yes && !o.dry_run) RETURN_IF_ERROR(confirm(warning, target.name));
  return perform(target, options, {kRestores, "FairleadRestore", "restore", spec});
}

Result<Exit> move_leader(const Target& target, const Options& options) {
  Json spec;
  ASSIGN_OR_RETURN(spec["moveLeader"]["to"], options.member.empty() ? ready_follower(target.cluster) : options.member);
  return perform(target, options, {kOperations, "FairleadOperation", "move-leader", spec});
}

Result<Exit> switchover(const Target& target, const Options& options) {
  Json task;
  ASSIGN_OR_RETURN(task["timeline"], standby_timeline(target));
  if (options.source_isolated) task["sourceIsolated"] = true;
  const std::string warning = "This makes " + target.description() + " the primary. Its source stops accepting writes.";
  if (!options.yes && !options.abort) RETURN_IF_ERROR(confirm(warning, target.name));
  const Json spec = {{options.abort ? "abortSwitchover" : "switchover", task}};
  return perform(target, options, {kOperations, "FairleadOperation", options.abort ? "abort" : "switchover", spec});
}

Result<Exit> promote(const Target& target, const Options& options) {
  ASSIGN_OR_RETURN(const std::string timeline, standby_timeline(target));
  const std::string warning = "This makes " + target.description() +
                              " the primary without its source.\nWrites that it has not received are lost. If the "
                              "source still serves clients, a lock can have two holders.";
  if (!options.yes) RETURN_IF_ERROR(confirm(warning, target.name));
  Json spec = {{"promote", {{"timeline", timeline}, {"acceptDataLoss", true}}}};
  if (options.source_isolated) spec["promote"]["sourceIsolated"] = true;
  return perform(target, options, {kOperations, "FairleadOperation", "promote", spec});
}

Result<Exit> drill(const Target& target, const Options& options) {
  ASSIGN_OR_RETURN(const std::string timeline, standby_timeline(target));
  const std::string warning = "This lets " + target.description() +
                              " accept writes for a test.\nIts source has no standby until you end the drill with "
                              "'kubectl fairlead reseed'.";
  if (!options.yes) RETURN_IF_ERROR(confirm(warning, target.name));
  return perform(target, options, {kOperations, "FairleadOperation", "drill", {{"drill", {{"timeline", timeline}}}}});
}

Result<Exit> reseed(const Target& target, const Options& options) {
  const std::string id = string_at(target.cluster, {"status", "clusterID"});
  if (id.empty())
    return failed_precondition(target.description() + " has no data to replace: see 'kubectl fairlead why'");
  const std::string warning = "This replaces the data of " + target.description() +
                              " with its source's.\nIt will no longer serve the writes that the source lacks.";
  if (!options.yes) RETURN_IF_ERROR(confirm(warning, target.name));
  const Json spec = {{"reseed", {{"clusterID", id}, {"acceptDataLoss", true}}}};
  return perform(target, options, {kOperations, "FairleadOperation", "reseed", spec});
}

Result<Exit> backups(const Target& target, const Options& options) {
  constexpr int kKeptSeconds = 300;
  const Json spec = {{"listBackups", given({{"path", options.restore.path}})},
                     {"ttlSecondsAfterFinished", kKeptSeconds}};
  ASSIGN_OR_RETURN(Json object, create(target, options, {kOperations, "FairleadOperation", "backups", spec}));
  ASSIGN_OR_RETURN(const Exit exit, wait_for(target.api, kOperations, object, options.timeout, task_progress));
  if (exit != Exit::kOk) return exit;
  kube::ListOptions of_job;
  of_job.ns = target.ns;
  of_job.label_selector = "fairlead.io/operation-uid=" + kube::uid_of(object);
  ASSIGN_OR_RETURN(const kube::ObjectList pods, target.api.list(kube::gvr::kPods, of_job));
  for (const Json& pod : pods.items) {
    if (string_at(pod, {"status", "phase"}) == "Failed") continue;
    ASSIGN_OR_RETURN(const Json log, target.api.call({.gvr = kube::gvr::kPods,
                                                      .key = kube::key_of(pod),
                                                      .subresource = "log",
                                                      .body = {{"container", "list"}}}));
    std::cout << string_at(log, {});
    return Exit::kOk;
  }
  std::cout << explanation(object, "Complete") << "\n";
  return Exit::kOk;
}

Result<Exit> recover_quorum(const Target& target, const Options& options) {
  const std::string warning = "This rebuilds " + target.description() + " from the data of " + options.member +
                              ".\nAcknowledged writes that this member does not have are lost.\n" +
                              explanation(target.cluster, "QuorumHealthy");
  if (!options.yes) RETURN_IF_ERROR(confirm(warning, target.name));
  const Json spec = {{"recoverQuorum", {{"from", options.member}, {"acceptDataLoss", true}}}};
  return perform(target, options, {kOperations, "FairleadOperation", "recover-quorum", spec});
}

}  // namespace fairlead::kubectl
