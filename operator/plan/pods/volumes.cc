// Lets data outlive its FairleadCluster or namespace (rules EarlierDataIsReported, DataOutlivesObjects). A claim's labels record whether it belonged to a
// member. The PersistentVolume of a protected claim has the reclaim policy Retain.
#include "base/planted.h"
#include "operator/plan/round.h"

namespace fairlead::plan {
namespace {

bool wants_protection(const Cluster& cluster) {
  return cluster.deletion_protection || cluster.reclaim == Reclaim::kRetain;
}

const JournalMember* member_on(const Journal& journal, const Volume& v) {
  for (const JournalMember& m : journal.members)
    if (m.volume_uid == v.uid) return &m;
  return nullptr;
}

int voters_label(const Round& r, const Volume& v) {
  const int now = v.labels.voters, size = static_cast<int>(r.journal.members.size());
  if (!r.journal.cluster_id) return now;
  // After a restore, the volumes of an earlier cluster are older than this cluster's data.
  if (v.cluster_uid != founding_uid(r.cluster) && !r.journal.last_restore) return now;
  const JournalMember* m = member_on(r.journal, v);
  if (m == nullptr) return now > 0 ? VolumeLabels::kNotMember : now;
  const bool settled = !r.journal.operation && size == r.journal.target.replicas;
  return m->started && (now <= 0 || settled) ? size : now;
}

// A missing permission is reported by a condition, and does not stall the cluster.
std::string protection_error(const Observed& o, const Volume& v) {
  for (const Refusal& refusal : o.refusals)
    if (refusal.action == describe(ProtectVolume{ref(v)})) return refusal.text;
  return v.backing.error;
}

void keep_labels(Round& r, const Volume& v) {
  const bool own = v.cluster_uid == founding_uid(r.cluster);
  const bool protect =
      own ? wants_protection(r.cluster) && (v.labels.retained || v.labels.voters != VolumeLabels::kNoData)
          : v.labels.retained;
  if (!protect && unprotect(r, v)) return;
  const VolumeLabels labels{
      voters_label(r, v), protect || v.backing.marked || (v.labels.retained && !v.backing.error.empty()), false,
      r.journal.cluster_id && member_on(r.journal, v) != nullptr ? r.journal.target.peers : v.labels.peers,
      member_on(r.journal, v) != nullptr && !r.journal.restore_ids.empty() ? r.journal.restore_ids
                                                                           : v.labels.restore_ids};
  if (!(labels == v.labels))
    return r.act(LabelVolume{ref(v), labels, v.member_uid}, "VolumeLabeled",
                 "updating the PersistentVolumeClaim's labels that record cluster size and retention",
                 {rule::kEarlierDataIsReported, rule::kDataOutlivesObjects});
  if (!protect || v.backing.name.empty() || v.backing.current || !protection_error(r.o, v).empty()) return;
  if (PLANTED(kOperatorVolumesUnprotected)) return;
  r.act(ProtectVolume{ref(v)}, "VolumeProtected",
        "setting the PersistentVolume's reclaim policy to Retain, so that it survives namespace deletion",
        {rule::kDataOutlivesObjects});
}

}  // namespace

bool unprotect(Round& r, const Volume& v) {
  if (!v.backing.marked || !protection_error(r.o, v).empty()) return false;
  r.act(ProtectVolume{ref(v), false}, "VolumeUnprotected", "restoring the PersistentVolume's original reclaim policy",
        {rule::kDataOutlivesObjects});
  return true;
}

void reconcile_volume_labels(Round& r) {
  for (const Volume& v : r.o.volumes) {
    // clean_up_former_members() removes the protection of these, and then deletes them.
    bool leaves = false;
    for (const FormerMember& f : r.journal.former)
      leaves |= volume_name(f.name) == v.name && !f.keep_volume && (f.scratch || r.cluster.reclaim == Reclaim::kDelete);
    if (!r.acted() && !leaves && !v.terminating && !v.cluster_uid.empty()) keep_labels(r, v);
  }
}

Condition protection_condition(const Observed& o) {
  const std::string type = "VolumesProtected";
  if (!wants_protection(o.cluster))
    return {type, Truth::kFalse, "NotRequested", "neither deletionProtection nor storage.reclaim: Retain is set"};
  bool pending = !o.cluster.journal.cluster_id;
  for (const Volume& v : o.volumes) {
    if (member_on(o.cluster.journal, v) == nullptr || v.backing.current) continue;
    if (const std::string error = protection_error(o, v); !error.empty())
      return {type, Truth::kFalse, "ProtectionMissing", "deleting the namespace may delete the data: " + error};
    pending = true;
  }
  if (pending) return {type, Truth::kUnknown, "Pending", "a PersistentVolume's reclaim policy is not yet Retain"};
  return {type, Truth::kTrue, "Retained", "the PersistentVolumes are retained if the namespace is deleted"};
}

}  // namespace fairlead::plan
