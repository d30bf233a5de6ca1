// Decides which FairleadRestore has its turn, and cleans up after it. restore_phases.cc runs it.
#include <algorithm>

#include "operator/plan/round.h"

namespace fairlead::plan {
namespace {

constexpr TimeMs kRestoreCheckMs = 1000;

const RestoreRequest* unfinished(const Round& r, const std::string& uid) {
  for (const RestoreRequest& q : r.o.restores) {
    if (q.finished_ms == 0 && (uid.empty() || q.uid == uid)) return &q;
  }
  return nullptr;
}

// A restore that has replaced the members stays active until its status is final. Otherwise it would run twice.
const RestoreRequest* active_restore(const Round& r) {
  if (r.journal.restore) return unfinished(r, r.journal.restore->uid);
  const RestoreRequest* last = r.journal.last_restore ? unfinished(r, r.journal.last_restore->uid) : nullptr;
  if (last != nullptr) return last;
  for (const RestoreRequest& q : r.o.restores)
    if (q.automatic && q.finished_ms == 0 && r.journal.members.empty() && r.cluster.restores_earlier_data) return &q;
  return unfinished(r, "");
}

// A restore with an ID that arrives together with a recreated cluster may have run before, or have been refused, without
// a record in the store. Returns true while the automatic restore has to wait for such restores to be refused.
bool refuse_leftover_restores(Round& r, const RestoreRequest& turn) {
  const bool found_data = r.journal.restore && r.journal.restore->snapshot;
  if (!found_data || !turn.automatic || !r.journal.members.empty() || r.cluster.begins_with_restore) return false;
  const bool is_checking = store_is_unchecked(r.cluster) && store_error(r.o).empty();
  bool waits = false;
  for (const RestoreRequest& q : r.o.restores) {
    if (q.finished_ms != 0 || q.automatic || q.dry_run || q.id.empty()) continue;
    if (std::ranges::count(r.journal.restore_ids, q.id) != 0) continue;
    waits = true;
    if (is_checking) continue;
    r.report_restore({q.name,
                      {Progress::kFailed, "LeftOver",
                       "the cluster was created again with its earlier data, and this restore may be left over from "
                       "before: remove it from your manifests, or create it again if it should replace that data"},
                      {}});
  }
  if (waits) r.wake_at(r.o.now_ms + kRestoreCheckMs);
  return waits;
}

// The backup that ends a restore is also taken if the FairleadRestore was deleted after it had replaced the members.
// Returns true if other restores have to wait.
bool finish_last_restore(Round& r) {
  const std::optional<LastRestore>& last = r.journal.last_restore;
  if (!last || !last->backup_due || r.journal.restore || unfinished(r, last->uid) != nullptr) return false;
  RestoreRequest request;
  request.name = last->name;
  request.uid = last->uid;
  const TaskState state = advance_restore(r, request).state;
  if (state.progress == Progress::kWaiting) {
    if (state.reason != "BackingUp") return false;
    r.block("", "Restoring", state.message, {rule::kRestoreOwnLine}, false);
    r.wake_at(r.o.now_ms + kRestoreCheckMs);
    set_restore_status(r, state);
    return true;
  }
  Journal next = r.journal;
  next.last_restore->backup_due = false;
  r.write(std::move(next), "RestoreEnded", "FairleadRestore " + last->name + ": " + state.message,
          {rule::kRestoreOwnLine});
  return true;
}

void release_restore_volume(Round& r) {
  Journal next = r.journal;
  add_former_member(next, {next.restore->member.name, MemberId(), false, true});
  next.restore.reset();
  r.write(std::move(next), "RestoreEnded", "FairleadRestore " + r.journal.restore->name + " no longer needs its volume",
          {rule::kOrderlyDeparture, rule::kIntentBeforeEffect});
}

}  // namespace

std::string predecessor(const Cluster& cluster) {
  const std::optional<LastRestore>& last = cluster.journal.last_restore;
  return last && last->snapshot.cluster_uid != founding_uid(cluster) ? last->snapshot.cluster_uid : "";
}

void delete_restore_jobs(Round& r) {
  const std::optional<Restore>& restore = r.journal.restore;
  for (const Job& job : r.o.jobs) {
    const bool needed = job.task == Task::kList || (restore && restore->member.name == job.name && !restore->snapshot);
    if ((!needed || r.cluster.terminating) && !r.acted())
      r.act(DeleteJob{ref(job)}, "Cleanup", "deleting the restore Job to release its volumes",
            {rule::kCheckOwnership, rule::kVolumeHasOneUser});
  }
}

void restore(Round& r) {
  delete_restore_jobs(r);
  if (r.acted() || !reconcile_automatic_restore(r) || finish_last_restore(r)) return;
  const RestoreRequest* turn = active_restore(r);
  if (turn == nullptr) {
    if (r.journal.restore) release_restore_volume(r);
    return;
  }
  if (refuse_leftover_restores(r, *turn)) return;
  const RestoreReport report = advance_restore(r, *turn);
  r.report_restore(report);
  r.block("", "Restoring", "FairleadRestore " + turn->name + ": " + report.state.message,
          {rule::kValidateBeforeRestore}, false);
  r.wake_at(r.o.now_ms + kRestoreCheckMs);
  set_restore_status(r, {Progress::kWaiting, "OtherRestore", "waiting for FairleadRestore " + turn->name}, turn);
}

void set_restore_status(Round& r, const TaskState& state, const RestoreRequest* except) {
  for (const RestoreRequest& q : r.o.restores) {
    if (q.finished_ms == 0 && &q != except) r.report_restore({q.name, state, {}});
  }
}

void end_restore(Round& r) {
  // Apply spec.auth before scaling up, which may take long. The snapshot may have no password or an old one.
  if (r.o.auth.wanted && r.o.auth.error.empty()) {
    const Pod* pod = own_pod(r.o, r.journal.members.front());
    if (pod == nullptr || !pod->ready || !r.o.auth.answered) return;
    reconcile_auth(r);
    if (r.acted()) return;
  }
  Journal next = r.journal;
  next.operation.reset();
  r.write(std::move(next), "Restored", "the new cluster is serving; adding the remaining members",
          {rule::kOneChangeAtATime});
}

}  // namespace fairlead::plan
