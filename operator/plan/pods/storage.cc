// Applies changes of spec.storage. Volumes are expanded in place, and then a rolling update raises the quota. If they
// cannot be expanded, must shrink or need another class, the members are replaced (see misfit_of()). The quota always
// fits the smallest volume: it is lowered before volumes shrink and raised after they grow.
#include <algorithm>

#include "operator/plan/round.h"

namespace fairlead::plan {
namespace {

// Returns true if the API server rejected the expansion because the storage class does not support it.
bool cannot_grow(const Round& r, const GrowVolume& change) {
  return std::any_of(r.o.refusals.begin(), r.o.refusals.end(), [&](const Refusal& refusal) {
    return refusal.action == describe(change) && refusal.text.find("must support resize") != std::string::npos;
  });
}

void replace_volumes(Round& r, const char* why) {
  Journal next = r.journal;
  next.target.storage_size_bytes = r.cluster.spec.storage_size_bytes;
  next.resizes = true;
  r.write(std::move(next), "VolumesReplaced",
          std::string(why) + ": replacing the members one at a time to resize their volumes",
          {rule::kChangeOnPurpose, rule::kIntentBeforeEffect, rule::kRepairCautiously});
}

void grow_volumes(Round& r, int64_t size) {
  bool all_expanded = true;
  for (const JournalMember& m : r.journal.members) {
    const Volume* v = find_volume(r.o, volume_name(m.name));
    if (v == nullptr || v->uid != m.volume_uid || v->terminating || v->phase != VolumePhase::kBound) {
      all_expanded = false;  // The member will recover or be replaced.
      continue;
    }
    if (v->requested_bytes < size) {
      const GrowVolume change{ref(*v), size};
      if (cannot_grow(r, change)) {
        if (v->capacity_bytes >= size) continue;  // A pre-provisioned volume may already be large enough.
        return replace_volumes(r, "the storage class does not support volume expansion");
      }
      r.act(change, "VolumeGrows", "expanding the volume to spec.storage.size",
            {rule::kCheckOwnership, rule::kChangeOnPurpose, rule::kIntentBeforeEffect});
      if (r.acted()) return;
    }
    const bool late = v->requested_bytes >= size && v->grow_requested_ms != 0 &&
                      r.o.now_ms - v->grow_requested_ms >= kGrowthTimeoutMs;
    if (v->capacity_bytes < size && late && serves(r.o, m))
      return replace_volumes(r, "the volumes were not expanded in time while their pods were running");
    all_expanded &= v->capacity_bytes >= size;
  }
  if (!all_expanded) {
    return r.block("", "VolumesGrow", "waiting for Kubernetes to expand the volumes", {}, false);
  }
  Journal next = r.journal;
  next.target.storage_size_bytes = size;
  if (next.target.quota_bytes != 0) next.target.quota_bytes = r.cluster.quota_for_size;
  next.target.grown = true;
  r.write(std::move(next), "VolumesGrown", "all volumes are expanded; raising the database size quota",
          {rule::kChangeOnPurpose, rule::kIntentBeforeEffect});
}

void shrink(Round& r) {
  if (!r.o.member_list.answered || data_too_large(r.o)) return;  // spec_gaps() reports this.
  const int64_t quota = r.journal.target.quota_bytes;  // 0: the server's default, which may be larger than any volume
  if (quota == 0 || quota > r.cluster.quota_for_size) {
    Journal next = r.journal;
    next.target.quota_bytes = r.cluster.quota_for_size;
    next.target.grown = true;
    next.resizes = true;
    return r.write(std::move(next), "QuotaLowered",
                   "lowering the database size quota before replacing the volumes with smaller ones",
                   {rule::kChangeOnPurpose, rule::kIntentBeforeEffect});
  }
  for (const JournalMember& m : r.journal.members) {
    if (serves_as_made(r.o, m)) continue;
    return r.block("", "VolumesShrink",
                   "waiting for all members to apply the lower database quota before replacing volumes",
                   {rule::kChangeOnPurpose}, false);
  }
  replace_volumes(r, "volumes cannot shrink");
}

// Runs when all volumes match the spec, which includes a change that was reverted before any replacement.
void end_resizing(Round& r) {
  for (const JournalMember& m : r.journal.members) {
    const Volume* v = find_volume(r.o, volume_name(m.name));
    if (v == nullptr || !has_size(*v, r.journal.target.storage_size_bytes)) return;
  }
  Journal next = r.journal;
  next.resizes = false;
  if (next.target.quota_bytes != 0) next.target.quota_bytes = r.cluster.quota_for_size;
  next.target.grown = true;
  r.write(std::move(next), "VolumesResized", "volumes and database quota are adjusted to spec.storage.size",
          {rule::kChangeOnPurpose, rule::kIntentBeforeEffect});
}

}  // namespace

// The quota is rounded down to MiB for readability.
int64_t quota_for(int64_t volume_bytes) {
  // A volume holds live records, dead records that await cleaning, and the log (docs/sizing.md).
  constexpr int64_t kVolumeSharesOfQuota = 3, kMiB = int64_t{1} << 20;
  return volume_bytes / kVolumeSharesOfQuota / kMiB * kMiB;
}

bool has_size(const Volume& v, int64_t bytes) {
  return v.asked_bytes == bytes && (v.capacity_bytes == 0 || v.capacity_bytes >= v.requested_bytes);
}

Condition space_condition(const Observed& o) {
  constexpr int kLowPercent = 80, kHistoryPercent = 50;
  const std::string fix = ": delete keys and compact, or raise spec.storage.size or the memory limit";
  Condition c{"SpaceAvailable", Truth::kUnknown, "NotProbed", "no member is responding"};
  for (const Endpoint& e : o.endpoints) {
    if (e.no_space)
      return {c.type, Truth::kFalse, "NoSpace", "the NOSPACE alarm is active, and puts are rejected" + fix};
    if (e.space_used_percent >= kLowPercent)
      c = {c.type, Truth::kFalse, "SpaceLow", "the data uses over 80% of the database quota or of the memory" + fix};
    if (e.history_percent >= kHistoryPercent && o.cluster.spec.auto_compaction.empty() && c.reason != "SpaceLow")
      c = {c.type, Truth::kFalse, "HistoryNotCompacted",
           "old revisions use about half of the database quota or more, and nothing removes them: set "
           "spec.autoCompaction"};
    if (e.answered && c.status == Truth::kUnknown)
      c = {c.type, Truth::kTrue, "EnoughSpace", "there is enough free space"};
  }
  return c;
}

void resize_volumes(Round& r) {
  const int64_t size = r.cluster.spec.storage_size_bytes, now = r.journal.target.storage_size_bytes;
  if (!r.journal.cluster_id) return;
  if (size > now) return grow_volumes(r, size);
  if (size < now) return shrink(r);
  if (r.journal.resizes) end_resizing(r);
}

void reconcile_storage_class(Round& r) {
  const std::string& wanted = r.cluster.spec.storage_class;
  if (!r.journal.cluster_id || wanted == r.journal.target.storage_class) return;
  Journal next = r.journal;
  next.target.storage_class = wanted;
  r.write(std::move(next), "StorageClassChanged",
          wanted.empty() ? "new volumes will use the default storage class; existing volumes are kept"
                         : "replacing members whose volumes have a different storage class, one at a time",
          {rule::kChangeOnPurpose, rule::kSpecIsLatched});
}

}  // namespace fairlead::plan
