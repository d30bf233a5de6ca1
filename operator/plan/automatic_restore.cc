// The FairleadRestores that the operator asks for itself: of a cluster that begins with a snapshot, and of one that has
// lost all its data where spec.repair allows it. They take the same way as those of people (restore.cc).
#include <algorithm>

#include "base/planted.h"
#include "operator/plan/round.h"

namespace fairlead::plan {
namespace {

// Empty: none. A changed spec makes another one, so that a correction needs no more than that.
std::string wanted_restore(const Round& r) {
  const bool first = r.journal.members.empty();
  if (hibernated(r.journal) || (!first && !(r.cluster.restores_total_loss && all_data_lost(r.o)))) return "";
  if (first && !r.cluster.begins_with_restore && !r.cluster.restores_earlier_data) return "";
  return child_name(r.cluster.name, first ? "bootstrap" : "total-loss",
                    r.journal.token + "/" + std::to_string(r.cluster.generation));
}

// In its crash loop the server runs for moments. One that stays up has found data since.
bool finds_no_data(const Observed& o, const Pod& pod) {
  constexpr TimeMs kAttemptMs = 30'000;
  const bool empty = pod.volume_empty || (PLANTED(kOperatorDamagedIsEmpty) && pod.data_lost);
  return empty && !pod.ready && (pod.running_since_ms == 0 || o.now_ms - pod.running_since_ms < kAttemptMs);
}

void retry(Round& r, const RestoreRequest& q) {
  const TimeMs due = q.finished_ms + kRestoreRetryMs;
  if (r.o.now_ms >= due)
    return r.act(DeleteRestore{ref(q)}, "RestoreRetried", "deleting the failed FairleadRestore to retry it", {19});
  r.block("", "RestoreFailed", "FairleadRestore " + q.name + " failed and will be retried: " + q.verdict.message, {30},
          true);
  r.wake_at(due);
}

}  // namespace

// A node that is away, a crash loop and a volume that is only marked for deletion may all still have data.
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

bool keep_automatic_restore(Round& r) {
  const std::string wanted = wanted_restore(r);
  const RestoreRequest* own = nullptr;
  bool pending = false;
  for (const RestoreRequest& q : r.o.restores) {
    const bool carried_out = r.journal.last_restore && r.journal.last_restore->uid == q.uid;
    if (q.automatic && q.name != wanted && !carried_out) {
      r.act(DeleteRestore{ref(q)}, "Cleanup", "the FairleadRestore is no longer needed", {20, 27});
      if (r.acted() || q.finished_ms == 0) return false;
    }
    if (q.automatic && q.name == wanted) own = &q;
    pending |= q.finished_ms == 0;
  }
  if (wanted.empty() || pending || r.journal.restore) return true;
  if (own != nullptr && own->verdict.reason == "NoEarlierData") {
    if (r.o.earlier.backup.empty()) {
      begin_empty(r, r.journal, "there is no earlier data, so the cluster starts empty");
    } else {
      r.block("", "EarlierDataUnusable",
              "spec.backup.store has no backup, but FairleadBackup " + r.o.earlier.backup +
                  " exists: correct the store, or delete the FairleadBackups to start empty",
              {38}, true);
    }
  } else if (own != nullptr) {
    retry(r, *own);
  } else if (r.journal.members.empty()) {
    r.act(CreateRestore{wanted}, "BootstrapPlanned", "bootstrapping the first member from a snapshot", {19, 30});
  } else {
    r.act(CreateRestore{wanted}, "TotalLoss", "all members have lost their data; restoring the newest valid backup",
          {27, 30});
  }
  return !r.acted();
}

// Nothing was made from the target yet, so all of it may still be corrected.
void await_first_restore(Round& r) {
  Target wanted = r.cluster.spec;
  wanted.quota_bytes = r.cluster.quota_for_size;
  if (!r.journal.restore && !(wanted == r.journal.target)) {
    Journal next = r.journal;
    next.secrets = wanted.peers != Transport::kPlain;
    next.target = std::move(wanted);
    return r.write(std::move(next), "SpecCorrected", "applying the changed spec before creating the first member",
                   {20});
  }
  restore(r);
  if (!r.acted() && !r.journal.restore && wanted_restore(r).empty())
    begin_empty(r, r.journal, "the spec no longer requests a restore");
  if (!r.acted()) clean_up_former_members(r);
}

}  // namespace fairlead::plan
