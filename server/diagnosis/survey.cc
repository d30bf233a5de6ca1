#include "server/diagnosis/survey.h"

#include <algorithm>

#include "base/text.h"
#include "base/units.h"

namespace fairlead::diagnosis {

std::string MemberView::compaction_advice() const {
  constexpr int64_t kShareWorthCompacting = 20;
  const auto history = static_cast<int64_t>(metrics ? metrics->value("fairlead_history_bytes") : 0);
  if (history <= quota_bytes_used() / kShareWorthCompacting) return "";
  return "`fairleadctl compaction " + std::to_string(status.header().revision()) +
         "` drops the history and frees about " + format_bytes(static_cast<uint64_t>(history));
}

std::string MemberView::health() const {
  if (std::ranges::any_of(status.errors(), is_stall_error)) return "failing";
  if (is_rate_limited()) return "unknown";
  return read_error.empty() ? "ok" : "failing";
}

std::string MemberView::name() const {
  if (!member.name().empty()) return member.name();
  if (member.id() != 0) return hex(member.id());
  return endpoint;
}

size_t Survey::voters() const {
  return static_cast<size_t>(
      std::count_if(members.begin(), members.end(), [](const MemberView& v) { return !v.member.islearner(); }));
}
size_t Survey::voters_answering() const {
  return static_cast<size_t>(std::count_if(members.begin(), members.end(),
                                           [](const MemberView& v) { return v.answers && !v.member.islearner(); }));
}
const MemberView* Survey::leader() const {
  // After a change two may still think so: the newer term is right.
  const MemberView* found = nullptr;
  for (const MemberView& v : members)
    if (v.is_leader() && (!found || v.status.raftterm() > found->status.raftterm())) found = &v;
  return found;
}
const MemberView* Survey::by_id(uint64_t id) const {
  for (const MemberView& v : members)
    if (v.member.id() == id || (v.answers && v.status.header().member_id() == id)) return &v;
  return nullptr;
}
std::string Survey::name_of(uint64_t id) const {
  const MemberView* found = by_id(id);
  return found ? found->name() : hex(id);
}

}  // namespace fairlead::diagnosis
