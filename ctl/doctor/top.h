// Computes the figures of `fairleadctl top`. All of them cover the same time window, the last --interval.
#pragma once

#include <map>
#include <string>
#include <utility>
#include <vector>

#include "ctl/doctor/take_survey.h"
#include "proto/fairlead.pb.h"

namespace fairlead::ctl {

constexpr int kTopPrefixesMax = 200;  // the most key prefixes that a member reports

struct KeyRate {
  double reads = 0, writes = 0;  // per second
};
// The map key is a key or prefix, and a flag that is true for a complete key.
using KeyRates = std::map<std::pair<std::string, bool>, KeyRate>;

// Adds one member's request rates to `rates`, by summing how much its counters grew from each report to the next. When
// the counters cover 20 seconds, the member discards the older 10 seconds. Two reports cannot be compared across such a
// discard, so the interval between them is skipped.
void add_key_rates(const std::vector<fairleadpb::TopResponse>& reports, KeyRates& rates);

// Returns the member's row in the table of members. `before` is its state `seconds` earlier, or null.
std::vector<std::string> top_member_row(const MemberView& member, const MemberView* before, double seconds);

}  // namespace fairlead::ctl
