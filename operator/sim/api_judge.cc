#include "operator/sim/api_judge.h"

#include <algorithm>
#include <map>
#include <set>

#include "operator/apiserver/cel.h"
#include "operator/controller/certificates.h"
#include "operator/controller/results.h"
#include "operator/pki/pki.h"
#include "operator/plan/rules.h"
#include "operator/sim/backup_checker.h"

namespace fairlead::apisim {
namespace {

using kube::at;
using kube::string_at;

const Json kNone;

std::string owner_uid(const Json& object) { return string_at(kube::controller_of(object), {"uid"}); }

std::string founder_of(const Json& cluster) {
  const std::string uid = string_at(cluster, {"status", "intent", "foundingUID"});
  return uid.empty() ? kube::uid_of(cluster) : uid;
}

const Json& named(const Json& list, const std::string& name) {
  const auto it = std::find_if(list.begin(), list.end(), [&](const Json& m) { return string_at(m, {"name"}) == name; });
  return it == list.end() ? kNone : *it;
}

const Json& intent_member(const Json& cluster, const std::string& name) {
  return named(at(cluster, {"status", "intent", "members"}), name);
}
const Json& former_member(const Json& cluster, const std::string& name) {
  return named(at(cluster, {"status", "intent", "formerMembers"}), name);
}
bool is_former(const Json& cluster, const std::string& name) { return !former_member(cluster, name).is_null(); }

// Of the cluster before a lost quorum was recovered.
bool keeps_volume(const Json& cluster, const std::string& name) {
  return at(former_member(cluster, name), {"keepVolume"}) == true;
}

// Its volume is, or was, for a restore that has not taken place.
bool is_scratch(const Json& cluster, const std::string& name) {
  if (is_former(cluster, name)) return at(former_member(cluster, name), {"scratch"}) == true;
  return string_at(cluster, {"status", "intent", "restore", "member"}) == name;
}

std::string state_of(const Json& pod) {
  return string_at(pod, {"metadata", "annotations", "fairlead.io/initial-cluster-state"});
}

class WriteLogChecker {
 public:
  WriteLogChecker(const std::vector<WriteRecord>& log, std::string prefix) : log_(log), prefix_(std::move(prefix)) {}

  std::vector<std::string> run() {
    for (const WriteRecord& r : log_) {
      record_ = &r;
      if (r.actor.starts_with(prefix_)) check_operator_write(r);
      backups_.check_any_write(r);
      // The world moves on.
      auto& objects = world_[r.gvr.resource];
      if (r.after == nullptr) {
        objects.erase(r.key);
      } else {
        objects[r.key] = r.after;
      }
    }
    return std::move(found_);
  }

 private:
  void demand(bool holds, int rule, const std::string& what) {
    if (!holds) found_.push_back("rule " + std::to_string(rule) + ": " + what + " [" + record_->to_string() + "]");
  }

  const Json& find(const std::string& resource, const ObjectKey& key) {
    const auto& objects = world_[resource];
    const auto it = objects.find(key);
    return it == objects.end() ? kNone : *it->second;
  }

  // The cluster whose journal names this member, as one that is there or has left.
  const Json& cluster_of(const ObjectKey& member) {
    for (const auto& [key, cluster] : world_["fairleadclusters"]) {
      const bool known = !intent_member(*cluster, member.name).is_null() || is_former(*cluster, member.name) ||
                         is_scratch(*cluster, member.name);
      if (key.ns == member.ns && known) return *cluster;
    }
    return kNone;
  }

