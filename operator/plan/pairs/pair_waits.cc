// Explains why a cluster waits for its source, and what the user can do.
#include "operator/plan/pairs/pair.h"
#include "operator/plan/rules.h"

namespace fairlead::plan {

namespace {

Block wait_for_source(std::string reason, std::string text) {
  return {"", std::move(reason), std::move(text), {rule::kAskSourceFirst}, true};
}

std::string how_to_confirm(const Cluster& cluster) {
  return "run kubectl -n " + cluster.name_space + " annotate --overwrite flc/" + cluster.name +
         " fairlead.io/confirm-primary=" + confirmation_code(cluster);
}

// Returns the newest point in the store of a cluster that has no data. Its cluster_uid is empty if none is known.
Snapshot own_backup(const Cluster& cluster) {
  const Journal& journal = cluster.journal;
  if (journal.members.empty()) return journal.candidates[Candidate::kEarlier];
  const bool is_lost = journal.cluster_id && journal.store_search.lost_cluster == journal.cluster_id;
  return is_lost ? journal.candidates[Candidate::kLost] : Snapshot();
}

// Helps to choose between two clusters that have both lost their volumes.
std::string describe_own_backup(const Cluster& cluster) {
  const Snapshot backup = own_backup(cluster);
  if (backup.cluster_uid.empty()) return "";
  return "; this cluster's backup store has data up to revision " + std::to_string(backup.revision);
}

Block source_serves(const Observed& o) {
  return wait_for_source(
      "SourceIsPrimary",
      "the source is a primary, so this cluster must not become one. " + reseed_advice(o.cluster) +
          ". If this cluster has the data to keep, stop or delete the source, also in its manifest, and " +
          how_to_confirm(o.cluster));
}

Block source_is_standby(const Observed& o) {
  if (const Snapshot backup = own_backup(o.cluster); lacks_writes_of(o.source.state, backup))
    return wait_for_source("SourceIsStandby",
                           "this cluster has lost data. Its source is a standby with a copy up to revision " +
                               std::to_string(o.source.state.revision) +
                               ", but the backup store has writes that this copy lacks, up to "
                               "revision " +
                               std::to_string(backup.revision) +
                               ". Promoting the source would lose them. To allow a restore "
                               "from the store instead, " +
                               how_to_confirm(o.cluster));
  return wait_for_source(
      "SourceIsStandby",
      "this cluster has lost data, and its source is a standby with a copy up to revision " +
          std::to_string(o.source.state.revision) + describe_own_backup(o.cluster) +
          ". Promote the source "
          "with kubectl fairlead promote, and this cluster can follow it. To continue without that copy, " +
          how_to_confirm(o.cluster));
}

Block source_is_test_data(const Observed& o) {
  return wait_for_source("SourceIsDrill",
                         "this cluster has no data, and its source is the copy of a drill, which may have test data. "
                         "Set spec.bootstrap.restoreIfExists to restore a backup. To start anyway, " +
                             how_to_confirm(o.cluster));
}

}  // namespace

std::string confirmation_code(const Cluster& cluster) {
  return "c" + short_hash(cluster.uid + "/" + std::to_string(cluster.journal.source_checks));
}

bool is_confirmed(const Cluster& cluster) { return cluster.confirmation == confirmation_code(cluster); }

std::string reseed_advice(const Cluster& cluster) {
  return "To replace this cluster's data with the source's, run kubectl fairlead reseed -n " + cluster.name_space +
         " " + cluster.name;
}

Block source_unreachable(const Observed& o) {
  return wait_for_source(
      "SourceUnreachable",
      "waiting for the source, which may be the primary, but cannot be reached (" + o.source.error + ")" +
          describe_own_backup(o.cluster) +
          ". If you are sure that the source accepts no writes, and that this cluster should be the primary" +
          (o.cluster.journal.gate == Gate::kUntilStandby ? " although it is empty, " : ", ") +
          how_to_confirm(o.cluster));
}

std::optional<Block> wait_for(const Observed& o, PairAction action) {
  switch (action) {
    case PairAction::kWaitForStore:
      return Block{"", "CheckingStore", "looking for backups of an earlier cluster", {rule::kAskSourceFirst}, false};
    case PairAction::kAskUnreachable: {
      Block wait = source_unreachable(o);
      if (o.cluster.journal.members.empty() && had_earlier_data(o) == Truth::kUnknown)
        wait.text += ". The backup store cannot be read either: " + store_error(o);
      return wait;
    }
    case PairAction::kAskSourceIsPrimary:
      return source_serves(o);
    case PairAction::kAskSourceHasCopy:
      return source_is_standby(o);
    case PairAction::kAskSourceIsTestData:
      return source_is_test_data(o);
    default:
      return std::nullopt;
  }
}

}  // namespace fairlead::plan
