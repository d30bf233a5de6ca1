// Decides which timelines have ended. Another timeline ends one if there is a reason for that, and no veto.
//
// The reasons follow from ancestry and data alone. A clock can only veto, and of two siblings it vetoes the later one's
// ending. If the clocks disagree, both timelines stay current, and the user is asked.
// docs/decisions/0041-timelines.md has the case behind each of them.
#pragma once

#include <optional>
#include <string_view>
#include <vector>

#include "ctl/backup/history/inventory.h"

namespace fairlead::history {

enum class EndReason : uint8_t { kSwitchover, kFailoverWithoutLoss, kDataAfterEmpty, kRestoreOverEmpty, kSuccessor };
enum class Veto : uint8_t {
  kTestData,
  kNotConfirmedLater,
  kNotSilentLongEnough,
  kConfirmedSinceStart,
  kStartInFuture,
  kStoredSinceStart,
};

struct Ending {
  uint64_t by = 0;  // the other timeline
  EndReason reason = EndReason::kSwitchover;
  std::optional<Veto> veto = {};  // If there is one, the timeline has not ended for this reason.
};

// Returns every reason that another timeline gives, with its first veto. The other timelines are in the order of their start.
std::vector<Ending> possible_endings(const Inventory& inventory, uint64_t timeline);
// Returns the first ending without a veto. Only timelines that had begun by `by_ms` count.
std::optional<Ending> ending_of(const Inventory& inventory, uint64_t timeline, int64_t by_ms = INT64_MAX);
inline bool has_ended(const Inventory& inventory, uint64_t timeline, int64_t by_ms = INT64_MAX) {
  return ending_of(inventory, timeline, by_ms).has_value();
}

// Returns the recorded timelines that have not ended, are not test data, and have a backup in their line.
std::vector<uint64_t> current_timelines(const Inventory& inventory);

std::string_view reason_name(EndReason reason);  // "Switchover"
// These are clauses for messages, in which "it" is the timeline and "that one" is the other timeline.
std::string_view explain(EndReason reason);
std::string_view explain(Veto veto);

}  // namespace fairlead::history