  void check_operator_write(const WriteRecord& r) {
    const bool created = r.before == nullptr;
    const bool deleted = r.after == nullptr ||
                         (r.before != nullptr && !kube::is_terminating(*r.before) && kube::is_terminating(*r.after));
    const std::string& kind = r.gvr.resource;
    if (created && owner_uid(*r.after).empty())
      demand(!kube::labels_of(*r.after).contains("app.kubernetes.io/instance"), 39,
             "an unowned object has the instance label, so GitOps tools may prune it");
    if (backups_.check_operator_write(r, deleted)) return;
    if (!created && r.after != nullptr && owner_uid(*r.before) != owner_uid(*r.after))
      return adopted(*r.before, *r.after);
    if (kind == "persistentvolumes") return policy_changed(*r.before, *r.after);
    if (kind == "fairleadclusters" && created) return registry_created(*r.after);
    if (kind == "fairleadclusters" && deleted && r.after != nullptr) registry_deleted(*r.before);
    if (kind == "fairleadclusters") return cluster_written(r);
    if (kind == "fairleadmembers" && created) return member_created(*r.after);
    if (kind == "fairleadmembers") return member_written(r, deleted);
    if (kind == "persistentvolumeclaims" && created) return volume_created(*r.after);
    if (kind == "persistentvolumeclaims" && deleted) return volume_deleted(*r.before);
    if (kind == "persistentvolumeclaims") return volume_grown(*r.before, *r.after);
    if (const Json& pod = created ? *r.after : *r.before; kube::labels_of(pod).contains("fairlead.io/agent-of")) {
      demand(!kube::labels_of(pod).contains("fairlead.io/cluster"), 15, "the cluster's Services would select an agent");
      return demand(world_has_cluster(owner_uid(pod)), 15, "writes an agent that no cluster owns");
    }
    if (kind == "pods" && created) return pod_created(*r.after);
    if (kind == "pods" && deleted) return pod_deleted(*r.before, r.after == nullptr);
    if (kind == "pods") return pod_marked(*r.before, *r.after);
    if (kind == "poddisruptionbudgets" && r.after != nullptr) budget_written(*r.after);
    if (kind == "services" && r.after != nullptr && at(*r.after, {"spec", "clusterIP"}) == "None") {
      demand(at(*r.after, {"spec", "publishNotReadyAddresses"}) == true, 29,
             "the peer Service must set publishNotReadyAddresses");
    }
    if (kind == "secrets" && !created && r.after != nullptr) secret_changed(*r.before, *r.after);
    if (kind == "services" || kind == "poddisruptionbudgets" || kind == "secrets") {
      demand(world_has_cluster(owner_uid(r.before == nullptr ? *r.after : *r.before)), 15,
             "writes an object that no cluster owns, of resource " + kind);
    }
    if (kind == "fairleadoperations") return operation_written(r, deleted);
    if (kind != "events" && kind != "services" && kind != "poddisruptionbudgets" && kind != "secrets" && !deleted) {
      demand(false, 15, "writes an unexpected kind of resource");
    }
  }

  void adopted(const Json& before, const Json& after) {
    auto labels = kube::labels_of(before);
    const Json& cluster = find("fairleadclusters", {kube::namespace_of(before), labels["fairlead.io/cluster"]});
    demand(owner_uid(before).empty() && owner_uid(after) == kube::uid_of(cluster) &&
               labels["fairlead.io/cluster-uid"] == founder_of(cluster),
           15, "adopts an object of another cluster");
  }

  void policy_changed(const Json& before, const Json& after) {
    if (string_at(after, {"spec", "persistentVolumeReclaimPolicy"}) == "Retain") return;
    auto labels = kube::labels_of(before);
    const Json& cluster = find("fairleadclusters", {labels["fairlead.io/namespace"], labels["fairlead.io/cluster"]});
    const bool leaves =
        at(cluster, {"spec", "deletionProtection"}) != true || is_former(cluster, labels["fairlead.io/member"]);
    demand(is_scratch(cluster, labels["fairlead.io/member"]) || (leaves && string_at(cluster, {"spec", "storage", "reclaim"}) == "Delete"), 39,
           "removes the Retain policy from a protected PersistentVolume");
  }

  bool world_has_cluster(const std::string& uid) {
    for (const auto& [key, cluster] : world_["fairleadclusters"]) {
      if (kube::uid_of(*cluster) == uid || founder_of(*cluster) == uid) return true;
    }
    return false;
  }

  // Returns the FairleadCluster that owns `object`, or null.
  const Json& owning_cluster(const Json& object) {
    for (const auto& [key, cluster] : world_["fairleadclusters"]) {
      if (kube::uid_of(*cluster) == owner_uid(object)) return *cluster;
    }
    return kNone;
  }
  void registry_created(const Json& registry) {
    const Json& cluster = owning_cluster(registry);
    demand(at(cluster, {"spec", "bootstrap", "discovery", "embedded"}) == true, 13,
           "creates a discovery cluster that the spec does not request");
    demand(string_at(cluster, {"status", "clusterID"}).empty(), 6, "creates a discovery cluster after bootstrap");
  }
  void registry_deleted(const Json& registry) {
    const Json& cluster = owning_cluster(registry);
    demand(!cluster.is_null(), 15, "deletes a FairleadCluster that the operator did not create");
    const bool ready = ops::is_condition_true(registry, "Ready");
    demand(!ready || kube::is_terminating(cluster) || !string_at(cluster, {"status", "clusterID"}).empty(), 9,
           "deletes the discovery service before the cluster is formed");
  }

