// Records how far the cluster's data has come, for a restore after all members are lost.
#include <algorithm>

#include "operator/plan/round.h"

namespace fairlead::plan {

int64_t highest_revision(const Round& r) {
  int64_t revision = r.journal.revision;
  for (const Endpoint& e : r.o.endpoints) revision = std::max(revision, e.answered ? e.revision : 0);
  return revision;
}

void record_ancestry(Round& r) {
  constexpr size_t kBranchesMax = 16;
  const ReplicationState& state = r.o.replication;
  if (!r.cluster.has_store || !r.journal.cluster_id || !state.records_ancestry || state.is_test_data() ||
      r.journal.gate != Gate::kOpen)
    return;
  const std::span<const Branch> line = state.ancestry.branches();
  const auto up_to = [](const Branch& child) {
    return ":" + std::to_string(std::max<int64_t>(1, child.branch_revision)) + ",";
  };
  Journal next = r.journal;
  next.ancestry.clear();
  for (size_t i = line.size() - std::min(line.size(), kBranchesMax); i < line.size(); ++i) {
    if (i == 0 && line[i].origin == Origin::kRestore) next.ancestry = "0";  // The backup had no timeline.
    next.ancestry += (next.ancestry.empty() ? "" : up_to(line[i])) + hex(line[i].id);
  }
  if (next.ancestry != r.journal.ancestry)
    r.write(std::move(next), "TimelineRecorded", "recording the cluster's timeline, which an automatic restore follows",
            {rule::kRestoreOwnLine});
}

void record_revision(Round& r) {
  constexpr int64_t kRevisionStep = 100'000'000;  // a tenth of the usual bump
  // Either value proves that the CRD has the revision field. An older CRD would prune it after every write.
  if (!r.cluster.has_store && r.journal.revision == 0) return;
  const int64_t revision = highest_revision(r);
  if (revision - r.journal.revision < kRevisionStep || cluster_ids_differ(r.o)) return;
  Journal next = r.journal;
  next.revision = revision;
  r.write(std::move(next), "RevisionRecorded",
          "recording the current revision, so that a restore can start above it even if all members are lost",
          {rule::kRevisionsOnlyRise});
}

}  // namespace fairlead::plan
