#include "operator/controller/execute.h"

#include <algorithm>

#include "base/planted.h"
#include "operator/controller/agents.h"
#include "operator/controller/certificates.h"
#include "operator/controller/convert.h"
#include "operator/controller/objects.h"
#include "operator/controller/requests.h"
#include "operator/controller/restores.h"
#include "operator/controller/results.h"
#include "operator/controller/volumes.h"
#include "operator/plan/plan.h"
#include "operator/plan/view.h"

namespace fairlead::ops {
namespace {

using kube::Json;
using kube::ObjectKey;

Status moved_on(const std::string& what) { return Status(Code::kAborted, what + " has changed since it was read"); }

Json finalizers_patch(const Json& object, std::string_view finalizer, bool present) {
  Json list = Json::array();
  for (const Json& f : kube::at(object, {"metadata", "finalizers"})) {
    if (f != finalizer) list.push_back(f);
  }
  if (present) list.push_back(finalizer);
  return {{"metadata",
           {{"uid", kube::uid_of(object)},
            {"resourceVersion", kube::resource_version_of(object)},
            {"finalizers", std::move(list)}}}};
}

class Executor {
 public:
  Executor(kube::Api& api, member::Client& members, const View& view, const Json& status)
      : api_(api), members_(members), view_(view), status_(status), ns_(view.parsed.meta.name_space) {}

  // One for each alternative of plan::Change.
  Result<Json> run(const plan::WriteJournal& a) {
    for (const plan::ObjectRef& pod : a.pods) RETURN_IF_ERROR(pod_unchanged(pod));
    return write_status(api_, gvr::kClusters, view_.cluster, status_);
  }
  Result<Json> run(const plan::AddFinalizer&) {
    return set_finalizers(gvr::kClusters, view_.cluster, crd::kClusterFinalizer, true);
  }
  Result<Json> run(const plan::ApplyPeerService& a) {
    return apply(kube::gvr::kServices, a, peer_service_object(view_.cluster, view_.parsed.status.journal.target));
  }
  Result<Json> run(const plan::ApplyClientService& a) {
    return apply(kube::gvr::kServices, a, client_service_object(view_.cluster, view_.parsed.spec.client_service));
  }
  Result<Json> run(const plan::ApplyBudget& a) {
    const Json wanted = budget_object(view_.cluster, a.min_available);
    // An apply cannot take away a field of somebody else, and the two exclude each other.
    if (view_.budget_has_max_unavailable) {
      const Json patch = {{"metadata", {{"uid", a.uid}}},
                          {"spec", {{"maxUnavailable", nullptr}, {"minAvailable", a.min_available}}}};
      RETURN_IF_ERROR(
          api_.merge_patch(kube::gvr::kPodDisruptionBudgets, {ns_, a.name}, patch, write_options()).status());
    }
    return apply(kube::gvr::kPodDisruptionBudgets, a, wanted);
  }
  Result<Json> run(const plan::CreateMember& a) { return create(gvr::kMembers, member_object(view_.cluster, a.name)); }
  Result<Json> run(const plan::CreateVolume& a) {
    RETURN_IF_ERROR(member_is(a.member, a.member_uid));
    return create(kube::gvr::kPersistentVolumeClaims,
                  volume_object(view_.cluster, a.member, a.member_uid, view_.parsed.status.journal.target));
  }
  Result<Json> run(const plan::GrowVolume& a) {
    const std::string size = crd::format_quantity(a.size_bytes);
    const Json patch = {
        {"metadata",
         {{"uid", a.uid},
          {"annotations",
           {{kAnnotationSize, size}, {kAnnotationGrowRequested, kube::format_time(view_.observed.now_ms)}}}}},
        {"spec", {{"resources", {{"requests", {{"storage", size}}}}}}}};
    RETURN_IF_ERROR(
        api_.merge_patch(kube::gvr::kPersistentVolumeClaims, {ns_, a.name}, patch, write_options()).status());
    return Json();
  }
  Result<Json> run(const plan::LabelVolume& a) {
    return merge(kube::gvr::kPersistentVolumeClaims, a, volume_labels_patch(a));
  }
  Result<Json> run(const plan::ProtectVolume& a) {
    RETURN_IF_ERROR(cluster_unchanged());
    RETURN_IF_ERROR(protect_volume(api_, ns_, a));
    return Json();
  }
  Result<Json> run(const plan::Adopt& a) {
    const auto& [gvr, object] = view_.orphans.at(a.uid);
    Json owners = kube::at(object, {"metadata", "ownerReferences"});
    owners.push_back(kube::controller_reference(view_.cluster));
    return merge(
        gvr, a, {{"metadata", {{"uid", a.uid}, {"resourceVersion", a.resource_version}, {"ownerReferences", owners}}}});
  }
  Result<Json> run(const plan::CreatePod& a) {
    ASSIGN_OR_RETURN(const Json volume, api_.get(kube::gvr::kPersistentVolumeClaims, {ns_, plan::volume_name(a.name)}));
    if (kube::uid_of(volume) != a.volume_uid || kube::is_terminating(volume)) return moved_on("volume of " + a.name);
    RETURN_IF_ERROR(member_is(a.name, a.member_uid));
    if (!a.survivor.empty()) RETURN_IF_ERROR(pod_gone(a.survivor, ""));
    const plan::Journal& journal = view_.observed.cluster.journal;
    PodSettings settings{
        a.state,
        a.voter,
        view_.ipv6,
        a.survivor,
        view_.defaults.image_pull_secrets,
        journal.cluster_id || plan::begins_new_cluster(journal),
        {},
        journal.target.peers == plan::Transport::kPlain ? "" : view_.observed.certificates.members.resource_version,
        view_.defaults.cluster_domain,
        view_.observed.cluster.limits};
    for (const plan::ListedMember& listed : view_.observed.member_list.members) {
      for (const plan::JournalMember& m : journal.members) {
        if (m.id && m.id == listed.id && !listed.peer_urls.empty()) settings.listed_urls[m.name] = listed.peer_urls;
      }
    }
    return create(kube::gvr::kPods,
                  pod_object(view_.cluster, view_.members.at(a.name), view_.parsed.status.journal, settings));
  }
  Result<Json> run(const plan::MarkPod& a) {
    Json patch = {{"metadata", pod_marks(a.state, a.voter, a.certificates)}};
    patch["metadata"]["uid"] = a.uid;
    if (!a.limits.empty()) patch["metadata"]["annotations"][kAnnotationLimits] = a.limits;
    if (a.opens_gate) {
      RETURN_IF_ERROR(cluster_unchanged());
      patch["metadata"]["annotations"][kAnnotationGate] = "open";
    }
    RETURN_IF_ERROR(api_.merge_patch(kube::gvr::kPods, {ns_, a.name}, patch, write_options()).status());
    return Json();
  }
  Result<Json> run(const plan::DeletePod& a) { return remove(kube::gvr::kPods, a, a.as_seen); }