  void cluster_written(const WriteRecord& r) {
    const Json& before = *r.before;
    if (r.after == nullptr) {
      for (const auto& [key, m] : world_["fairleadmembers"]) {
        demand(owner_uid(*m) != r.uid || kube::has_finalizer(before, "orphan"), 9,
               "the cluster was deleted before member " + key.name);
      }
      return;
    }
    const Json& after = *r.after;
    demand(at(before, {"spec"}) == at(after, {"spec"}), 13, "the operator changed the user's spec");
    const Json& old_members = at(before, {"status", "intent", "members"});
    const Json& new_members = at(after, {"status", "intent", "members"});
    if (old_members.is_null()) return;
    const int64_t old_number = kube::int_at(before, {"status", "intent", "operations"});
    const int64_t number = kube::int_at(after, {"status", "intent", "operations"});
    const bool adopts = founder_of(before) != r.uid && string_at(before, {"status", "clusterID"}).empty();
    demand(adopts || number == old_number || number == old_number + 1, 21,
           "the operation counter must stay the same or increase by one");
    if (number > old_number) operation_begun(r.key.ns, before, after);
    if (string_at(before, {"status", "intent", "token"}) != string_at(after, {"status", "intent", "token"})) {
      cluster_given_up(r.key.ns, before, after);
    }
    for (const Json& b : old_members) {
      const Json& n = intent_member(after, string_at(b, {"name"}));
      if (n.is_null()) {
        demand(is_former(after, string_at(b, {"name"})), 5, "a removed member is missing from formerMembers");
      } else {
        member_kept(r, b, n);
      }
    }
    for (const Json& n : new_members) {
      const std::string name = string_at(n, {"name"});
      if (!intent_member(before, name).is_null()) continue;
      demand(!is_former(before, name), 5, "a member name was reused");
      const bool added = string_at(after, {"status", "intent", "operation", "member"}) == name && number > old_number;
      demand(added || string_at(before, {"status", "clusterID"}).empty(), 1,
             "records a new member without starting an operation");
    }
  }

  // Whoever is removed is one too many, or cannot go on. What is there at this moment counts, not what was read.
  void operation_begun(const std::string& ns, const Json& before, const Json& after) {
    const Json& operation = at(after, {"status", "intent", "operation"});
    const std::string name = string_at(operation, {"member"});
    const bool taken_back = string_at(before, {"status", "intent", "operation", "member"}) == name;
    if (string_at(operation, {"kind"}) != "RemoveMember" || taken_back) return;
    const size_t wanted = static_cast<size_t>(kube::int_at(before, {"status", "intent", "target", "replicas"}));
    if (at(before, {"status", "intent", "members"}).size() > wanted) return;
    const Json& m = intent_member(before, name);
    const Json& record = find("fairleadmembers", {ns, name});
    const Json& volume = find("persistentvolumeclaims", {ns, "data-" + name});
    const Json& pod = find("pods", {ns, name});
    bool may_leave = kube::uid_of(record) != string_at(m, {"memberUID"}) || kube::is_terminating(record) ||
                     kube::uid_of(volume) != string_at(m, {"volumeUID"}) || kube::is_terminating(volume);
    demand(may_leave || at(m, {"updating"}) != true, 43, "replaces a member because of a failed rolling update");
    for (const Json& c : at(pod, {"status", "containerStatuses"})) may_leave |= kube::int_at(c, {"restartCount"}) > 0;
    for (const auto& [key, operation_asked] : world_["fairleadoperations"]) {
      may_leave |= string_at(*operation_asked, {"spec", "replaceMember", "name"}) == name;
    }
    demand(may_leave, pod.is_null() ? 8 : 24, "replaces a member that may still recover");
  }

