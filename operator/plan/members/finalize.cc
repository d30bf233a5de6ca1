// Deletes the objects of a deleted cluster or of removed members, in the order pod, volume, finalizer. Each step waits
// until the previous object is gone from the API server (rule OrderlyDeparture).
#include <algorithm>
#include <vector>

#include "base/planted.h"
#include "operator/plan/round.h"

namespace fairlead::plan {
namespace {

bool is_scratch(const Journal& journal, const std::string& member) {
  return (journal.restore && journal.restore->member.name == member) ||
         std::any_of(journal.former.begin(), journal.former.end(),
                     [&](const FormerMember& f) { return f.scratch && f.name == member; });
}

// Returns true, and adds an action or a Block, while the volume exists.
bool finalize_volume(Round& r, const Volume& v, const std::string& member, const char* why) {
  if (v.terminating) {
    r.block(member, "VolumeTerminating", "volume " + v.name + " is being deleted",
            {rule::kOrderlyDeparture, rule::kTerminatingIsNotGone}, false);
  } else if (!unprotect(r, v)) {
    r.act(DeleteVolume{ref(v)}, "VolumeDeleted",
          is_scratch(r.journal, member) ? "the volume belongs to a drill, or to an abandoned restore or relocation"
                                        : std::string(why) + ", and spec.storage.reclaim is Delete",
          {rule::kOrderlyDeparture, rule::kCheckOwnership});
  }
  return true;
}

void finalize_member(Round& r, const Member& m, const char* why, bool keep_volume) {
  const Pod* p = find_pod(r.o, m.name);
  if (p != nullptr && p->owner_uid == m.uid && !PLANTED(kOperatorVolumeFirst)) {
    if (p->terminating)
      return r.block(m.name, "PodTerminating", "the pod is terminating",
                     {rule::kOrderlyDeparture, rule::kTerminatingIsNotGone}, false);
    return r.act(DeletePod{ref(*p), false}, "PodLeaving", why, {rule::kOrderlyDeparture, rule::kCheckOwnership});
  }
  if (!keep_volume) {
    for (const Volume& v : r.o.volumes) {
      if (v.member_uid == m.uid && finalize_volume(r, v, m.name, why)) return;
    }
  }
  if (!m.terminating)
    return r.act(DeleteMember{ref(m)}, "MemberLeaving", why, {rule::kOrderlyDeparture, rule::kCheckOwnership});
  if (!m.has_finalizer) return;
  r.act(ReleaseMember{ref(m), keep_volume}, "MemberLeft",
        keep_volume ? "the pod is deleted and the volume is retained" : "the pod and the volume are deleted",
        {rule::kOrderlyDeparture});
}

// Volumes of this cluster whose FairleadMember vanished, for example because its finalizer was
// removed by hand.
bool stray_volumes(Round& r) {
  for (const Volume& v : r.o.volumes) {
    if (v.cluster_uid != founding_uid(r.cluster)) continue;
    for (const Pod& p : r.o.pods) {
      if (volume_name(p.name) != v.name) continue;
      r.block(p.name, "PodTerminating", "a pod without a FairleadMember still uses " + v.name,
              {rule::kOrderlyDeparture}, false);
      return true;
    }
    return finalize_volume(r, v, "", "the cluster is being deleted");
  }
  return false;
}

// Members accept writes until they stop, so this is checked for as long as one of them answers.
std::optional<Reclaim> reclaim_if_backup_is_current(Round& r) {
  if (r.journal.final_backup_outdated) return Reclaim::kRetain;
  constexpr TimeMs kAnswerTimeoutMs = 60'000, kAnswerCheckMs = 1000;
  const auto is_ahead = [&](const Endpoint& e) { return e.answered && e.revision > r.o.backup_revision; };
  const auto may_answer = [&](const Endpoint& e) { return r.o.now_ms - e.unknown_since_ms < kAnswerTimeoutMs; };
  // Members that the operator cannot reach may still have accepted writes.
  const bool unknown = !r.o.members.empty() && !r.o.endpoints.empty() &&
                       std::ranges::none_of(r.o.members, &Member::terminating) &&
                       std::ranges::none_of(r.o.endpoints, &Endpoint::answered);
  if (unknown && std::ranges::any_of(r.o.endpoints, may_answer)) {
    r.block("", "FinalBackup", "waiting for a member to confirm that the final backup has all writes",
            {rule::kOrderlyDeparture}, false);
    r.wake_at(r.o.now_ms + kAnswerCheckMs);
    return std::nullopt;
  }
  if (!unknown && (r.o.backup_revision == 0 || std::ranges::none_of(r.o.endpoints, is_ahead))) return Reclaim::kDelete;
  Journal next = r.journal;
  next.final_backup_outdated = true;
  r.write(std::move(next), "VolumesKept",
          "the data may have changed since the final backup, so the volumes will be retained",
          {rule::kOrderlyDeparture});
  return r.acted() ? std::nullopt : std::optional(Reclaim::kRetain);
}

// If the cluster has a backup store, volumes are deleted only after a final backup. If that fails, they are retained
// and deletion continues, so that a namespace deletion is not blocked. Returns nullopt while the backup is pending.
std::optional<Reclaim> reclaim_after_final_backup(Round& r) {
  constexpr TimeMs kBackupCheckMs = 1000;
  // Data from an incomplete adoption does not belong to this cluster.
  if (!r.journal.founding_uid.empty() && !r.journal.cluster_id) return Reclaim::kRetain;
  const bool had_data = r.journal.cluster_id || begins_new_cluster(r.journal);
  if (!r.cluster.has_store || r.cluster.reclaim == Reclaim::kRetain || !had_data) return r.cluster.reclaim;
  const std::string name = final_backup_name(r.cluster),
                    text = "FairleadBackup " + name + " is saving the data before the cluster is deleted";
  if (r.o.backup && r.o.backup->progress == Progress::kDone) return reclaim_if_backup_is_current(r);
  const bool leaving = std::any_of(r.journal.members.begin(), r.journal.members.end(), [&](const JournalMember& m) {
    const Member* record = find_member(r.o, m.name);
    return m.bound() && (record == nullptr || record->terminating);
  });
  if (leaving || (r.o.backup ? r.o.backup->progress == Progress::kFailed : !r.o.member_list.answered)) {
    return Reclaim::kRetain;
  }
  if (!r.o.backup) {
    r.act(CreateBackup{name, ""}, "FinalBackup", text, {rule::kOrderlyDeparture});
    return r.acted() ? std::nullopt : std::optional(Reclaim::kRetain);
  }
  r.block("", "FinalBackup", text, {rule::kOrderlyDeparture}, false);
  r.wake_at(r.o.now_ms + kBackupCheckMs);
  return std::nullopt;
}

template <typename Delete, typename Object>
bool drop(Round& r, const std::optional<Object>& object, const std::string& name) {
  if (!object || object->owner_uid != r.cluster.uid) return false;
  if (object->terminating) {
    r.block("", "ObjectTerminating", name + " is being deleted", {rule::kTerminatingIsNotGone}, false);
  } else {
    r.act(Delete{ref(name, object)}, "Cleanup", "the cluster is being deleted", {rule::kCheckOwnership});
  }
  return true;
}

}  // namespace

void finalize_cluster(Round& r) {
  if (!r.cluster.has_finalizer) return;
  set_restore_status(r, {Progress::kFailed, "Deleting", "the cluster is being deleted"});
  delete_restore_jobs(r);
  if (!r.acted()) reconcile_agents(r);  // The archiver saves the last changes when it stops.
  if (r.acted()) return;
  for (const Request& q : r.o.requests) {
    if (q.terminating) continue;
    r.act(DeleteRequest{ref(q)}, "Cleanup", "the cluster is being deleted", {rule::kCheckOwnership});
    if (r.acted()) return;
  }
  if (r.cluster.orphaned) {
    return r.act(ReleaseCluster{ref(r.cluster)}, "Orphaned",
                 "deleted with --cascade=orphan; members and data are retained", {rule::kOrderlyDeparture});
  }
  constexpr TimeMs kRollbackMs = 60'000;
  if (r.o.replication.role == Role::kStandby && r.o.replication.switchover &&
      r.o.now_ms - r.cluster.deleted_ms < kRollbackMs)
    return r.block("", "SwitchoverPending", "waiting up to a minute for the switchover to roll back",
                   {rule::kOrderlyDeparture}, false);
  if (leave_running_cluster(r)) return;
  const std::optional<Reclaim> reclaim = reclaim_after_final_backup(r);
  if (!reclaim) return;
  for (const Member& m : r.o.members) {
    if (m.owner_uid != r.cluster.uid || m.terminating) continue;
    return r.act(DeleteMember{ref(m)}, "MemberLeaving",
                 reclaim == Reclaim::kDelete ? "the cluster is being deleted, including this member's volume"
                                             : "the cluster is being deleted; this member's volume is retained",
                 {rule::kOrderlyDeparture, rule::kCheckOwnership});
  }
  bool members_left = false;
  for (const Member& m : r.o.members) {
    if (m.owner_uid != r.cluster.uid) continue;
    members_left = true;
    finalize_member(r, m, "the cluster is being deleted",
                    reclaim == Reclaim::kRetain && !is_scratch(r.journal, m.name));
    if (r.acted()) return;
  }
  if (members_left || (reclaim == Reclaim::kDelete && stray_volumes(r))) return;
  if (delete_registry(r, "the cluster is being deleted")) return;
  if (drop<DeleteBudget>(r, r.o.budget, budget_name(r.cluster.name))) return;
  if (drop<DeleteClientService>(r, r.o.client_service, client_service_name(r.cluster.name))) return;
  if (drop<DeletePeerService>(r, r.o.peer_service, peer_service_name(r.cluster.name))) return;
  if (reclaim != r.cluster.reclaim) {
    return r.act(ReleaseCluster{ref(r.cluster)}, "VolumesKept",
                 r.journal.final_backup_outdated
                     ? "retaining the volumes because they may have writes that the final backup lacks"
                     : "retaining the volumes because the final backup could not be taken",
                 {rule::kOrderlyDeparture});
  }
  r.act(ReleaseCluster{ref(r.cluster)}, "Deleted", "all members are deleted", {rule::kOrderlyDeparture});
}

// Volumes from before a recovery must be deleted manually.
void forget_kept_volumes(Round& r) {
  const auto done = [&](const FormerMember& f) {
    return f.keep_volume && find_member(r.o, f.name) == nullptr && find_pod(r.o, f.name) == nullptr;
  };
  Journal next = r.journal;
  if (next.operation || std::erase_if(next.former, done) == 0) return;
  r.write(std::move(next), "VolumesKept",
          "the volumes of the replaced members are retained; delete them when they are no longer needed",
          {rule::kOrderlyDeparture, rule::kNoSilentRecovery});
}

void forget_scratch_volumes(Round& r) {
  const auto done = [&](const FormerMember& f) {
    return f.scratch && find_member(r.o, f.name) == nullptr && find_volume(r.o, volume_name(f.name)) == nullptr &&
           find_job(r.o, f.name) == nullptr;
  };
  if (std::none_of(r.journal.former.begin(), r.journal.former.end(), done)) return;
  Journal next = r.journal;
  std::erase_if(next.former, done);
  r.write(std::move(next), "RestoreEnded", "cleaned up after a drill, or after an abandoned restore or relocation",
          {rule::kOrderlyDeparture});
}

void clean_up_former_members(Round& r) {
  forget_kept_volumes(r);
  if (!r.acted()) forget_scratch_volumes(r);
  if (r.acted()) return;
  for (const FormerMember& f : r.journal.former) {
    const bool keep_volume = f.keep_volume || (r.cluster.reclaim == Reclaim::kRetain && !f.scratch);
    const Member* m = find_member(r.o, f.name);
    const Volume* v = find_volume(r.o, volume_name(f.name));
    if (m != nullptr && m->owner_uid == r.cluster.uid) {
      finalize_member(r, *m, "the member was removed from the cluster", keep_volume);
    } else if (m == nullptr && v != nullptr && v->cluster_uid == founding_uid(r.cluster) &&
               find_pod(r.o, f.name) == nullptr && !keep_volume) {
      finalize_volume(r, *v, f.name, "the member was removed from the cluster");
    }
    if (r.acted()) return;
  }
}

}  // namespace fairlead::plan
