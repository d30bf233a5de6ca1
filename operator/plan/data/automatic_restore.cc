// Creates FairleadRestores for a cluster that bootstraps from a snapshot, or that has lost all data and whose
// spec.repair allows a restore. restore.cc runs them like those that users create. A cluster of a pair asks its source first.
#include <algorithm>

#include "base/planted.h"
#include "operator/plan/data/candidates.h"
#include "operator/plan/pairs/pair.h"

namespace fairlead::plan {
namespace {

// Returns the name of the required restore, if any. The name changes with the spec, so a correction starts a new one.
std::string required_restore(const Round& r) {
  const bool first = r.journal.members.empty();
  if (hibernated(r.journal) || (!first && !all_data_lost(r.o)) || data_choice(r.o) != DataChoice::kRestore) return "";
  return child_name(r.cluster.name, first ? "bootstrap" : "total-loss",
                    r.journal.token + "/" + std::to_string(r.cluster.generation));
}

// A crash-looping server runs only briefly. If it stays up, it has found data since its last exit.
bool finds_no_data(const Observed& o, const Pod& pod) {
  constexpr TimeMs kAttemptMs = 30'000;
  const bool empty = pod.volume_empty || (PLANTED(kOperatorDamagedIsEmpty) && pod.data_lost);
  return empty && !pod.ready && (pod.running_since_ms == 0 || o.now_ms - pod.running_since_ms < kAttemptMs);
}

bool has_id(const RestoreRequest& q) { return !q.id.empty() && q.finished_ms == 0; }

void retry(Round& r, const RestoreRequest& q) {
  const TimeMs due = q.finished_ms + kRestoreRetryMs;
  if (r.o.now_ms >= due)
    return r.act(DeleteRestore{ref(q)}, "RestoreRetried", "deleting the failed FairleadRestore to retry it",
                 {rule::kIntentBeforeEffect});
  r.block("", "RestoreFailed", "FairleadRestore " + q.name + " failed and will be retried: " + q.state.message,
          {rule::kValidateBeforeRestore}, true);
  r.wake_at(due);
}

// Returns true while the store is being read, which may have newer data than the source.
bool look_for_lost_data(Round& r) {
  if (store_is_unchecked(r.cluster)) {
    if (!store_error(r.o).empty()) return false;
    wait_for_pair(
        r, {"", "CheckingStore", "all data is lost; looking for the newest backup", {rule::kAskSourceFirst}, false});
    return true;
  }
  const Journal& journal = r.journal;
  if (!r.cluster.has_store || !journal.cluster_id || journal.store_search.lost_cluster == journal.cluster_id)
    return false;
  Journal next = journal;
  next.store_search.pending = true;
  next.store_search.lost_cluster = journal.cluster_id;
  next.candidates[Candidate::kLost] = {};
  r.write(std::move(next), "CheckingStore", "all data is lost; looking for the newest backup",
          {rule::kAskSourceFirst, rule::kEarlierDataIsReported});
  return true;
}

}  // namespace

void repair_pair_after_total_loss(Round& r) {
  if (!has_source_cluster(r.o) || hibernated(r.journal) || !all_data_lost(r.o) || look_for_lost_data(r)) return;
  if (data_choice(r.o) == DataChoice::kFollow && !r.journal.restore) return begin_reseed(r, nullptr);
  const std::optional<Block> objection = objection_to_restore(r.o);
  if (objection && (r.o.source.answered || r.cluster.restores_total_loss)) wait_for_pair(r, *objection);
}

// Members on unreachable nodes, in crash loops or on terminating volumes may still have data.
bool all_data_lost(const Observed& o) {
  const Journal& journal = o.cluster.journal;
  const auto lost = [&](const JournalMember& m) {
    const Endpoint* e = find_endpoint(o, m.name);
    const Pod* pod = own_pod(o, m);
    if (m.outside || (e != nullptr && e->answered)) return false;
    if (!m.started && pod == nullptr && m.joined) return true;  // it never had any
    return failure_of(o, m).reason == "VolumeLost" || (pod != nullptr && finds_no_data(o, *pod));
  };
  const bool had_data = journal.cluster_id || (journal.operation && journal.operation->kind == OperationKind::kRestore);
  return had_data && std::all_of(journal.members.begin(), journal.members.end(), lost);
}

bool reconcile_automatic_restore(Round& r) {
  const std::string wanted = required_restore(r);
  const RestoreRequest* own = nullptr;
  bool pending = false;
  for (const RestoreRequest& q : r.o.restores) {
    const bool carried_out = r.journal.last_restore && r.journal.last_restore->uid == q.uid;
    if (q.automatic && q.name != wanted && !carried_out) {
      r.act(DeleteRestore{ref(q)}, "Cleanup", "the FairleadRestore is no longer needed",
            {rule::kSpecIsLatched, rule::kNoSilentRecovery});
      if (r.acted() || q.finished_ms == 0) return false;
    }
    if (q.automatic && q.name == wanted) own = &q;
    pending |= q.finished_ms == 0;
  }
  // A user's restore may be left over from the earlier cluster, so that cluster's own data is tried first.
  const bool goes_first = own == nullptr && r.journal.members.empty() && !r.cluster.begins_with_restore &&
                          r.cluster.restores_earlier_data && !r.cluster.ignores_earlier_data;
  if (wanted.empty() || (pending && !goes_first) || r.journal.restore) return true;
  if (own != nullptr && own->state.reason == "NoEarlierData") {
    if (r.o.earlier.backup.empty()) {
      begin_empty(r, r.journal, "no data of an earlier cluster with this name exists, so this one starts empty");
    } else {
      r.block("", "EarlierDataUnusable",
              "spec.backup.store has no backup, but FairleadBackup " + r.o.earlier.backup +
                  " exists: correct spec.backup.store, or delete the FairleadBackups to start without data",
              {rule::kEarlierDataIsReported}, true);
    }
  } else if (own != nullptr) {
    retry(r, *own);
  } else if (r.journal.members.empty()) {
    r.act(CreateRestore{wanted}, "BootstrapPlanned", "bootstrapping the first member from a snapshot",
          {rule::kIntentBeforeEffect, rule::kValidateBeforeRestore});
  } else {
    r.act(CreateRestore{wanted}, "TotalLoss", "all members have lost their data; restoring the newest valid backup",
          {rule::kNoSilentRecovery, rule::kValidateBeforeRestore});
  }
  return !r.acted();
}

// No member exists yet, so every field of the target may still change.
void await_first_restore(Round& r) {
  Target wanted = r.cluster.spec;
  wanted.quota_bytes = r.cluster.quota_for_size;
  if (!r.journal.restore && !(wanted == r.journal.target)) {
    Journal next = r.journal;
    next.secrets = wanted.peers != Transport::kPlain;
    next.target = std::move(wanted);
    return r.write(std::move(next), "SpecCorrected", "applying the changed spec before creating the first member",
                   {rule::kSpecIsLatched});
  }
  if (r.cluster.source == SourceKind::kCluster || may_repeat_bootstrap(r.cluster) ||
      std::ranges::any_of(r.o.restores, has_id))
    check_store(r);
  if (!r.acted() && (r.journal.restore || may_start_with_own_data(r))) {
    restore(r);
    if (!r.acted() && !r.journal.restore && required_restore(r).empty())
      begin_empty(r, r.journal, "the spec requests no restore, so the cluster starts empty");
  }
  if (!r.acted() && !r.journal.restore) delete_restore_jobs(r);
  if (!r.acted()) clean_up_former_members(r);
}

}  // namespace fairlead::plan
