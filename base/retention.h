// Selects the backups to keep, by the rules of `restic forget`. In addition, the newest backup is always kept.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

namespace fairlead::backup {

struct Retention {
  int64_t last = 0;            // Keeps this many of the newest backups.
  int64_t within_seconds = 0;  // Keeps the backups taken at most this long before the newest one.
  // daily = N takes the last N days that have a backup, and keeps the newest backup of each. If there are fewer than N
  // such days, the oldest backup is kept too, so that the history grows to the requested length. The same applies to
  // weeks, which start on Monday, and to months. All periods are in UTC.
  int64_t daily = 0;
  int64_t weekly = 0;
  int64_t monthly = 0;
};

// For each backup time (Unix seconds, in any order), returns the rules that keep it: "last", "within", "daily",
// "weekly", "monthly" or "newest". A backup without any rule can be deleted.
std::vector<std::vector<std::string>> kept_by(const std::vector<int64_t>& times, const Retention& rules);

}  // namespace fairlead::backup