  void cluster_given_up(const std::string& ns, const Json& before, const Json& after) {
    const bool reseeds = string_at(after, {"status", "intent", "operation", "kind"}) == "Reseed";
    const bool ends_drill = reseeds && string_at(ops::condition_of(before, "Replicating"), {"reason"}) == "Drill";
    for (const Json& m : at(before, {"status", "intent", "members"})) {
      demand(ends_drill || keeps_volume(after, string_at(m, {"name"})), 27,
             "the data of " + string_at(m, {"name"}) + " is not retained");
    }
    demand(string_at(after, {"status", "clusterID"}).empty(), 7, "the new cluster keeps the previous cluster ID");
    if (string_at(after, {"status", "intent", "operation", "kind"}) == "Restore") {
      return backups_.check_restore(before, after);
    }
    reseeds ? reseeded(before) : recovered(ns, before, after);
  }

  void reseeded(const Json& before) {
    bool requested = string_at(before, {"spec", "repair", "totalLoss"}) == "RestoreLatestVerified" && !backups_.has_data(before);
    for (const auto& [key, operation] : world_["fairleadoperations"]) {
      requested |= at(*operation, {"spec", "reseed", "clusterID"}) == at(before, {"status", "clusterID"});
    }
    demand(requested, plan::rule::kReseedOnRequest, "replaces the data with the source's without a request");
  }

  // A cluster is given up for another one when somebody accepts the loss, and most of its volumes are gone.
  void recovered(const std::string& ns, const Json& before, const Json& after) {
    const std::string survivor = string_at(after, {"status", "intent", "operation", "survivor"});
    bool accepted = false;
    for (const auto& [key, operation] : world_["fairleadoperations"]) {
      accepted |= string_at(*operation, {"spec", "recoverQuorum", "from"}) == survivor;
    }
    demand(accepted, 27, "starts quorum recovery without a FairleadOperation that accepts data loss");
    size_t voters = 0, there = 0;
    for (const Json& m : at(before, {"status", "intent", "members"})) {
      const std::string name = string_at(m, {"name"});
      if (at(m, {"started"}) != true) continue;  // it does not vote yet
      ++voters;
      const Json& volume = find("persistentvolumeclaims", {ns, "data-" + name});
      there += kube::uid_of(volume) == string_at(m, {"volumeUID"}) && !kube::is_terminating(volume) ? 1 : 0;
    }
    demand(2 * there <= voters, 27, "starts quorum recovery although a majority of voters still have their data");
  }

  void member_kept(const WriteRecord& r, const Json& b, const Json& n) {
    const std::string name = string_at(n, {"name"});
    const auto kept = [&](const char* field) {
      const std::string old = string_at(b, {field});
      demand(old.empty() || old == string_at(n, {field}), 6, std::string(field) + " changed after it was recorded");
    };
    kept("volumeUID");
    kept("memberUID");
    kept("memberID");
    demand(at(b, {"started"}) != true || at(n, {"started"}) == true, 6, "a member's started flag was cleared");
    if (!string_at(b, {"volumeUID"}).empty() || string_at(n, {"volumeUID"}).empty()) return;
    demand(find("pods", {r.key.ns, name}).is_null(), 6, "binds a member to its volume after its pod was created");
    demand(kube::uid_of(find("persistentvolumeclaims", {r.key.ns, "data-" + name})) == string_at(n, {"volumeUID"}), 6,
           "binds a member to a missing volume");
  }

  void member_created(const Json& m) {
    const Json& cluster = cluster_of(kube::key_of(m));
    demand(!cluster.is_null(), 16, "creates a FairleadMember that is not in the journal");
    demand(owner_uid(m) == kube::uid_of(cluster), 15, "creates a FairleadMember that its cluster does not own");
    demand(made_members_.insert(owner_uid(m) + kube::name_of(m)).second, 16,
           "creates a second FairleadMember named " + kube::name_of(m));
  }

  void member_written(const WriteRecord& r, bool deleted) {
    const Json& before = *r.before;
    if (owner_uid(before).empty() && kube::is_terminating(before)) return;  // an orphan that somebody has deleted
    demand(world_has_cluster(owner_uid(before)), 15, "writes a FairleadMember that no cluster owns");
    const bool released = kube::has_finalizer(before, "fairlead.io/member") &&
                          (r.after == nullptr || !kube::has_finalizer(*r.after, "fairlead.io/member"));
    if (deleted || released) demand(leaves(before), 9, "deletes the FairleadMember of a current member");
    if (!released) return;
    const Json& pod = find("pods", r.key);
    demand(pod.is_null() || owner_uid(pod) != r.uid, 9,
           "removes a FairleadMember's finalizer before its pod is deleted");
    const Json& volume = find("persistentvolumeclaims", {r.key.ns, "data-" + r.key.name});
    const bool its = kube::labels_of(volume)["fairlead.io/member-uid"] == r.uid;
    const Json& cluster = cluster_of(r.key);
    const bool needs_backup = kube::is_terminating(cluster) && !at(cluster, {"spec", "backup"}).is_null();
    const bool kept = reclaim(before) == "Retain" || keeps_volume(cluster, r.key.name) || needs_backup;
    demand(!its || kept, 9, "removes a FairleadMember's finalizer before its volume is deleted");
  }

