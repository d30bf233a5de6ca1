// Records the leader and first index of each term, to detect diverged members. Raft assumes that committed entries are
// equal on all members, which may be false after a majority has lost data. Two members have diverged if their histories
// differ at an index that both have applied, or name different leaders for a term. One of them must then exit. A term
// can have two leaders if a member loses its vote from disk and votes again.
//
// Once all members support this feature, a new leader first proposes an entry that identifies it. The history is stored
// with the replicated state under kTermsRecordId, and members exchange it when they connect. No I/O.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/ids.h"
#include "base/status.h"

namespace fairlead::state {

constexpr std::string_view kTermsRecordId = "terms";
constexpr size_t kTermsMax = 256;  // number of recent terms that are kept and sent

// The leader of a term, and the index at which it was recorded.
struct TermLeader {
  Term term;
  Index index;
  MemberId leader;
  uint64_t start = 0;  // a random number that changes each time the leader's process starts
  bool operator==(const TermLeader&) const = default;
};
struct History {
  Index applied;  // the list of terms is complete up to this index
  std::vector<TermLeader> terms;
};
std::string encode_history(const History& history);
Result<History> decode_history(std::string_view bytes);

class TermHistory {
 public:
  // Called during apply. Returns false if the term is already recorded.
  bool add(const TermLeader& term);
  const std::vector<TermLeader>& terms() const { return terms_; }

  std::string encode() const { return encode_history(History{Index(), terms_}); }
  Status load(std::string_view record);  // an empty record means no history

  // Describes the first term in which the histories differ, or returns nullopt if their common part agrees. Terms after
  // `applied` come from unapplied log entries.
  static std::optional<std::string> contradiction(const History& local, const History& remote);
  // Describes a term that only `remote` has and has not yet applied, if `local` has applied other entries in its place.
  // Raft would discard that term's entries as uncommitted, which is wrong if a majority acknowledged and then lost
  // them.
  static std::optional<std::string> overruled(const History& local, const History& remote);

 private:
  std::vector<TermLeader> terms_;  // by index, the newest last
};

}  // namespace fairlead::state
