#include "operator/plan/data/candidates.h"

#include <algorithm>
#include <set>

#include "base/planted.h"
#include "operator/plan/pairs/pair.h"

namespace fairlead::plan {
namespace {

bool is_changing(const Volume* v) { return v->terminating || v->phase == VolumePhase::kPending; }

std::vector<const Volume*> volumes_of_members(const Observed& o) {
  std::vector<const Volume*> volumes = earlier_volumes(o);
  std::erase_if(volumes, [](const Volume* v) {
    return v->labels.voters <= 0 || v->phase == VolumePhase::kLost || !v->name.starts_with(volume_name(""));
  });
  return volumes;
}

// Once the journal is recorded, the volumes have been used or passed over.
RetainedVolumes classify_volumes(const Observed& o) {
  if (o.cluster.journal.recorded) return RetainedVolumes::kNone;
  const std::vector<const Volume*> all = earlier_volumes(o), members = volumes_of_members(o);
  if (std::ranges::any_of(all, is_changing)) return RetainedVolumes::kChanging;
  std::set<std::string> founders;
  int voters = 1;
  for (const Volume* v : members) {
    founders.insert(v->cluster_uid);
    voters = std::max(voters, v->labels.voters);
  }
  if (founders.size() > 1 || std::ssize(members) > kMembersMax + 1) return RetainedVolumes::kSeveralClusters;
  if (std::ssize(members) >= quorum(voters)) return RetainedVolumes::kQuorum;
  if (!o.earlier.persistent_volume.empty()) return RetainedVolumes::kUnclaimed;
  return all.empty() ? RetainedVolumes::kNone : RetainedVolumes::kMinority;
}

bool volumes_continue_bootstrap(const Observed& o) {
  if (o.cluster.ignores_earlier_data || PLANTED(kOperatorRestoresAgain)) return false;
  const auto has_id = [&](const std::vector<std::string>& ids) {
    return std::ranges::count(ids, o.cluster.bootstrap_id) != 0;
  };
  const auto continues = [&](const Volume* v) { return v->labels.voters > 0 && has_id(v->labels.restore_ids); };
  return std::ranges::any_of(earlier_volumes(o), continues) ||
         (!o.earlier.persistent_volume.empty() && has_id(o.earlier.restore_ids));
}

Need classify_need(const Observed& o) {
  const Cluster& cluster = o.cluster;
  if (!cluster.journal.members.empty()) return cluster.restores_total_loss ? Need::kLossWithRepair : Need::kLoss;
  if (cluster.begins_with_restore) return volumes_continue_bootstrap(o) ? Need::kBootstrapDone : Need::kBootstrap;
  return cluster.restores_earlier_data || volumes_continue_bootstrap(o) ? Need::kEarlierData : Need::kNothing;
}

Upstream classify_upstream(const Observed& o) {
  const Cluster& cluster = o.cluster;
  if (source_is_primary(o) && !PLANTED(kOperatorIgnoresSource)) return Upstream::kPrimary;
  const bool follows_archive = cluster.source == SourceKind::kArchive && cluster.starts_as_standby;
  return follows_archive && !cluster.begins_with_restore ? Upstream::kArchive : Upstream::kNone;
}

bool has_backups(const Observed& o) { return o.cluster.has_store || !o.earlier.backup.empty(); }

std::string why_volumes_are_unusable(const Observed& o) {
  switch (classify_volumes(o)) {
    case RetainedVolumes::kSeveralClusters:
      return "volumes of several earlier clusters exist, and the newer ones may belong to a cluster that started "
             "empty: "
             "remove the label fairlead.io/voters from the PersistentVolumeClaims that should not be reused";
    case RetainedVolumes::kUnclaimed:
      return "PersistentVolume " + o.earlier.persistent_volume +
             " holds data of an earlier cluster but has no claim: recreate the claims or delete the PersistentVolumes";
    default:
      return "PersistentVolumeClaim " + earlier_volumes(o).front()->name +
             " holds data of an earlier cluster, which may be outdated: " +
             (has_backups(o) ? "backups may be newer; to restore the newest one, remove the label fairlead.io/cluster "
                               "from these claims"
                             : "restore from this claim with spec.bootstrap.mode Restore, or delete the old claims to "
                               "start empty");
  }
}

void resume_on_volumes(Round& r) {
  const std::vector<const Volume*> volumes = volumes_of_members(r.o);
  std::vector<JournalMember> members;
  for (const Volume* v : volumes) members.emplace_back().name = v->name.substr(volume_name("").size());
  r.write(adopted_journal(r, volumes.front()->cluster_uid, std::move(members)), "Adopted",
          "restarting the members of an earlier cluster on their retained volumes",
          {rule::kNewOnlyOnce, rule::kEarlierDataIsReported});
}

}  // namespace

std::vector<const Volume*> earlier_volumes(const Observed& o) {
  std::vector<const Volume*> found;
  for (const Volume& v : o.volumes) {
    if (!v.cluster_uid.empty() && v.cluster_uid != founding_uid(o.cluster) && v.labels.voters != VolumeLabels::kNoData)
      found.push_back(&v);
  }
  return found;
}

DataChoice data_choice(const Observed& o) {
  return choose_data({classify_need(o), classify_volumes(o), classify_upstream(o), has_backups(o)});
}

bool handle_retained_volumes(Round& r) {
  switch (data_choice(r.o)) {
    case DataChoice::kResumeOnVolumes:
      resume_on_volumes(r);
      return true;
    case DataChoice::kWaitForVolumes: {
      const std::vector<const Volume*> volumes = earlier_volumes(r.o);
      r.block("", "PredecessorExists",
              "PersistentVolumeClaim " + (*std::ranges::find_if(volumes, is_changing))->name +
                  " is being deleted or is not bound yet",
              {rule::kTerminatingIsNotGone}, false);
      return true;
    }
    case DataChoice::kAskAboutVolumes:
      r.block("", "EarlierDataUnusable", why_volumes_are_unusable(r.o), {rule::kEarlierDataIsReported}, true);
      return true;
    default:
      return false;
  }
}

bool may_repeat_bootstrap(const Cluster& cluster) {
  return cluster.has_bootstrap_source && cluster.journal.members.empty() && !cluster.ignores_earlier_data &&
         !PLANTED(kOperatorRestoresAgain);
}

Truth had_earlier_data(const Observed& o) {
  if (!earlier_volumes(o).empty() || !o.earlier.persistent_volume.empty() || !o.earlier.backup.empty() ||
      o.cluster.journal.candidates.has(Candidate::kEarlier))
    return Truth::kTrue;
  return store_is_unchecked(o.cluster) ? Truth::kUnknown : Truth::kFalse;
}

}  // namespace fairlead::plan
