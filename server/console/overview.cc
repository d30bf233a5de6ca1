#include "server/console/overview.h"

#include <algorithm>

#include "base/text.h"
#include "server/diagnosis/findings.h"
#include "server/diagnosis/manual.h"
#include "server/diagnosis/replication.h"

namespace fairlead::console {
namespace {

std::vector<diagnosis::SeenCertificate> certificates_of(const diagnosis::Survey& survey) {
  std::vector<diagnosis::SeenCertificate> seen;
  for (const diagnosis::MemberView& member : survey.members) {
    if (!member.metrics) continue;
    for (auto sample : member.metrics->all("fairlead_tls_certificate_not_after_seconds")) {
      const diagnosis::Certificate leaf{"", 0, static_cast<int64_t>(sample.value)};
      if (leaf.not_after > 0) seen.push_back({member.name() + ", " + sample.labels["side"], "", {leaf}, "", ""});
    }
  }
  return seen;
}

void describe_member(const diagnosis::MemberView& view, const diagnosis::MemberView* leader,
                     fairleadpb::OverviewResponse::Member& out) {
  out.set_name(view.name());
  out.set_id(hex(view.member.id()));
  *out.mutable_client_urls() = view.member.clienturls();
  if (!view.metrics) return out.set_role("unreachable");
  out.set_role(&view == leader ? "leader" : view.member.islearner() ? "learner" : "follower");
  for (auto sample : view.metrics->all("fairlead_build_info")) out.set_version(sample.labels["version"]);
  if (leader != nullptr && leader->status.raftappliedindex() > view.status.raftappliedindex())
    out.set_entries_behind(leader->status.raftappliedindex() - view.status.raftappliedindex());
  out.set_data_bytes(view.quota_bytes_used());
  out.set_quota_bytes(view.status.dbsizequota());
  out.set_memory_bytes(static_cast<uint64_t>(view.metrics->value("process_resident_memory_bytes")));
  out.set_memory_limit_bytes(static_cast<uint64_t>(view.metrics->value("fairlead_memory_limit_bytes")));
}

}  // namespace

fairleadpb::OverviewResponse make_overview(const diagnosis::Survey& survey, const diagnosis::Survey& earlier,
                                           int64_t unix_seconds) {
  fairleadpb::OverviewResponse overview;
  const diagnosis::Limits limits;
  for (const diagnosis::Findings& findings : {judge_service(survey, limits), judge_health(survey, &earlier, limits),
                                              judge_certificates(certificates_of(survey), limits, unix_seconds)}) {
    for (const diagnosis::Finding& finding : findings) {
      auto* out = overview.add_findings();
      out->set_check(finding.check);
      out->set_level(level_name(finding.level));
      out->set_member(finding.member);
      out->set_text(finding.text);
      out->set_advice(finding.advice);
      out->set_page(page_of(finding));
    }
  }
  for (const diagnosis::MemberView& member : survey.members) {
    describe_member(member, survey.leader(), *overview.add_members());
    overview.set_revision(std::max(overview.revision(), member.status.header().revision()));
  }
  if (const auto replication = replication_of(survey)) {
    overview.set_replication_role(replication->role);
    overview.set_lag_revisions(replication->lag_revisions);
    overview.set_lag_seconds(replication->lag_seconds);
  }
  return overview;
}

void remove_details(fairleadpb::OverviewResponse& overview) {
  for (auto& member : *overview.mutable_members()) {
    member.clear_data_bytes();
    member.clear_memory_bytes();
  }
  for (auto& finding : *overview.mutable_findings()) {
    const std::string& check = finding.check();
    if (!check.ends_with("quota") && check != "memory" && check != "compaction" && check != "rate-limit") continue;
    finding.set_text("the details need the root role");
    finding.clear_advice();
  }
}

}  // namespace fairlead::console
