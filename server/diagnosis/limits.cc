#include "server/diagnosis/limits.h"

#include <algorithm>
#include <map>
#include <span>

#include "base/join.h"
#include "base/quota.h"
#include "base/text.h"
#include "base/time.h"
#include "base/units.h"

namespace fairlead::diagnosis {
namespace {

constexpr double kPrefixWarnShare = 0.8;

// Returns the names of the members for each value that `describe` returns.
template <typename Describe>
auto group_members(const Survey& survey, Describe describe) {
  std::map<decltype(describe(Metrics())), std::vector<std::string>> groups;
  for (const MemberView& member : survey.members)
    if (member.metrics) groups[describe(*member.metrics)].push_back(member.name());
  return groups;
}

void check_files(const Survey& survey, Findings& out) {
  const size_t findings = out.size();
  for (const MemberView& member : survey.members)
    if (member.metrics && member.metrics->has("fairlead_limits_file_valid") &&
        member.metrics->value("fairlead_limits_file_valid") == 0)
      out.push_back({"limits", Level::kWarn, member.name(), "the limits file cannot be used, so earlier limits apply",
                     "correct the file before the member restarts; its log names the error"});

  const auto by_hash = group_members(survey, [](const Metrics& m) { return m.value("fairlead_limits_hash"); });
  if (by_hash.size() > 1) {
    std::vector<std::string> groups;
    groups.reserve(by_hash.size());
    for (const auto& [hash, names] : by_hash) groups.push_back(join(names, ", ") + (hash == 0 ? " (no limits)" : ""));
    out.push_back({"limits", Level::kWarn, "", "the members have different limits: " + join(groups, " versus "),
                   "give all members the same --fairlead-limits-file, because each checks only its own clients"});
  }
  if (group_members(survey, [](const Metrics& m) { return m.value("fairlead_limits_compaction_missing"); }).contains(1))
    out.push_back({"limits", Level::kWarn, "", "quotas count the history, but nothing has compacted it recently",
                   "set --auto-compaction-retention (for example 1h); otherwise deleting keys frees no bytes"});
  if (out.size() == findings && !by_hash.empty() && !by_hash.contains(0))
    out.push_back({"limits", Level::kOk, "", "all members have the same limits", ""});
}

void check_quotas(const Metrics& metrics, const std::string& unit, Findings& out) {
  const auto text = [&](double amount) {
    return unit == "bytes" ? format_bytes(static_cast<uint64_t>(amount))
                           : format_count(static_cast<int64_t>(amount), "key");
  };
  for (const Metrics::Sample& limit : metrics.all("fairlead_quota_limit_" + unit)) {
    const double used = metrics.value("fairlead_quota_used_" + unit, limit.labels);
    if (used < kPrefixWarnShare * limit.value || !limit.labels.contains("quota")) continue;
    out.push_back({"prefix-quota", Level::kWarn, "",
                   "a prefix under the quota " + go_quote(limit.labels.at("quota")) + " uses " + text(used) + " of " +
                       text(limit.value),
                   "run fairleadctl usage to see which; then delete keys and compact, or raise the quota"});
  }
}

void check_sum_of_quotas(const Survey& survey, Findings& out) {
  for (const MemberView& member : survey.members) {
    const double total =
        member.metrics ? member.metrics->value("fairlead_quota_total_limit_bytes") * kQuotaOvershoot : 0;
    const int64_t store = member.status.dbsizequota();
    if (store <= 0 || total <= static_cast<double>(store)) continue;
    out.push_back({"prefix-quota", Level::kWarn, "",
                   "the quotas let the prefixes grow to " + format_bytes(static_cast<uint64_t>(std::min(total, 1e19))) +
                       " together, but the storage quota stops all writes at " +
                       format_bytes(static_cast<uint64_t>(store)),
                   "lower the quotas, or raise --quota-backend-bytes above 1.25 times their sum"});
    return;
  }
}

void check_rate_limits(const Survey& survey, Findings& out) {
  constexpr size_t kNamesMax = 10;
  std::map<std::string, ThrottledUser> by_name;
  double unnamed = 0;
  for (const MemberView& member : survey.members) {
    if (member.metrics && member.throttled_users.empty())
      unnamed = std::max(unnamed, member.metrics->value("fairlead_limits_throttled_users"));
    for (const ThrottledUser& user : member.throttled_users)
      by_name[user.name] = {user.name, by_name[user.name].requests + user.requests, user.enforced};
  }
  std::vector<ThrottledUser> users;
  users.reserve(by_name.size());
  for (const auto& [name, user] : by_name) users.push_back(user);
  std::ranges::stable_sort(users, std::greater(), &ThrottledUser::requests);
  std::vector<std::string> names;
  for (const ThrottledUser& user : std::span(users).first(std::min(users.size(), kNamesMax)))
    names.push_back(go_quote(user.name) + " (" + format_count(static_cast<int64_t>(user.requests), "request") +
                    (user.enforced ? " rejected)" : ", only reported)"));
  if (users.size() > kNamesMax) names.push_back("and " + std::to_string(users.size() - kNamesMax) + " more");
  if (names.empty() && unnamed == 0) return;
  out.push_back(
      {"rate-limit", Level::kWarn, "",
       "above their rate limit in the last ten minutes: " +
           (names.empty() ? format_count(static_cast<int64_t>(unnamed), "user") + ", whose names need the root role"
                          : join(names, ", ")),
       "slow these clients down, or raise their requestsPerSecond in the limits file"});
}

// The merged logs are complete only from the latest of their starts.
void add_audit_reach(const Survey& survey, Findings& out) {
  const auto by_start =
      group_members(survey, [](const Metrics& m) { return m.value("fairlead_audit_oldest_line_timestamp_seconds"); });
  if (by_start.empty() || by_start.rbegin()->first == 0) return;
  out.push_back(
      {"audit", Level::kOk, "",
       "the shortest audit log reaches back to " + format_rfc3339({static_cast<int64_t>(by_start.rbegin()->first)}),
       ""});
}

void check_audit(const Survey& survey, Findings& out) {
  for (const MemberView& member : survey.members) {
    if (!member.metrics) continue;
    const auto dropped = static_cast<int64_t>(member.metrics->value("fairlead_audit_dropped_lines_total"));
    if (dropped > 0)
      out.push_back({"audit", Level::kWarn, member.name(),
                     "the audit log has dropped " + format_count(dropped, "line") + " since the member started",
                     "use a faster disk for --fairlead-audit-log, or log fewer kinds of event"});
  }
  const auto by_log = group_members(survey, [](const Metrics& m) { return m.has("fairlead_audit_lines_total"); });
  if (by_log.size() > 1)
    out.push_back({"audit", Level::kWarn, "", "there is no audit log on " + join(by_log.at(false), ", "),
                   "set --fairlead-audit-log on all members, because each logs only its own clients"});
}

}  // namespace

void check_failing_audit_logs(const Survey& survey, Findings& out) {
  for (const MemberView& member : survey.members) {
    if (!member.metrics || member.metrics->value("fairlead_audit_failing") == 0) continue;
    const bool rejects = member.metrics->value("fairlead_audit_failing", {{"strict", "true"}}) > 0;
    out.push_back({"audit", Level::kFail, member.name(),
                   std::string("the audit log cannot be written") + (rejects ? ", so requests are rejected" : ""),
                   "check the disk of --fairlead-audit-log; the member's log names the error"});
  }
}

void check_limits_and_audit(const Survey& survey, Findings& out) {
  check_files(survey, out);
  const auto has_quotas = [](const MemberView& m) { return m.metrics && m.metrics->has("fairlead_quota_used_bytes"); };
  if (const auto member = std::ranges::find_if(survey.members, has_quotas); member != survey.members.end())
    for (const char* unit : {"bytes", "keys"}) check_quotas(*member->metrics, unit, out);
  check_sum_of_quotas(survey, out);
  check_rate_limits(survey, out);
  check_audit(survey, out);
  add_audit_reach(survey, out);
}

}  // namespace fairlead::diagnosis
