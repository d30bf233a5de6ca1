#include "server/diagnosis/manual.h"

#include <map>
#include <string_view>

namespace fairlead::diagnosis {

std::string page_of(const Finding& finding) {
  static const std::map<std::string_view, std::string_view> pages = {
      {"alarms", "docs/fairleadctl.md#status"},
      {"audit", "docs/sharing.md#the-audit-log"},
      {"certificates", "docs/security.md#rotate-certificates"},
      {"clock", "docs/production.md#machines"},
      {"cluster-id", "docs/fairleadctl.md#status"},
      {"compaction", "docs/sizing.md#history"},
      {"damage", "docs/recovery.md#damaged-data"},
      {"disk", "docs/sizing.md#disk"},
      {"files", "docs/limits.md#connections"},
      {"free-disk", "docs/recovery.md#a-full-disk"},
      {"lag", "docs/limits.md#when-a-member-is-slow"},
      {"leader", "docs/troubleshooting.md#the-cluster-is-unavailable-or-overloaded"},
      {"learners", "docs/recovery.md#add-a-member"},
      {"limits", "docs/reference/sharing.md#the-limits-file"},
      {"local-disk", "docs/sizing.md#disk"},
      {"members", "docs/recovery.md#replace-a-member"},
      {"memory", "docs/sizing.md#memory"},
      {"metrics", "docs/monitoring.md#collect-metrics"},
      {"network", "docs/limits.md#network"},
      {"peers", "docs/limits.md#network"},
      {"prefix-quota", "docs/sharing.md#quotas-by-prefix"},
      {"quorum", "docs/recovery.md#recover-a-lost-majority"},
      {"quota", "docs/sizing.md#quota"},
      {"rate-limit", "docs/sharing.md#fair-service-and-rate-limits"},
      {"reads", "docs/troubleshooting.md#the-cluster-is-unavailable-or-overloaded"},
      {"replication", "docs/disaster-recovery.md"},
      {"revisions", "docs/fairleadctl.md#status"},
      {"size", "docs/production.md#machines"},
      {"version", "docs/upgrade.md#upgrade"},
      {"writes", "docs/troubleshooting.md#the-cluster-is-unavailable-or-overloaded"},
  };
  const auto page = pages.find(finding.check);
  return finding.level < Level::kWarn || page == pages.end() ? "" : std::string(page->second);
}

}  // namespace fairlead::diagnosis
