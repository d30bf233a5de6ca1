// Who led which term, from which entry on. Raft skips the comparison of entries that both sides know to be committed,
// which is sound only as long as no majority has forgotten any. Two members whose histories differ at or below what both
// have applied are of two clusters that were one: one of them must not go on. Terms alone do not show it, as after the
// loss of a vote one term can have had two leaders: that alone is a contradiction, whether its entries were applied or not.
//
// Replicated: from feature level 1 on a new leader's first proposal names it (kEntryTerm). One metadata record (kNode,
// "terms") with the last kTermsMax terms; members send it when they connect. Pure.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/ids.h"
#include "base/status.h"

namespace fairlead::state {

constexpr std::string_view kTermsRecordId = "terms";
constexpr size_t kTermsMax = 256;  // newest terms of a history that are kept and sent

// Who led a term, from which entry on.
struct TermLeader {
  Term term;
  Index index;
  MemberId leader;
  uint64_t start = 0;  // peer::Start::random of the process that led
  bool operator==(const TermLeader&) const = default;
};
struct History {
  Index applied;  // up to here the terms are complete
  std::vector<TermLeader> terms;
};
std::string encode_history(const History& history);
Result<History> decode_history(std::string_view bytes);

class TermHistory {
 public:
  // Apply. False: the term is known already.
  bool add(const TermLeader& term);
  const std::vector<TermLeader>& terms() const { return terms_; }

  std::string encode() const { return encode_history(History{Index(), terms_}); }
  Status load(std::string_view record);  // empty: none yet

  // The first term in which two members that have applied so much differ; nothing if they agree as far as both know.
  // What stands behind `applied` is what the log names besides.
  static std::optional<std::string> contradiction(const History& ours, const History& theirs);
  // A term of their log that is none here, where other entries were committed in its place. Raft drops such entries, as
  // they were never committed: which holds unless a majority has forgotten what it acknowledged.
  static std::optional<std::string> overruled(const History& ours, const History& theirs);

 private:
  std::vector<TermLeader> terms_;  // by index, the newest last
};

}  // namespace fairlead::state