  Result<Json> run(const plan::CreateCA& a) { return apply(kube::gvr::kSecrets, a, ca_secret(view_, a.request)); }
  Result<Json> run(const plan::RequestCertificate& a) {
    return apply(gvr::kCertificates, a, certificate_request(view_));
  }
  Result<Json> run(const plan::ApplyCertificates& a) { return apply(kube::gvr::kSecrets, a, members_secret(view_, a)); }
  Result<Json> run(const plan::ApplyClientCertificates& a) {
    return apply(kube::gvr::kSecrets, a, clients_secret(view_));
  }
  Result<Json> run(const plan::DeleteSecret& a) { return remove(kube::gvr::kSecrets, a, true); }

  Result<Json> run(const plan::CreateRegistry& a) {
    return create(gvr::kClusters, registry_object(view_.cluster, a.name, view_.parsed));
  }
  Result<Json> run(const plan::PrepareRegistry& a) {
    RETURN_IF_ERROR(cluster_unchanged());
    const plan::Journal& journal = view_.parsed.status.journal;
    RETURN_IF_ERROR(members_.prepare_registry(registry_endpoints({ns_, view_.parsed.meta.name}, journal), a.token, a.size));
    return Json();
  }
  Result<Json> run(const plan::DeleteRegistry& a) { return remove(gvr::kClusters, a, false); }