  // It has left the cluster, or the whole cluster goes.
  bool leaves(const Json& member) {
    const Json& cluster = cluster_of(kube::key_of(member));
    return cluster_leaves(member) ||
           (is_former(cluster, kube::name_of(member)) && intent_member(cluster, kube::name_of(member)).is_null());
  }

  bool cluster_leaves(const Json& member) {
    const Json& cluster = owning_cluster(member);
    return cluster.is_null() || kube::is_terminating(cluster);
  }

  std::string reclaim(const Json& member) { return string_at(owning_cluster(member), {"spec", "storage", "reclaim"}); }

  void volume_created(const Json& v) {
    const std::string name = kube::name_of(v).substr(5);
    const Json& cluster = cluster_of({kube::namespace_of(v), name});
    demand(!cluster.is_null(), 16, "creates a volume for a member that is not in the journal");
    demand(string_at(intent_member(cluster, name), {"volumeUID"}).empty(), 6, "creates a second volume for a member");
    demand(kube::uid_of(find("fairleadmembers", {kube::namespace_of(v), name})) ==
               kube::labels_of(v)["fairlead.io/member-uid"],
           15, "creates a volume without a matching FairleadMember");
  }

  void volume_deleted(const Json& v) {
    const ObjectKey member{kube::namespace_of(v), kube::name_of(v).substr(5)};
    demand(find("pods", member).is_null(), 9, "deletes a volume that its pod still uses");
    demand(world_has_cluster(kube::labels_of(v)["fairlead.io/cluster-uid"]), 15,
           "deletes a volume that no cluster owns");
    for (const auto& [key, cluster] : world_["fairleadclusters"]) {
      if (founder_of(*cluster) != kube::labels_of(v)["fairlead.io/cluster-uid"]) continue;
      demand(kube::is_terminating(*cluster) || is_former(*cluster, member.name), 9,
             "deletes the volume of a current member");
      demand(kube::is_terminating(*cluster) || !keeps_volume(*cluster, member.name), 27,
             "deletes a volume that was retained by a recovery or restore");
      demand(string_at(*cluster, {"spec", "storage", "reclaim"}) == "Delete" || is_scratch(*cluster, member.name), 9,
             "deletes a volume that must be retained");
    }
  }

  void volume_grown(const Json& before, const Json& after) {
    if (at(before, {"spec"}) == at(after, {"spec"})) return;  // only its labels
    demand(world_has_cluster(kube::labels_of(before)["fairlead.io/cluster-uid"]), 15,
           "changes a volume that no cluster owns");
    Json other = before;
    other["spec"]["resources"]["requests"]["storage"] = at(after, {"spec", "resources", "requests", "storage"});
    other["metadata"]["annotations"] = at(after, {"metadata", "annotations"});
    demand(at(other, {"spec"}) == at(after, {"spec"}), 18, "changes a volume's spec in a field other than its size");
  }

