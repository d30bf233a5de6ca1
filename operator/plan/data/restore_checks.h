// The reasons for which a FairleadRestore is refused, skipped or delayed before it changes the cluster.
#pragma once

#include <optional>

#include "operator/plan/round.h"

namespace fairlead::plan {

inline TaskState restore_waits(std::string reason, std::string text) {
  return {Progress::kWaiting, std::move(reason), std::move(text)};
}
inline TaskState restore_refused(std::string reason, const std::string& text) {
  return {Progress::kFailed, std::move(reason), text + ". The cluster was not changed"};
}

bool needs_safety_backup(const Observed& o, const RestoreRequest& q);
// This runs in every round until the members are replaced, because the cluster may change meanwhile.
std::optional<TaskState> check_restore_request(Round& r, const RestoreRequest& q);
// This runs once the Job has restored `snapshot` to the new volume.
std::optional<TaskState> check_restored_data(const Round& r, const RestoreRequest& q, const Job& job,
                                             const Snapshot& snapshot);

}  // namespace fairlead::plan