  Result<Json> run(const plan::AddLearner& a) {
    return change(a.via, {member::ChangeKind::kAddLearner,
                          MemberId(),
                          {plan::peer_url(ns_, view_.parsed.meta.name, a.name,
                                          view_.parsed.status.journal.target.bootstrap.cluster_domain,
                                          view_.observed.cluster.journal.target.peers == plan::Transport::kTls)},
                          guards("add/" + a.name)});
  }
  Result<Json> run(const plan::PromoteLearner& a) {
    return change(a.via, {member::ChangeKind::kPromote, a.id, {}, guards("promote/" + a.name), a.replaces});
  }
  Result<Json> run(const plan::RemoveMember& a) {
    return change(a.via, {member::ChangeKind::kRemove, a.id, {}, guards("remove/" + crd::to_hex(a.id.value))});
  }
  // Its host stays: SRV records of another zone may have given it another one than we would.
  Result<Json> run(const plan::UpdateMember& a) {
    member::Change update{member::ChangeKind::kUpdate, a.id, {}, guards("")};
    update.guards.request_id.clear();  // the same URL may be wanted, not wanted, and wanted again
    for (const plan::ListedMember& m : view_.observed.member_list.members) {
      for (size_t i = 0; m.id == a.id && i < m.peer_urls.size(); ++i) {
        update.peer_urls.push_back((a.tls ? "https" : "http") + m.peer_urls[i].substr(m.peer_urls[i].find("://")));
      }
    }
    return change(a.via, update);
  }
  Result<Json> run(const plan::MoveLeader& a) { return change(a.via, {member::ChangeKind::kMoveLeader, a.id, {}, {}}); }

  Result<Json> run(const plan::EnableAuth& a) { return set_auth(a.via, view_.root_password); }
  Result<Json> run(const plan::DisableAuth& a) { return set_auth(a.via, ""); }

  Result<Json> run(const plan::DeleteRequest& a) { return remove(gvr::kOperations, a, false); }

  Result<Json> run(const plan::CreateRestore& a) { return create(gvr::kRestores, restore_object(view_, a)); }
  Result<Json> run(const plan::DeleteRestore& a) {
    RETURN_IF_ERROR(cluster_unchanged());
    return remove(gvr::kRestores, a, false);
  }
  Result<Json> run(const plan::CreateBackup& a) { return create(gvr::kBackups, backup_object(view_, a)); }
  Result<Json> run(const plan::CreateRestoreJob& a) {
    const View::Restore& r = view_.restores.at(a.restore);
    return create(gvr::kJobs, restore_job(view_.cluster, view_.parsed, view_.defaults, r.object, r.source, a));
  }
  Result<Json> run(const plan::CreateListJob& a) {
    return create(gvr::kJobs, list_job(view_.cluster, view_.parsed, view_.defaults, a.name));
  }
  Result<Json> run(const plan::DeleteJob& a) {
    RETURN_IF_ERROR(cluster_unchanged());
    RETURN_IF_ERROR(delete_job(api_, {ns_, a.name}, a.uid));
    return Json();
  }

  Result<Json> run(const plan::CreateAgent& a) { return create(kube::gvr::kPods, agent_pod(view_, a)); }
  Result<Json> run(const plan::DeleteAgent& a) { return remove(kube::gvr::kPods, a, false); }
  Result<Json> run(const plan::DemoteCluster& a) {
    ASSIGN_OR_RETURN(const member::Target target, target_of(a.via));
    RETURN_IF_ERROR(members_.demote(target, {a.epoch, a.timeline, a.instance}));
    return Json();
  }
  // The operation is read again, because one that has finished must not get another Job.
  Result<Json> run(const plan::CreateRoleJob& a) {
    ASSIGN_OR_RETURN(const auto all, list_referring(api_, gvr::kOperations, kube::key_of(view_.cluster)));
    for (const Json& operation : all)
      if (kube::uid_of(operation) == a.uid && kube::resource_version_of(operation) == a.resource_version)
        return create(gvr::kJobs, role_job(view_, operation));
    return moved_on("FairleadOperation " + a.name);
  }
  Result<Json> run(const plan::DeleteMember& a) { return remove(gvr::kMembers, a, false); }
  Result<Json> run(const plan::DeleteVolume& a) {
    RETURN_IF_ERROR(pod_gone(a.name.substr(plan::volume_name("").size()), ""));
    return remove(kube::gvr::kPersistentVolumeClaims, a, false);
  }
  Result<Json> run(const plan::ReleaseMember& a) {
    RETURN_IF_ERROR(pod_gone(a.name, a.uid));
    if (!a.keep_volume) {
      const Result<Json> volume = api_.get(kube::gvr::kPersistentVolumeClaims, {ns_, plan::volume_name(a.name)});
      if (volume.is_ok() && volume_to_plan(*volume).member_uid == a.uid) return moved_on("volume of " + a.name);
      if (!volume.is_ok() && volume.code() != Code::kNotFound) return volume.status();
    }
    RETURN_IF_ERROR(set_finalizers(gvr::kMembers, view_.members.at(a.name), crd::kMemberFinalizer, false).status());
    return Json();
  }
  Result<Json> run(const plan::DeleteBudget& a) { return remove(kube::gvr::kPodDisruptionBudgets, a, false); }
  Result<Json> run(const plan::DeleteClientService& a) { return remove(kube::gvr::kServices, a, false); }
  Result<Json> run(const plan::DeletePeerService& a) { return remove(kube::gvr::kServices, a, false); }
  Result<Json> run(const plan::ReleaseCluster&) {
    if (!view_.observed.cluster.orphaned) RETURN_IF_ERROR(no_members_left());
    RETURN_IF_ERROR(set_finalizers(gvr::kClusters, view_.cluster, crd::kClusterFinalizer, false).status());
    return Json();
  }

