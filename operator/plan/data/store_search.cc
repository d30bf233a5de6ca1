// Looks into a new cluster's backup store for the backups of earlier clusters with its name. A Job reads the
// store, and the result is recorded in the journal (rule EarlierDataIsReported).
#include <algorithm>

#include "base/planted.h"
#include "operator/plan/pairs/pair.h"
#include "operator/plan/round.h"

namespace fairlead::plan {

namespace {

constexpr TimeMs kListCheckMs = 2000;

void record_check(Round& r, Journal next, const std::string& text) {
  ++next.store_search.attempts;
  r.write(std::move(next), "StoreChecked", text, {rule::kEarlierDataIsReported, rule::kIntentBeforeEffect});
}

void record_error(Round& r, const std::string& error) {
  constexpr TimeMs kRetryMs = 60'000;
  constexpr size_t kErrorBytesMax = 1024;
  Journal next = r.journal;
  StoreSearch& search = next.store_search;
  search.error = error.substr(0, kErrorBytesMax);
  search.generation = r.cluster.generation;
  // A cluster without members may be waiting for the result.
  search.retry_ms = r.o.now_ms + (kRetryMs << std::min(search.attempts, r.journal.members.empty() ? 1 : 4));
  record_check(r, std::move(next), "the backup store cannot be read");
}

// A backup of an ancestor timeline may have writes that a restore has discarded on purpose.
bool is_ahead_of_primary(const ReplicationState& state, const Snapshot& backup) {
  const Relation relation = relate(backup, state);
  return state.role == Role::kPrimary && (relation == Relation::kAhead || relation == Relation::kUnrelated);
}

void record_listing(Round& r, const Job& job) {
  Journal next = r.journal;
  StoreSearch& search = next.store_search;
  search.pending = false;
  search.error.clear();
  search.generation = search.retry_ms = 0;
  search.store_id = r.cluster.store_id;
  const auto is_earlier = [&](const Snapshot& s) { return s.cluster_uid != founding_uid(r.cluster); };
  const auto own = std::ranges::find_if_not(job.histories, is_earlier);
  if (search.lost_cluster) {
    if (own != job.histories.end()) next.candidates[Candidate::kLost] = *own;
    return record_check(r, std::move(next), "looked for the newest backup of the lost data");
  }
  if (const auto newest = std::ranges::find_if(job.histories, is_earlier); newest != job.histories.end())
    next.candidates[Candidate::kEarlier] = *newest;
  if (!r.journal.founding_uid.empty()) {
    if (r.o.replication.role == Role::kUnknown && !all_data_lost(r.o)) return r.wake_at(r.o.now_ms + kListCheckMs);
    if (is_ahead_of_primary(r.o.replication, next.candidates[Candidate::kEarlier]))
      next.candidates[Candidate::kAhead] = next.candidates[Candidate::kEarlier];
    if (own != job.histories.end() && is_ahead_of_primary(r.o.replication, *own))
      next.candidates[Candidate::kAhead] = *own;
  }
  add_restore_ids(next, job.restore_ids);
  if (continues_earlier_data(r.cluster)) next.candidates[Candidate::kMissing] = job.missing;
  record_check(r, std::move(next), "looked for backups of earlier clusters with this name");
}

void record_result(Round& r, const Job& job) {
  if (job.state.progress == Progress::kFailed && !(job.no_data && job.state.reason == "NotFound"))
    return record_error(r, job.state.message);
  if (job.state.progress == Progress::kFailed || job.listed) return record_listing(r, job);
  if (r.journal.store_search.by_restore) return record_error(r, "the Job's pod did not write a result");
  Journal next = r.journal;
  next.store_search.by_restore = true;
  record_check(r, std::move(next),
               "this image reports no listing, so a restore to a temporary directory will read the store");
}

// A cluster that has started empty because of a mistyped store must look again once the store is corrected.
bool store_was_corrected(const Cluster& cluster) {
  const Journal& journal = cluster.journal;
  const StoreSearch& search = journal.store_search;
  return cluster.has_store && !search.store_id.empty() && search.store_id != cluster.store_id &&
         !journal.candidates.has(Candidate::kEarlier) && !search.lost_cluster && !journal.last_restore &&
         journal.founding_uid.empty();
}

void record_missing_writes(Round& r) {
  const Snapshot* backup = backup_with_missing_writes(r.o);
  if (backup == nullptr || *backup == r.journal.candidates[Candidate::kMissing]) return;
  Journal next = r.journal;
  next.candidates[Candidate::kMissing] = *backup;
  r.write(std::move(next), "StoreChecked", "the backup store has writes that the source lacks",
          {rule::kEarlierDataIsReported});
}

}  // namespace

bool continues_earlier_data(const Cluster& cluster) {
  return cluster.restores_earlier_data || cluster.begins_with_restore || cluster.source != SourceKind::kNone ||
         !cluster.journal.founding_uid.empty();
}

bool store_is_unchecked(const Cluster& cluster) {
  return cluster.has_store && cluster.journal.store_search.pending && !PLANTED(kOperatorStoreUnchecked);
}

void add_restore_ids(Journal& journal, const std::vector<std::string>& ids) {
  std::vector<std::string>& known = journal.restore_ids;
  for (const std::string& id : ids)
    if (!id.empty() && std::ranges::count(known, id) == 0) known.push_back(id);
  if (known.size() > kRestoreIdsMax) known.erase(known.begin(), known.end() - kRestoreIdsMax);
}

void check_store(Round& r) {
  const StoreSearch& search = r.journal.store_search;
  const std::string name = child_name(r.cluster.name, task_name(Task::kList),
                                      r.cluster.uid + "/" + std::to_string(search.attempts) + "/" + r.cluster.store_id);
  const bool wanted = store_is_unchecked(r.cluster);
  for (const Job& job : r.o.jobs)
    if (job.task == Task::kList && (!wanted || job.name != name))
      return r.act(DeleteJob{ref(job)}, "Cleanup", "deleting the Job that has read the backup store",
                   {rule::kCheckOwnership});
  if (!wanted && !search.pending && store_was_corrected(r.cluster)) {
    Journal next = r.journal;
    next.store_search.pending = true;
    return record_check(r, std::move(next), "the backup store has changed, so it is checked again");
  }
  if (!wanted) return record_missing_writes(r);
  // Under a ResourceQuota, the Job's pod must not take the place of an initial member's.
  if (!r.journal.members.empty() && !r.journal.cluster_id) return;
  if (const Job* job = find_job(r.o, name)) {
    if (job->state.progress != Progress::kWaiting) return record_result(r, *job);
    return r.wake_at(r.o.now_ms + kListCheckMs);
  }
  if (search.generation == r.cluster.generation && r.o.now_ms < search.retry_ms) return r.wake_at(search.retry_ms);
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
  return o.cluster.journal.store_search.error;
}

}  // namespace fairlead::plan
