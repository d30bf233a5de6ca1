// Makes a cluster a standby again, by replacing its members with empty ones (rule ReseedOnRequest).
//
// A FairleadOperation names the cluster ID whose data it gives up. The new members have another ID, so an operation
// that is created again cannot erase a second cluster.
#include "operator/plan/pairs/pair.h"
#include "operator/plan/round.h"

namespace fairlead::plan {

namespace {

constexpr std::string_view kReadyToReseed = "ReseedPlanned";

TaskState reseed_state(const Observed& o, const Request& q) {
  const Journal& journal = o.cluster.journal;
  const ReplicationState& own = o.replication;
  if (journal.reseeded_by == q.uid) {
    if (!journal.seeded) return {Progress::kFailed, "Superseded", "the cluster has been given other data since"};
    if (!journal.cluster_id || own.timelines.empty() || own.seeding)
      return {Progress::kWaiting, "Seeding", "new members are copying the source; see the condition Replicating"};
    return {Progress::kDone, "Reseeded", "the cluster is a standby of its source"};
  }
  if (journal.cluster_id.value != q.cluster_id)
    return {Progress::kFailed, "WrongCluster",
            "nothing was done, because the cluster has another ID: copy status.clusterID into a new operation"};
  if (o.cluster.source == SourceKind::kNone || source_is_self(o))
    return {Progress::kFailed, "NoSource", "spec.replication.source must name the primary"};
  if (runs_outside(journal)) return {Progress::kFailed, "TakeoverBlocked", "external members are still in use"};
  const Progress patient = o.now_ms - q.created_ms > kRequestPatienceMs ? Progress::kFailed : Progress::kWaiting;
  if (o.cluster.paused) return {patient, "Paused", "the cluster is paused by spec.paused"};
  if (hibernated(journal)) return {patient, "ScaledToZero", "spec.replicas is 0: start the members first"};
  if (journal.restore) return {patient, "OtherOperation", "waiting for FairleadRestore " + journal.restore->name};
  if (has_source_cluster(o) && !o.source.answered)
    return {patient, "SourceUnreachable", "the data is kept until the source responds: " + o.source.error};
  if (has_source_cluster(o) && !source_is_primary(o))
    return {Progress::kFailed, "SourceNotPrimary",
            "nothing was done, because the source is a standby, is empty, or is the copy of a drill"};
  return {Progress::kWaiting, std::string(kReadyToReseed), "replacing the members with empty ones"};
}

}  // namespace

RequestReport report_reseed(const Observed& o, const Request& request) {
  TaskState state = reseed_state(o, request);
  return {request.name, state.progress, std::move(state.reason), std::move(state.message)};
}

bool is_reseeding(const Journal& journal) {
  return journal.operation && journal.operation->kind == OperationKind::kReseed;
}

void begin_reseed(Round& r, const Request* request) {
  const std::vector<std::string> names = unused_member_names(r, 1);
  if (names.empty()) return;
  Journal next = r.journal;
  JournalMember first;
  first.name = names[0];
  begin_new_cluster(next, first, r.cluster.name + "-" + r.cluster.uid + "-" + std::to_string(next.operations + 1));
  // Any other data may have writes that the source lacks, so its volumes are retained.
  for (FormerMember& f : next.former) {
    if (!r.o.replication.is_test_data() || find_journal_member(r.journal, f.name) == nullptr) continue;
    f.keep_volume = false;
    f.scratch = true;
  }
  next.operation = Operation{OperationKind::kReseed, first.name, "Reseeded", 0, ""};
  begin_following(next);
  next.reseeded_by = request != nullptr ? request->uid : "";
  next.ancestry.clear();
  next.lost_timeline = 0;
  // The user gives up what the members have, but not the writes that only the store has.
  for (Snapshot* backup : {&next.candidates[Candidate::kEarlier], &next.candidates[Candidate::kLost]})
    if (!all_data_lost(r.o) && !(r.journal.seeded && lacks_writes_of(r.o.replication, *backup))) *backup = {};
  if (!next.credential.empty()) next.credential = kNoCredentialYet;
  r.write(std::move(next), "Reseeding",
          request != nullptr ? "FairleadOperation " + request->name + " replaces the data with the source's"
                             : "all members have lost their data; the cluster becomes a standby of its source",
          {rule::kReseedOnRequest, rule::kNamesNeverReused, rule::kIntentBeforeEffect});
}

void reseed(Round& r) {
  for (const Request& q : r.o.requests) {
    if (q.kind != RequestKind::kReseed || q.finished_ms != 0 || q.terminating) continue;
    if (reseed_state(r.o, q).reason == kReadyToReseed) return begin_reseed(r, &q);
  }
}

void end_reseed(Round& r) {
  Journal next = r.journal;
  next.operation.reset();
  r.write(std::move(next), "Reseeded", "the first new member has started; adding the remaining members",
          {rule::kOneChangeAtATime});
}

}  // namespace fairlead::plan
