// Looks into a new cluster's backup store for the backups of earlier clusters with its name. A Job reads the
// store, and the result is recorded in the journal (rule EarlierDataIsReported).
#include <algorithm>

#include "base/planted.h"
#include "operator/plan/round.h"

namespace fairlead::plan {

namespace {

constexpr TimeMs kListCheckMs = 2000;

void record_check(Round& r, Journal next, const std::string& text) {
  ++next.store_check.attempts;
  r.write(std::move(next), "StoreChecked", text, {rule::kEarlierDataIsReported, rule::kIntentBeforeEffect});
}

void record_error(Round& r, const std::string& error) {
  constexpr TimeMs kRetryMs = 60'000;
  constexpr size_t kErrorBytesMax = 1024;
  Journal next = r.journal;
  StoreCheck& check = next.store_check;
  check.error = error.substr(0, kErrorBytesMax);
  check.generation = r.cluster.generation;
  // A cluster without members may be waiting for the result.
  check.retry_ms = r.o.now_ms + (kRetryMs << std::min(check.attempts, r.journal.members.empty() ? 1 : 4));
  record_check(r, std::move(next), "the backup store cannot be read");
}

// A backup of an ancestor timeline may have writes that a restore has discarded on purpose.
bool is_ahead_of_primary(const ReplicationState& state, const Snapshot& backup) {
  if (state.role != Role::kPrimary || !state.records_ancestry || backup.timeline == 0) return false;
  if (backup.timeline == state.ancestry.back().id) return backup.revision > state.revision;
  return std::ranges::count(state.ancestry, backup.timeline, &Branch::id) == 0;
}

void record_listing(Round& r, const Job& job) {
  Journal next = r.journal;
  StoreCheck& check = next.store_check;
  check.pending = false;
  check.error.clear();
  check.generation = check.retry_ms = 0;
  check.store_id = r.cluster.store_id;
  const auto is_earlier = [&](const Snapshot& s) { return s.cluster_uid != founding_uid(r.cluster); };
  const auto own = std::ranges::find_if_not(job.histories, is_earlier);
  if (check.lost_cluster) {
    if (own != job.histories.end()) check.lost = *own;
    return record_check(r, std::move(next), "looked for the newest backup of the lost data");
  }
  if (const auto newest = std::ranges::find_if(job.histories, is_earlier); newest != job.histories.end())
    check.found = *newest;
  if (!r.journal.founding_uid.empty()) {
    if (r.o.replication.role == Role::kUnknown && !all_data_lost(r.o)) return r.wake_at(r.o.now_ms + kListCheckMs);
    if (is_ahead_of_primary(r.o.replication, check.found)) check.ahead = check.found;
    if (own != job.histories.end() && is_ahead_of_primary(r.o.replication, *own)) check.ahead = *own;
  }
  add_restore_ids(next, job.restore_ids);
  if (continues_earlier_data(r.cluster)) check.missing = job.missing;
  record_check(r, std::move(next), "looked for backups of earlier clusters with this name");
}

void record_result(Round& r, const Job& job) {
  if (job.state.progress == Progress::kFailed && !(job.no_data && job.state.reason == "NotFound"))
    return record_error(r, job.state.message);
  if (job.state.progress == Progress::kFailed || job.listed) return record_listing(r, job);
  if (r.journal.store_check.by_restore) return record_error(r, "the Job's pod did not write a result");
  Journal next = r.journal;
  next.store_check.by_restore = true;
  record_check(r, std::move(next), "this image reports no listing, so a test restore will read the store");
}

// A cluster that has started empty because of a mistyped store must look again once the store is corrected.
bool store_was_corrected(const Cluster& cluster) {
  const Journal& journal = cluster.journal;
  const StoreCheck& check = journal.store_check;
  return cluster.has_store && !check.store_id.empty() && check.store_id != cluster.store_id &&
         check.found.cluster_uid.empty() && !check.lost_cluster && !journal.last_restore &&
         journal.founding_uid.empty();
}

void record_missing_writes(Round& r) {
  const Snapshot* backup = backup_with_missing_writes(r.o);
  if (backup == nullptr || *backup == r.journal.store_check.missing) return;
  Journal next = r.journal;
  next.store_check.missing = *backup;
  r.write(std::move(next), "StoreChecked", "the backup store has writes that the source lacks",
          {rule::kEarlierDataIsReported});
}

}  // namespace

bool continues_earlier_data(const Cluster& cluster) {
  return cluster.restores_earlier_data || cluster.begins_with_restore || cluster.source != SourceKind::kNone ||
         !cluster.journal.founding_uid.empty();
}

bool store_is_unchecked(const Cluster& cluster) {
  return cluster.has_store && cluster.journal.store_check.pending && !PLANTED(kOperatorStoreUnchecked);
}

void add_restore_ids(Journal& journal, const std::vector<std::string>& ids) {
  std::vector<std::string>& known = journal.restore_ids;
  for (const std::string& id : ids)
    if (!id.empty() && std::ranges::count(known, id) == 0) known.push_back(id);
  if (known.size() > kRestoreIdsMax) known.erase(known.begin(), known.end() - kRestoreIdsMax);
}

void check_store(Round& r) {
  const StoreCheck& check = r.journal.store_check;
  const std::string name = child_name(r.cluster.name, task_name(Task::kList),
                                      r.cluster.uid + "/" + std::to_string(check.attempts) + "/" + r.cluster.store_id);
  const bool wanted = store_is_unchecked(r.cluster);
  for (const Job& job : r.o.jobs)
    if (job.task == Task::kList && (!wanted || job.name != name))
      return r.act(DeleteJob{ref(job)}, "Cleanup", "deleting the Job that has read the backup store",
                   {rule::kCheckOwnership});
  if (!wanted && !check.pending && store_was_corrected(r.cluster)) {
    Journal next = r.journal;
    next.store_check.pending = true;
    return record_check(r, std::move(next), "the backup store has changed, so it is checked again");
  }
  if (!wanted) return record_missing_writes(r);
  // Under a ResourceQuota, the Job's pod must not take the place of an initial member's.
  if (!r.journal.members.empty() && !r.journal.cluster_id) return;
  if (const Job* job = find_job(r.o, name)) {
    if (job->state.progress != Progress::kWaiting) return record_result(r, *job);
    return r.wake_at(r.o.now_ms + kListCheckMs);
  }
  if (check.generation == r.cluster.generation && r.o.now_ms < check.retry_ms) return r.wake_at(check.retry_ms);
  const CreateListJob create{name};
  for (const Refusal& refusal : r.o.refusals)
    if (refusal.action == describe(create)) return record_error(r, refusal.text);
  r.act(create, "CheckingStore", "looking for backups of earlier clusters with this name",
        {rule::kEarlierDataIsReported});
}

std::string store_error(const Observed& o) {
  if (!store_is_unchecked(o.cluster)) return "";
  for (const Job& job : o.jobs)
    if (job.task == Task::kList && job.state.progress == Progress::kWaiting && !job.state.message.empty())
      return job.state.message;
  return o.cluster.journal.store_check.error;
}

}  // namespace fairlead::plan