 private:
  kube::WriteOptions write_options(bool force = false) const {
    kube::WriteOptions options;
    options.field_manager = kFieldManager;
    options.force = force;
    return options;
  }

  // ---- preconditions, asked again ----

  // Nobody wrote to the cluster since: its intent is the one that was decided on.
  Status cluster_unchanged() {
    ASSIGN_OR_RETURN(const Json now, api_.get(gvr::kClusters, {ns_, view_.parsed.meta.name}));
    if (kube::uid_of(now) != view_.parsed.meta.uid ||
        kube::resource_version_of(now) != view_.parsed.meta.resource_version) {
      return moved_on("the FairleadCluster");
    }
    return {};
  }

  // The FairleadMember is still the one, and nobody deletes the cluster under it.
  Status member_is(const std::string& name, const std::string& uid) {
    ASSIGN_OR_RETURN(const Json now, api_.get(gvr::kMembers, {ns_, name}));
    return kube::uid_of(now) == uid ? Status() : moved_on("FairleadMember " + name);
  }

  // `owner` empty: nobody's pod may be there.
  Status pod_gone(const std::string& name, const std::string& owner) {
    if (PLANTED(kOperatorVolumeFirst)) return {};
    const Result<Json> now = api_.get(kube::gvr::kPods, {ns_, name});
    if (now.code() == Code::kNotFound) return {};
    RETURN_IF_ERROR(now.status());
    const bool foreign = !owner.empty() && kube::string_at(kube::controller_of(*now), {"uid"}) != owner;
    return foreign ? Status() : moved_on("pod " + name);
  }

  Status pod_unchanged(const plan::ObjectRef& pod) {
    ASSIGN_OR_RETURN(const Json now, api_.get(kube::gvr::kPods, {ns_, pod.name}));
    const bool same = kube::uid_of(now) == pod.uid && kube::resource_version_of(now) == pod.resource_version;
    return same ? Status() : moved_on("pod " + pod.name);
  }

  Status no_members_left() {
    kube::ListOptions options;
    options.ns = ns_;
    options.label_selector = cluster_selector(view_.parsed.meta.name);
    ASSIGN_OR_RETURN(const kube::ObjectList members, api_.list(gvr::kMembers, options));
    for (const Json& m : members.items) {
      if (kube::string_at(kube::controller_of(m), {"uid"}) == view_.parsed.meta.uid) return moved_on("the member list");
    }
    return {};
  }

  // ---- changes of the members ----

  // One operation asks for each change once, however often it is repeated; and only for the members that it has seen.
  member::Guards guards(const std::string& what) const {
    if (PLANTED(kOperatorFenceIgnored)) return {};
    const plan::Journal& journal = view_.observed.cluster.journal;
    std::vector<member::ListedMember> seen;
    for (const plan::ListedMember& m : view_.observed.member_list.members) {
      seen.push_back({m.id, m.name, m.peer_urls, m.learner});
    }
    const std::string id = view_.parsed.meta.uid + "/" + std::to_string(journal.operations) + "/" + what;
    return {id, member::members_hash(std::move(seen)), journal.operations};
  }