  void pod_created(const Json& p) {
    const ObjectKey key = kube::key_of(p);
    const Json& cluster = cluster_of(key);
    const Json& m = intent_member(cluster, key.name);
    demand(!string_at(m, {"volumeUID"}).empty(), 6, "creates a pod before its volume UID is recorded");
    demand(kube::uid_of(find("persistentvolumeclaims", {key.ns, "data-" + key.name})) == string_at(m, {"volumeUID"}), 6,
           "creates a pod on a volume other than the recorded one");
    demand(owner_uid(p) == string_at(m, {"memberUID"}), 15, "creates a pod that its FairleadMember does not own");
    demand(!kube::is_terminating(cluster), 9, "creates a pod while the cluster is being deleted");
    for (const auto& [other, pod] : world_["pods"]) {
      demand(!keeps_volume(cluster, other.name) || kube::is_terminating(*pod), 7,
             "the Service would select pods of two clusters");
      auto labels = kube::labels_of(*pod);
      demand(labels["fairlead.io/cluster"] != kube::name_of(cluster) ||
                 labels["fairlead.io/cluster-uid"] == founder_of(cluster),
             37, "starts a member while a pod of an earlier cluster exists");
    }
    demand(!m.contains("served") || at(m, {"updating"}) == true ||
               at(at(p, {"spec", "containers"})[0], {"image"}) == at(m, {"served", "image"}),
           42, "a pod gets the new image before the rolling update reaches it");
    const std::string state = state_of(p);
    demand(state == "new" || state == "existing", 6, "initial-cluster-state must be new or existing");
    if (state != "new") return;
    for (const Json& former : at(cluster, {"status", "intent", "formerMembers"})) {
      demand(string_at(former, {"memberID"}).empty(), 6, "uses initial-cluster-state=new after a membership change");
    }
    demand(at(m, {"started"}) != true && at(m, {"joined"}) != true, 6,
           "uses initial-cluster-state=new for a started or joining member");
  }

  // Only what is read at the next start, and whether the budget counts it.
  void pod_marked(const Json& before, const Json& after) {
    demand(at(before, {"spec"}) == at(after, {"spec"}), 4, "changes the spec of an existing pod");
    demand(state_of(before) == state_of(after) || state_of(after) == "existing", 6,
           "resets initial-cluster-state from existing to new");
  }

  void pod_deleted(const Json& p, bool at_once) {
    const Json& member = find("fairleadmembers", kube::key_of(p));
    demand(!member.is_null() && kube::uid_of(member) == owner_uid(p), 15,
           "deletes a pod that its FairleadMember does not own");
    const std::string phase = string_at(p, {"status", "phase"});
    const bool ended = phase == "Failed" || phase == "Succeeded";
    demand(!at_once || ended || string_at(p, {"spec", "nodeName"}).empty(), 26,
           "force-deletes a pod that may still be running");
    if (ended || leaves(member)) return;
    const Json& cluster = cluster_of(kube::key_of(p));
    if (kube::int_at(cluster, {"status", "intent", "target", "replicas"}) == 0) return;
    const bool ready = ops::is_condition_true(p, "Ready");
    const bool has_node = !string_at(p, {"spec", "nodeName"}).empty();
    const bool never_served = !has_node || (string_at(cluster, {"status", "clusterID"}).empty() && !ready);
    demand(never_served || rolls(p, cluster), 4, "deletes a pod that may be serving clients");
  }

  // What members show now is accepted by those who have not read the Secret again.
  void secret_changed(const Json& before, const Json& after) {
    const std::string shown = ops::text_at(after, "tls.crt");
    if (ops::text_at(before, "ca.crt").empty() || shown == ops::text_at(before, "tls.crt")) return;
    const int64_t valid_ms = pki::read_certificates(shown)->front().begins_ms + 1;
    demand(pki::check({shown, ops::text_at(after, "tls.key")}, ops::text_at(before, "ca.crt"), valid_ms).is_ok(), 35,
           "uses a certificate whose CA is not yet in the trust bundle");
  }

  // "https://0.0.0.0:2380,http://0.0.0.0:2380" is "Both".
  static bool speaks(const Json& container, const char* variable, std::string protocol) {
    if (protocol.empty()) protocol = "HTTP";
    const std::string urls = string_at(named(at(container, {"env"}), variable), {"value"});
    return (urls.find("https:") != std::string::npos) == (protocol != "HTTP") &&
           (urls.find("http:") != std::string::npos) == (protocol != "HTTPS");
  }

  static std::string zone_of(const Json& scheduling) {
    return string_at(scheduling, {"nodeSelector", "topology.kubernetes.io/zone"});
  }

