// Which backups to keep: the rules of restic's `forget`, and one of ours: the newest always stays. A pure function.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

namespace fairlead::backup {

struct Retention {
  int64_t last = 0;            // so many of the newest
  int64_t within_seconds = 0;  // before the newest
  // For so many of the days, weeks (from Monday) and months in UTC that have a backup: the newest of each. Where there
  // are fewer, the oldest backup stays as well, so that the history becomes as long as was asked for.
  int64_t daily = 0;
  int64_t weekly = 0;
  int64_t monthly = 0;
};

// For each time (Unix seconds, in any order) the rules that keep it: "last", "within", "daily", "weekly", "monthly",
// "newest". None: it goes.
std::vector<std::vector<std::string>> kept_by(const std::vector<int64_t>& times, const Retention& rules);

}  // namespace fairlead::backup
