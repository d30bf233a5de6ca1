// Handles volumes and backups of an earlier FairleadCluster with this name (rule EarlierDataIsReported). Members restart on retained
// volumes, which loses no writes. Backups are restored by automatic_restore.cc.
#include <algorithm>
#include <set>

#include "base/planted.h"
#include "operator/plan/pairs/pair.h"
#include "operator/plan/round.h"

namespace fairlead::plan {
namespace {

std::vector<const Volume*> earlier_volumes(const Observed& o) {
  std::vector<const Volume*> found;
  for (const Volume& v : o.volumes) {
    if (!v.cluster_uid.empty() && v.cluster_uid != founding_uid(o.cluster) && v.labels.voters != VolumeLabels::kNoData)
      found.push_back(&v);
  }
  return found;
}

std::string place_in_store(const Snapshot& backup) {
  return "the backup store, under the UID " + backup.cluster_uid + " (revision " + std::to_string(backup.revision) +
         ")";
}

bool began_empty(const Journal& journal) {
  return !journal.last_restore && journal.founding_uid.empty() &&
         journal.target.bootstrap.mode != BootstrapMode::kJoinExisting;
}

// Reports what a cluster has left unused, although it did not start empty.
std::optional<Condition> unused_data(const Observed& o, const std::string& or_ignore) {
  const Journal& journal = o.cluster.journal;
  const StoreCheck& check = journal.store_check;
  const auto report = [](const char* reason, std::string text) {
    return Condition{"EarlierData", Truth::kTrue, reason, std::move(text)};
  };
  if (const Volume* v = find_volume(o, check.unused_volume); v != nullptr && !v->terminating)
    return report(
        "UnusedData",
        "the cluster was restored from a backup, but PersistentVolumeClaim " + v->name +
            " of an earlier cluster may have later writes: restore that claim with a FairleadRestore, delete it, or " +
            or_ignore);
  if (!check.unused_backup.empty() && !o.earlier.backup.empty())
    return report("UnusedData", "the cluster was restored from spec.backup.store, but FairleadBackup " +
                                    check.unused_backup +
                                    " of an earlier cluster is newer: restore it with a FairleadRestore that has "
                                    "allowOtherCluster: true, or " +
                                    or_ignore);
  if (check.ahead.timeline == 0 || journal.last_restore || journal.seeded) return std::nullopt;
  if (check.ahead.cluster_uid != journal.founding_uid)
    return report("UnusedData",
                  "the cluster has started on volumes that lack the data of another cluster with this name in " +
                      place_in_store(check.ahead) +
                      ": restore it with a FairleadRestore that has allowOtherCluster: true, or " + or_ignore);
  return report(
      "VolumesOutdated",
      "the cluster has started on volumes that lack writes that are in " + place_in_store(check.ahead) +
          ": restore that backup. To keep the current data instead, save a new backup and restore it by its name, "
          "because automatic restores would prefer the higher revision");
}

Condition unchecked(const Observed& o) {
  const std::string type = "EarlierData", error = store_error(o);
  if (error.empty()) return {type, Truth::kUnknown, "CheckingStore", "looking for backups of an earlier cluster"};
  return {type, Truth::kUnknown, "StoreUnreadable", "the backup store cannot be read: " + error};
}

}  // namespace

bool resume_on_volumes(Round& r) {
  const std::vector<const Volume*> volumes = earlier_volumes(r.o);
  std::set<std::string> founders;
  std::vector<JournalMember> members;
  int voters = kMembersMax;
  for (const Volume* v : volumes) {
    if (v->terminating || v->phase == VolumePhase::kPending) {
      r.block("", "PredecessorExists", "PersistentVolumeClaim " + v->name + " is being deleted or is not bound yet",
              {rule::kTerminatingIsNotGone}, false);
      return true;
    }
    if (v->labels.voters <= 0 || v->phase == VolumePhase::kLost || !v->name.starts_with(volume_name(""))) continue;
    voters = members.empty() ? v->labels.voters : std::max(voters, v->labels.voters);
    founders.insert(v->cluster_uid);
    members.emplace_back().name = v->name.substr(volume_name("").size());
  }
  const int count = static_cast<int>(members.size());
  const std::string& released = r.o.earlier.persistent_volume;
  std::string obstacle;
  if (founders.size() > 1 || count > kMembersMax + 1) {
    obstacle =
        "volumes of several earlier clusters exist, and the newer ones may belong to a cluster that started empty: "
        "remove the label fairlead.io/voters from the PersistentVolumeClaims that should not be reused";
  } else if (count >= quorum(voters)) {
    r.write(adopted_journal(r, *founders.begin(), std::move(members)), "Adopted",
            "restarting the members of an earlier cluster on their retained volumes",
            {rule::kNewOnlyOnce, rule::kEarlierDataIsReported});
  } else if (!released.empty()) {
    obstacle =
        "PersistentVolume " + released +
        " holds data of an earlier cluster but has no claim: recreate the claims or delete the PersistentVolumes";
  } else if (!volumes.empty()) {
    obstacle =
        "PersistentVolumeClaim " + volumes[0]->name + " holds data of an earlier cluster, which may be outdated: ";
    obstacle +=
        r.cluster.has_store || !r.o.earlier.backup.empty()
            ? "backups may be newer; to restore the newest one, remove the label fairlead.io/cluster from these claims"
            : "restore from this claim with spec.bootstrap.mode Restore, or delete the old claims to start empty";
  }
  // The source has the current data, and following it leaves these volumes alone.
  if (!obstacle.empty() && source_is_primary(r.o)) return false;
  if (!obstacle.empty()) r.block("", "EarlierDataUnusable", obstacle, {rule::kEarlierDataIsReported}, true);
  return !volumes.empty() || !released.empty();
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

bool may_repeat_bootstrap(const Cluster& cluster) {
  return cluster.has_bootstrap_source && cluster.journal.members.empty() && !cluster.ignores_earlier_data &&
         !PLANTED(kOperatorRestoresAgain);
}

Truth had_earlier_data(const Observed& o) {
  if (!earlier_volumes(o).empty() || !o.earlier.persistent_volume.empty() || !o.earlier.backup.empty() ||
      !o.cluster.journal.store_check.found.cluster_uid.empty())
    return Truth::kTrue;
  return store_is_unchecked(o.cluster) ? Truth::kUnknown : Truth::kFalse;
}

const Snapshot* backup_with_missing_writes(const Observed& o) {
  const Journal& journal = o.cluster.journal;
  const StoreCheck& check = journal.store_check;
  if (lacks_writes_of(o.replication, check.missing)) return &check.missing;
  const bool resumed_as_standby =
      !journal.founding_uid.empty() && !journal.last_restore && o.replication.role == Role::kStandby;
  if (resumed_as_standby && lacks_writes_of(o.replication, check.found)) return &check.found;
  if (!journal.seeded) return nullptr;
  if (lacks_writes_of(o.replication, check.lost)) return &check.lost;
  return began_empty(journal) && lacks_writes_of(o.replication, check.found) ? &check.found : nullptr;
}

Condition earlier_data_condition(const Observed& o) {
  const std::string type = "EarlierData";
  const Journal& journal = o.cluster.journal;
  if (journal.members.empty()) return {type, Truth::kUnknown, "Bootstrapping", "no member has started yet"};
  Condition none{type, Truth::kFalse, "NoEarlierData", "found no unused data of an earlier cluster"};
  if (!o.cluster.has_store) none.message += ", but checked no backup store, because spec.backup.store is not set";
  const bool was_standby = o.cluster.starts_as_standby && journal.source_checks == 0;  // in an earlier release
  if (o.cluster.ignores_earlier_data) return none;
  const std::string or_ignore = "set the annotation fairlead.io/ignore-earlier-data=true";
  const Snapshot& stored = journal.store_check.found;
  if (const Snapshot* backup = backup_with_missing_writes(o))
    return {type, Truth::kTrue, "SourceLacksData",
            "the cluster has copied its source, but there are writes that the source lacks in " +
                place_in_store(*backup) + ": restore them on the primary, or " + or_ignore};
  if (std::optional<Condition> unused = unused_data(o, or_ignore)) return *std::move(unused);
  if (!journal.founding_uid.empty() && !journal.last_restore && store_is_unchecked(o.cluster)) return unchecked(o);
  if (!began_empty(journal) || was_standby) return none;
  std::string found;
  const auto add = [&found](const char* kind, const std::string& name) {
    if (!name.empty()) found += (found.empty() ? "" : ", ") + (kind + name);
  };
  for (const Volume* v : earlier_volumes(o))
    if (!v->terminating && found.empty()) add("PersistentVolumeClaim ", v->name);
  add("PersistentVolume ", o.earlier.persistent_volume);
  add("FairleadBackup ", o.earlier.backup);
  if (!stored.cluster_uid.empty()) add("", place_in_store(stored));
  if (!found.empty() && !journal.seeded)
    return {type, Truth::kTrue, "StartedEmpty",
            "the cluster started empty, but an earlier cluster with this name has data in " + found +
                ": restore it with a FairleadRestore that has allowOtherCluster: true, or " + or_ignore};
  return store_is_unchecked(o.cluster) ? unchecked(o) : none;
}

}  // namespace fairlead::plan