  // It has another image, quota or zone than the cluster's members are to have, and every other member has a pod that
  // runs.
  bool rolls(const Json& p, const Json& cluster) {
    const Json& container = at(p, {"spec", "containers"})[0];
    const Result<double> quota = parse_quantity(string_at(cluster, {"status", "intent", "target", "quota"}));
    const std::string flag =
        "--quota-backend-bytes=" + std::to_string(quota.is_ok() ? static_cast<int64_t>(*quota) : 0);
    const Json& flags = at(container, {"args"});
    const bool same_quota = !quota.is_ok() || std::find(flags.begin(), flags.end(), flag) != flags.end();
    const std::string image = string_at(container, {"image"});
    const Json& protocols = at(cluster, {"status", "intent", "target", "protocols"});
    const bool same_urls = speaks(container, "ETCD_LISTEN_PEER_URLS", string_at(protocols, {"peers"})) &&
                           speaks(container, "ETCD_LISTEN_CLIENT_URLS", string_at(protocols, {"clients"}));
    const Json& own = intent_member(cluster, kube::name_of(p));
    const bool behind = at(own, {"leftBehind"}) == true;
    const bool same_zone =
        zone_of(at(p, {"spec"})) ==
        zone_of(behind ? at(own, {"placedBy"}) : at(cluster, {"status", "intent", "target", "scheduling"}));
    if (same_quota && same_urls && same_zone && image == string_at(cluster, {"status", "intent", "target", "image"}))
      return false;
    for (const Json& m : at(cluster, {"status", "intent", "members"})) {
      const std::string name = string_at(m, {"name"});
      if (name == kube::name_of(p)) continue;
      const Json& other = find("pods", {kube::namespace_of(p), name});
      if (kube::is_terminating(other) || string_at(other, {"status", "phase"}) != "Running") return false;
    }
    return true;
  }

  // Its status, and its end when it is done or the cluster goes.
  void operation_written(const WriteRecord& r, bool deleted) {
    demand(r.before != nullptr, 13, "the operator must not create FairleadOperations");
    if (!deleted)
      return demand(at(*r.before, {"spec"}) == at(*r.after, {"spec"}), 13, "changes the spec of a FairleadOperation");
    bool done = false;
    for (const Json& c : at(*r.before, {"status", "conditions"}))
      done |= string_at(c, {"status"}) == "True" && string_at(c, {"type"}) != "Reconciling";
    const Json& cluster =
        find("fairleadclusters", {r.key.ns, string_at(*r.before, {"spec", "clusterRef", "name"})});
    demand(done || kube::is_terminating(cluster), 15, "deletes an unfinished FairleadOperation");
  }

  void budget_written(const Json& b) {
    const int64_t min = kube::int_at(b, {"spec", "minAvailable"});
    if (const Json& cluster = owning_cluster(b); !cluster.is_null()) {
      const int64_t members = static_cast<int64_t>(at(cluster, {"status", "intent", "members"}).size());
      const int64_t wanted = kube::int_at(cluster, {"status", "intent", "target", "replicas"});
      const bool changing = !at(cluster, {"status", "intent", "operation"}).is_null();
      if (wanted == 0) {
        demand(min == 0, 28, "minAvailable must be 0 when the cluster is scaled to zero");
      } else if (wanted <= 2 && members <= 2 && !changing) {
        demand(min == members - 1, 28, "minAvailable must allow one eviction with fewer than 3 members");
      } else {
        demand(min >= members / 2 + 1, 28, "minAvailable is below the quorum");
      }
    }
    demand(at(b, {"spec", "maxUnavailable"}).is_null(), 28, "the PodDisruptionBudget must not set maxUnavailable");
  }

  const std::vector<WriteRecord>& log_;
  const std::string prefix_;
  const WriteRecord* record_ = nullptr;
  ObjectsByResource world_;
  BackupChecker backups_{world_, [this](bool holds, int rule, const std::string& what) { demand(holds, rule, what); }};
  std::set<std::string> made_members_;
  std::vector<std::string> found_;
};

}  // namespace

std::vector<std::string> judge_log(const std::vector<WriteRecord>& log, const std::string& operator_prefix) {
  return WriteLogChecker(log, operator_prefix).run();
}

std::string count_writes(const std::vector<WriteRecord>& log, const std::string& operator_prefix) {
  std::map<std::string, int> counts;
  for (const WriteRecord& r : log) {
    if (!r.actor.starts_with(operator_prefix) || r.gvr.resource == "events") continue;
    if (r.before == nullptr) ++counts["create " + r.gvr.resource];
    const bool marked =
        r.before != nullptr && r.after != nullptr && !kube::is_terminating(*r.before) && kube::is_terminating(*r.after);
    if (marked || (r.after == nullptr && !kube::is_terminating(*r.before))) ++counts["delete " + r.gvr.resource];
  }
  std::string text;
  for (const auto& [what, count] : counts) text += what + "=" + std::to_string(count) + "; ";
  return text;
}

}  // namespace fairlead::apisim
