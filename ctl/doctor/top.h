// Computes the figures of `fairleadctl top`. All of them cover the same time window, the last --interval.
#pragma once

#include <map>
#include <string>
#include <utility>
#include <vector>

#include "ctl/doctor/survey.h"
#include "proto/fairlead.pb.h"

namespace fairlead::ctl {

constexpr int kTopPrefixesMax = 200;  // the most that a member returns

struct KeyRate {
  double reads = 0, writes = 0;  // per second
};
// The map key is a key or prefix, and a flag that is true for a complete key.
using KeyRates = std::map<std::pair<std::string, bool>, KeyRate>;

// Adds one member's request rates between the first and the last of its `reports`. A member counts over 10 to 20
// seconds and then drops the older half, so this sums the increases between consecutive reports, except across a drop.
void add_key_rates(const std::vector<fairleadpb::TopResponse>& reports, KeyRates& rates);

// Returns the member's row of the first table. `before` is its state `seconds` earlier, or null.
std::vector<std::string> top_member_row(const MemberView& member, const MemberView* before, double seconds);

}  // namespace fairlead::ctl
