#include "ctl/backup/archiver/session.h"

#include <algorithm>

#include "base/backup_reason.h"

namespace fairlead::archive {
namespace {

using backup::Reason;

constexpr int64_t kRepeatErrorMs = 60'000;
constexpr std::string_view kSourceDemoted = "SOURCE_DEMOTED";

}  // namespace

void Session::report(const Status& error) {
  constexpr size_t kPerMinuteMax = 5;
  ++errors;
  const std::lock_guard lock(mutex);
  std::erase_if(reported_at, [&](const auto& r) { return env.now_ms() - r.second > kRepeatErrorMs; });
  if (reported_at.size() < kPerMinuteMax && reported_at.emplace(error.message(), env.now_ms()).second)
    env.log(std::string(error.message()) + "; retrying");
}

std::string Session::recent_error() {
  const std::lock_guard lock(mutex);
  const auto newest = std::ranges::max_element(reported_at, {}, [](const auto& r) { return r.second; });
  return newest == reported_at.end() || env.now_ms() - newest->second > 2 * kRepeatErrorMs ? "" : newest->first;
}

Status source_error(const Status& status) {
  return failure(replicator::is_retryable(status) ? Reason::kClusterUnavailable : Reason::kInvalidArgument,
                 std::string(status.message()));
}

Status err_source_demoted() {
  return failure(Reason::kClusterUnavailable, "the source is demoted: archive the new primary instead")
      .with_reason(kSourceDemoted);
}

bool is_source_demoted(const Status& status) { return status.reason() == kSourceDemoted; }

bool is_transient(const Status& status) {
  const Reason reason = backup::reason_of(status);
  return reason == Reason::kUnreachable || reason == Reason::kClusterUnavailable || reason == Reason::kStoreFull ||
         reason == Reason::kDamaged;
}

}  // namespace fairlead::archive
