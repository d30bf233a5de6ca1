#include "server/diagnosis/limits.h"

#include <algorithm>
#include <map>

#include "base/join.h"
#include "base/text.h"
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
  check_audit(survey, out);
}

}  // namespace fairlead::diagnosis