  Result<member::Target> target_of(const std::string& via) {
    RETURN_IF_ERROR(cluster_unchanged());
    const auto target = std::find_if(view_.targets.begin(), view_.targets.end(),
                                     [&](const member::Target& t) { return t.name == via; });
    return target == view_.targets.end() ? Result<member::Target>(moved_on("pod " + via)) : *target;
  }
  Result<Json> change(const std::string& via, const member::Change& change) {
    ASSIGN_OR_RETURN(const member::Target target, target_of(via));
    RETURN_IF_ERROR(members_.change(target, change).status());
    return Json();
  }
  Result<Json> set_auth(const std::string& via, const std::string& password) {
    ASSIGN_OR_RETURN(const member::Target target, target_of(via));
    RETURN_IF_ERROR(members_.set_auth(target, password));
    return Json();
  }

  // ---- writes ----

  Result<Json> create(const kube::Gvr& gvr, const Json& object) {
    RETURN_IF_ERROR(cluster_unchanged());
    const Result<Json> created = api_.create(gvr, object, write_options());
    RETURN_IF_ERROR(created.status());
    return Json();
  }

  Result<Json> merge(const kube::Gvr& gvr, const plan::ObjectRef& object, const Json& patch) {
    RETURN_IF_ERROR(cluster_unchanged());
    RETURN_IF_ERROR(api_.merge_patch(gvr, {ns_, object.name}, patch, write_options()).status());
    return Json();
  }

  // Only the very object that was seen is changed: one that appears meanwhile is not taken over.
  Result<Json> apply(const kube::Gvr& gvr, const plan::ObjectRef& live, Result<Json> wanted) {
    ASSIGN_OR_RETURN(Json object, std::move(wanted));
    if (live.uid.empty()) RETURN_IF_ERROR(cluster_unchanged());
    RETURN_IF_ERROR(api_.apply_own(gvr, std::move(object), live.uid, write_options(true)).status());
    return Json();
  }

  Result<Json> remove(const kube::Gvr& gvr, const plan::ObjectRef& object, bool as_seen) {
    kube::DeleteOptions options;
    options.uid = object.uid;
    if (as_seen) options.resource_version = object.resource_version;
    if (PLANTED(kOperatorForcesPods)) options.grace_period_seconds = 0;
    RETURN_IF_ERROR(api_.remove(gvr, {ns_, object.name}, options));
    return Json();
  }

  Result<Json> set_finalizers(const kube::Gvr& gvr, const Json& object, std::string_view finalizer, bool present) {
    return api_.merge_patch(gvr, kube::key_of(object), finalizers_patch(object, finalizer, present), write_options());
  }

  kube::Api& api_;
  member::Client& members_;
  const View& view_;
  const Json& status_;
  const std::string ns_;
};

}  // namespace

Result<Json> write_status(kube::Api& api, const kube::Gvr& gvr, const Json& object, const Json& status) {
  Json body = object;
  body["status"] = status;
  body["metadata"].erase("managedFields");
  kube::WriteOptions options;
  options.field_manager = kFieldManager;
  options.subresource = "status";
  return api.replace(gvr, std::move(body), options);
}

Result<Json> execute(kube::Api& api, member::Client& members, const View& view, const plan::Action& action,
                     const Json& status) {
  Executor executor(api, members, view, status);
  return std::visit([&executor](const auto& change) { return executor.run(change); }, action.change);
}

Status release_orphans(kube::Api& api, const std::vector<Json>& members, const std::string& cluster_uid) {
  for (const Json& m : members) {
    const bool owned = !cluster_uid.empty() && kube::string_at(kube::controller_of(m), {"uid"}) == cluster_uid;
    if (owned || !kube::is_terminating(m) || !kube::has_finalizer(m, std::string(crd::kMemberFinalizer))) continue;
    kube::WriteOptions write;
    write.field_manager = kFieldManager;
    RETURN_IF_ERROR(
        api.merge_patch(gvr::kMembers, kube::key_of(m), finalizers_patch(m, crd::kMemberFinalizer, false), write)
            .status());
  }
  return {};
}

}  // namespace fairlead::ops
