// Reports data that the cluster has not used, in the condition EarlierData (rule EarlierDataIsReported).
#include "operator/plan/pairs/pair.h"
#include "operator/plan/view.h"

namespace fairlead::plan {
namespace {

// Where the cluster's data came from.
bool began_empty(const Journal& journal) {
  return !journal.last_restore && journal.founding_uid.empty() &&
         journal.target.bootstrap.mode != BootstrapMode::kJoinExisting;
}
bool began_on_volumes(const Journal& journal) { return !journal.founding_uid.empty() && !journal.last_restore; }

// ---- points in the store that the copy of a source is compared with

struct Comparison {
  Candidate candidate;
  bool (*applies)(const Observed&);
};
constexpr Comparison kComparisons[] = {
    {Candidate::kMissing, [](const Observed&) { return true; }},
    {Candidate::kEarlier,
     [](const Observed& o) { return began_on_volumes(o.cluster.journal) && o.replication.role == Role::kStandby; }},
    {Candidate::kLost, [](const Observed& o) { return o.cluster.journal.seeded; }},
    {Candidate::kEarlier, [](const Observed& o) { return o.cluster.journal.seeded && began_empty(o.cluster.journal); }},
};

// ---- findings: each returns its message, or "" if it does not apply

const std::string kOrIgnore = "or set the annotation fairlead.io/ignore-earlier-data=true";
const std::string kRestoreIt = ": restore it with a FairleadRestore that has allowOtherCluster: true, " + kOrIgnore;

std::string place_in_store(const Snapshot& backup) {
  return "the backup store, under the UID " + backup.cluster_uid + " (revision " + std::to_string(backup.revision) +
         ")";
}

std::string source_lacks_writes(const Observed& o) {
  const Snapshot* backup = backup_with_missing_writes(o);
  if (backup == nullptr) return "";
  return "the cluster has copied its source, but there are writes that the source lacks in " + place_in_store(*backup) +
         ": restore them on the primary, " + kOrIgnore;
}

std::string volume_is_unused(const Observed& o) {
  const Volume* v = find_volume(o, o.cluster.journal.candidates[Candidate::kVolume].location);
  if (v == nullptr || v->terminating) return "";
  return "the cluster was restored from a backup, but PersistentVolumeClaim " + v->name +
         " of an earlier cluster may have later writes: restore that claim with a FairleadRestore, delete it, " +
         kOrIgnore;
}

std::string backup_is_unused(const Observed& o) {
  const std::string& name = o.cluster.journal.candidates[Candidate::kBackup].location;
  if (name.empty() || o.earlier.backup.empty()) return "";
  return "the cluster was restored from spec.backup.store, but FairleadBackup " + name +
         " of an earlier cluster is newer" + kRestoreIt;
}

const Snapshot* backup_ahead_of_volumes(const Journal& journal) {
  const Snapshot& ahead = journal.candidates[Candidate::kAhead];
  return ahead.timeline == 0 || journal.last_restore || journal.seeded ? nullptr : &ahead;
}

std::string volumes_lack_other_cluster(const Observed& o) {
  const Snapshot* ahead = backup_ahead_of_volumes(o.cluster.journal);
  if (ahead == nullptr || ahead->cluster_uid == o.cluster.journal.founding_uid) return "";
  return "the cluster has started on volumes that lack the data of another cluster with this name in " +
         place_in_store(*ahead) + kRestoreIt;
}

std::string volumes_are_outdated(const Observed& o) {
  const Snapshot* ahead = backup_ahead_of_volumes(o.cluster.journal);
  if (ahead == nullptr) return "";
  return "the cluster has started on volumes that lack writes that are in " + place_in_store(*ahead) +
         ": restore that backup. To keep the current data instead, save a new backup and restore it by its name, "
         "because "
         "both have the same timeline, and an automatic restore could not choose between them";
}

// An earlier release did not record that it had started a standby.
bool began_empty_as_primary(const Cluster& cluster) {
  return began_empty(cluster.journal) && !(cluster.starts_as_standby && cluster.journal.source_checks == 0);
}

std::string started_empty(const Observed& o) {
  const Journal& journal = o.cluster.journal;
  if (!began_empty_as_primary(o.cluster) || journal.seeded) return "";
  std::string found;
  const auto add = [&found](const char* kind, const std::string& name) {
    if (!name.empty()) found += (found.empty() ? "" : ", ") + (kind + name);
  };
  for (const Volume* v : earlier_volumes(o))
    if (!v->terminating && found.empty()) add("PersistentVolumeClaim ", v->name);
  add("PersistentVolume ", o.earlier.persistent_volume);
  add("FairleadBackup ", o.earlier.backup);
  if (journal.candidates.has(Candidate::kEarlier)) add("", place_in_store(journal.candidates[Candidate::kEarlier]));
  if (found.empty()) return "";
  return "the cluster started empty, but an earlier cluster with this name has data in " + found + kRestoreIt;
}

struct Finding {
  const char* reason;
  std::string (*message)(const Observed&);
};
// The first one that applies is reported.
constexpr Finding kFindings[] = {
    {"SourceLacksData", source_lacks_writes},  {"UnusedData", volume_is_unused},
    {"UnusedData", backup_is_unused},          {"UnusedData", volumes_lack_other_cluster},
    {"VolumesOutdated", volumes_are_outdated}, {"StartedEmpty", started_empty},
};

Condition unchecked(const Observed& o) {
  const std::string type = "EarlierData", error = store_error(o);
  if (error.empty()) return {type, Truth::kUnknown, "CheckingStore", "looking for backups of an earlier cluster"};
  return {type, Truth::kUnknown, "StoreUnreadable", "the backup store cannot be read: " + error};
}

}  // namespace

const Snapshot* backup_with_missing_writes(const Observed& o) {
  for (const Comparison& comparison : kComparisons)
    if (const Snapshot& backup = o.cluster.journal.candidates[comparison.candidate];
        comparison.applies(o) && lacks_writes_of(o.replication, backup))
      return &backup;
  return nullptr;
}

Condition earlier_data_condition(const Observed& o) {
  const std::string type = "EarlierData";
  const Journal& journal = o.cluster.journal;
  if (journal.members.empty()) return {type, Truth::kUnknown, "Bootstrapping", "no member has started yet"};
  Condition none{type, Truth::kFalse, "NoEarlierData", "found no unused data of an earlier cluster"};
  if (!o.cluster.has_store) none.message += ", but checked no backup store, because spec.backup.store is not set";
  if (o.cluster.ignores_earlier_data) return none;
  for (const Finding& finding : kFindings)
    if (std::string message = finding.message(o); !message.empty())
      return {type, Truth::kTrue, finding.reason, std::move(message)};
  const bool store_matters = began_on_volumes(journal) || began_empty_as_primary(o.cluster);
  return store_matters && store_is_unchecked(o.cluster) ? unchecked(o) : none;
}

}  // namespace fairlead::plan
