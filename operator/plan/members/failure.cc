// Detects members that must be replaced. Only persistent failures count; a restarting pod, a busy node or a slow
// network recover on their own (rule RepairCautiously).
#include <algorithm>

#include "base/planted.h"
#include "operator/plan/rules.h"
#include "operator/plan/view.h"

namespace fairlead::plan {
namespace {

Failure record_failure(const Observed& o, const JournalMember& m) {
  const Member* record = find_member(o, m.name);
  if (record == nullptr || record->uid != m.member_uid) {
    return {"MemberRecordLost",
            "this member has run before, but its FairleadMember object is gone",
            {rule::kNewOnlyOnce, rule::kCheckOwnership}};
  }
  return {};
}

Failure volume_failure(const Observed& o, const JournalMember& m) {
  const Volume* v = find_volume(o, volume_name(m.name));
  if (v == nullptr && (o.cluster.deletion_protection || o.cluster.reclaim == Reclaim::kRetain))
    return {"VolumeLost",
            "the PersistentVolumeClaim is missing, but the PersistentVolume may have been retained",
            {rule::kNewOnlyOnce, rule::kCheckOwnership, rule::kRepairCautiously}};
  if (v == nullptr)
    return {"VolumeLost",
            "the volume is missing; the member cannot rejoin without its Raft log",
            {rule::kNewOnlyOnce, rule::kCheckOwnership, rule::kRepairCautiously}};
  if (v->uid != m.volume_uid) {
    return {"VolumeLost",
            "the volume was replaced by one with the same name; the member cannot rejoin without its Raft log",
            {rule::kNewOnlyOnce, rule::kCheckOwnership, rule::kRepairCautiously}};
  }
  if (v->phase == VolumePhase::kLost)
    return {"VolumeLost",
            "the PersistentVolumeClaim has lost its PersistentVolume",
            {rule::kNewOnlyOnce, rule::kRepairCautiously}};
  if (v->terminating)
    return {"VolumeTerminating",
            "the volume is marked for deletion and will be lost when the pod terminates",
            {rule::kTerminatingIsNotGone},
            serves(o, m),
            true};
  return {};
}

Failure server_failure(const Observed& o, const JournalMember& m) {
  const Endpoint* e = find_endpoint(o, m.name);
  const bool answers = e != nullptr && e->answered;
  if (answers && e->corrupt)
    return {"DataCorrupt", "the member's data is inconsistent with the other members", {rule::kRepairCautiously}};
  const Pod* pod = own_pod(o, m);
  if (PLANTED(kOperatorRestartDeparts) && pod == nullptr && m.started && removable(o, m)) {
    return {"PodMissing", "the pod is missing", {rule::kRestartIsNoDeparture}};
  }
  if (pod == nullptr || answers || pod->ready) return {};
  if (pod->terminating && o.now_ms > pod->gone_by_ms + kNodeLostAfterMs) {
    return {"NodeLost",
            "the pod is stuck terminating: its node " + (pod->node.empty() ? "" : pod->node + " ") + "is unreachable",
            {rule::kTerminatingIsNotGone, rule::kVolumeHasOneUser}};
  }
  if (pod->terminating) return {};
  if (m.left_behind && finds_no_node(*pod) && o.now_ms - pod->created_ms >= kCrashLoopMs) {
    return {"LeftBehind",
            "the pod is unschedulable with both the current and the previous spec.scheduling",
            {rule::kRestartIsNoDeparture, rule::kRepairCautiously}};
  }
  const std::string& node = find_volume(o, volume_name(m.name))->backing.deleted_node;
  if (!node.empty() && finds_no_node(*pod) && o.now_ms - pod->created_ms >= kNodeLostAfterMs)
    return {"NodeDeleted",
            "the volume is on node " + node + ", which was deleted",
            {rule::kRepairCautiously, rule::kSpreadMembers}};
  const bool emptied = pod->volume_empty && m.started && !pod->cause.empty();
  if (!emptied && is_unproven(o, m, *pod)) return {};
  if (pod->data_lost || emptied)
    return {"DataLost", "the server exited: " + pod->problem, {rule::kNewOnlyOnce, rule::kRepairCautiously}};
  if (PLANTED(kOperatorSilenceIsFailure) && e != nullptr)
    return {"Unreachable", "the member is unreachable", {rule::kRepairCautiously}};
  const bool silent = e != nullptr && o.now_ms - e->unknown_since_ms >= kCrashLoopMs;
  // OOM kills do not count: a replacement would also run out of memory, and this member still has its data.
  if (pod->restarts >= kCrashLoopRestarts && silent && pod->cause == "ContainerCrashed") {
    return {"CrashLoop", "the server keeps crashing: " + pod->problem, {rule::kRepairCautiously}};
  }
  return {};
}

}  // namespace

Failure failure_of(const Observed& o, const JournalMember& m) {
  if (m.outside) return misfit_of(o, m);
  if (!m.bound()) return {};
  if (Failure f = record_failure(o, m); !f.reason.empty()) return f;
  if (Failure f = volume_failure(o, m); !f.reason.empty()) return f;
  if (Failure f = server_failure(o, m); !f.reason.empty()) return f;
  if (find_member(o, m.name)->terminating) {
    return {"MemberDeleted",
            "the FairleadMember was deleted, so the member will be replaced",
            {rule::kRestartIsNoDeparture, rule::kOrderlyDeparture},
            true};
  }
  if (replacement_requested(o, m.name)) {
    return {"ReplacementRequested",
            "a FairleadOperation requested the replacement of this member",
            {rule::kRestartIsNoDeparture, rule::kOrderlyDeparture},
            true};
  }
  return serves(o, m) ? misfit_of(o, m) : Failure();  // one that is down may come back and be replaced then
}

Failure misfit_of(const Observed& o, const JournalMember& m) {
  if (m.outside)
    return {"TakenOver",
            "this member of the etcd cluster being adopted will be replaced",
            {rule::kRestartIsNoDeparture},
            true};
  const Journal& journal = o.cluster.journal;
  const Target& target = journal.target;
  const Volume* v = find_volume(o, volume_name(m.name));
  if (v == nullptr || !m.bound()) return {};
  if (!target.storage_class.empty() && v->storage_class != target.storage_class) {
    return {"StorageClassChanged",
            "the volume's class differs from spec.storage.storageClassName",
            {rule::kRestartIsNoDeparture, rule::kChangeOnPurpose},
            true};
  }
  const bool settled = o.cluster.spec.storage_size_bytes == target.storage_size_bytes;
  if (journal.resizes && settled && !has_size(*v, target.storage_size_bytes)) {
    return {"VolumeResized",
            "the volume's size differs from spec.storage.size",
            {rule::kRestartIsNoDeparture, rule::kChangeOnPurpose},
            true};
  }
  if (m.left_behind)
    return {"LeftBehind",
            "the pod runs on a node that spec.scheduling no longer allows",
            {rule::kRestartIsNoDeparture, rule::kChangeOnPurpose},
            true};
  if (journal.move.member == m.name)
    return {"Spreading", "moving the member to a node or zone with fewer members", {rule::kSpreadMembers}, true};
  return {};
}

bool awaits_successor(const Observed& o, const JournalMember& m, const Failure& failure) {
  return failure.keeps_data && (m.outside || serves(o, m));
}

int wanted_members(const Observed& o) {
  const std::vector<JournalMember>& members = o.cluster.journal.members;
  const bool successor = std::any_of(members.begin(), members.end(),
                                     [&](const JournalMember& m) { return awaits_successor(o, m, failure_of(o, m)); });
  return o.cluster.journal.target.replicas + (successor ? 1 : 0);
}

bool removable(const Observed& o, const JournalMember& m) {
  if (!o.cluster.journal.cluster_id || !o.member_list.answered) return false;
  if (PLANTED(kOperatorQuorumNotAsked)) return true;
  const ListedMember* listed = find_listed(o, m.name, m.id);
  const int voters = live_voters(o) - (listed != nullptr && !listed->learner ? 1 : 0);
  return voters > 0 && serving_voters(o, m.name) >= quorum(voters);
}

}  // namespace fairlead::plan
