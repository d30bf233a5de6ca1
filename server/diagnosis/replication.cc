#include "server/diagnosis/replication.h"

#include <algorithm>

#include "base/text.h"
#include "base/time.h"
#include "base/units.h"

namespace fairlead::diagnosis {

std::string ReplicationView::text() const {
  std::string out = role + (seeding ? " (seeding)" : test_data ? " (test data)" : "") + ", timeline " + timeline;
  if (role == "standby")
    out += ", lag " + format_count(lag_revisions, "revision") + " and " + milliseconds(lag_seconds);
  return out;
}

namespace {

const MemberView* most_current_member(const Survey& survey) {
  const MemberView* newest = nullptr;
  for (const MemberView& member : survey.members) {
    if (!member.metrics || !member.metrics->has("fairlead_replication_info")) continue;
    if (newest == nullptr || member.status.raftappliedindex() > newest->status.raftappliedindex()) newest = &member;
  }
  return newest;
}

// The primary remembers its standbys and archivers for a week.
void check_readers(const Metrics& metrics, Findings& out) {
  constexpr double kSilenceWarnSeconds = 60, kRetentionSeconds = 7 * 24 * 3600;
  for (auto sample : metrics.all("fairlead_replication_reader_last_seen_timestamp_seconds")) {
    const double silence = metrics.value("fairlead_unix_time_seconds") - sample.value;
    if (silence < kSilenceWarnSeconds || silence > kRetentionSeconds) continue;
    out.push_back({"replication", Level::kWarn, "",
                   "the reader " + go_quote(sample.labels["reader"]) + " has not read any changes for " +
                       format_duration(static_cast<int64_t>(silence) * 1'000'000'000),
                   "check that its 'replicate' or 'snapshot archive' is running; if you have retired it, this warning "
                   "ends after 7 days"});
  }
}

}  // namespace

std::optional<ReplicationView> replication_of(const Survey& survey) {
  const MemberView* newest = most_current_member(survey);
  if (newest == nullptr) return std::nullopt;
  const Metrics& metrics = *newest->metrics;
  Metrics::Labels labels = metrics.all("fairlead_replication_info").front().labels;
  if (labels["timeline"] == "0") return std::nullopt;
  auto origins = metrics.all("fairlead_timeline_info");  // 0.3.0 reports only the origin.
  return ReplicationView{labels["role"],
                         labels["timeline"],
                         metrics.value("fairlead_replication_seeding") > 0,
                         static_cast<int64_t>(metrics.value("fairlead_replication_lag_revisions")),
                         metrics.value("fairlead_replication_lag_seconds"),
                         metrics.value("fairlead_timeline_test_data") > 0 ||
                             (!origins.empty() && origins.front().labels["origin"] == "drill")};
}

void check_replication(const Survey& survey, Findings& out) {
  constexpr double kLagWarnSeconds = 90;  // An idle archive advances once a minute.
  const auto is_gated = [](const MemberView& v) {
    return v.metrics && v.metrics->value("fairlead_replication_gated") > 0;
  };
  if (std::ranges::any_of(survey.members, is_gated))
    out.push_back({"replication", Level::kWarn, "", "the cluster rejects clients, because it waits for its role",
                   "run 'replicate' to make it a standby. If it is to be the primary, restore its data, remove "
                   "--fairlead-start-as-standby, or open its gate file"});
  const std::optional<ReplicationView> view = replication_of(survey);
  if (!view) return;
  std::string advice;
  if (view->role == "demoted")
    advice =
        "it serves no clients: finish or abort the switchover, or make it a standby of the new primary, which after a "
        "forced promotion needs empty data directories";
  else if (view->seeding)
    advice = "it serves no reads until 'replicate' has finished the copy";
  else if (view->test_data && view->role == "primary")
    advice =
        "it is a copy for a test. After a drill its source has no standby: start this cluster with empty data "
        "directories and --fairlead-start-as-standby, and run 'replicate'";
  else if (view->lag_seconds > kLagWarnSeconds)
    advice = "check that 'replicate' is running and can reach both clusters";
  out.push_back({"replication", advice.empty() ? Level::kOk : Level::kWarn, "", view->text(), advice});
  if (view->role == "primary") check_readers(*most_current_member(survey)->metrics, out);
}

}  // namespace fairlead::diagnosis
