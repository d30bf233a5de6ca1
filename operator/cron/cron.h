// Computes the run times of a schedule that has the syntax of a Kubernetes CronJob.
//
// A rule is "MINUTE HOUR DAY-OF-MONTH MONTH DAY-OF-WEEK". A field is a list of values, ranges and wildcards (* or ?),
// each with an optional step. Months and days of the week also have names (JAN, SUN); Sunday is 0 or 7. If both day
// fields are restricted, a day must match one of them. Other rules: @yearly, @annually, @monthly, @weekly, @daily,
// @midnight, @hourly, and "@every 1h30m", whose intervals are counted from the Unix epoch.
//
// Daylight saving time is as in Vixie cron. If the clock skips a rule's fixed time, the rule runs right after the jump.
// If the clock repeats that time, the rule runs only the first time. A rule whose minute or hour begins with a wildcard
// runs whenever the clock shows a matching time.
//
// Times are Unix milliseconds. No clock is read, and a time zone file is read once per process. Thread-safe.
#pragma once

#include <cstdint>
#include <string>

#include "base/status.h"

namespace fairlead::cron {

struct Runs {
  int64_t due_ms = 0;   // the latest run in (after_ms, now_ms], or 0 if there is none
  int64_t next_ms = 0;  // the first run after both after_ms and now_ms
};

// `time_zone` is an IANA name, or empty for UTC. The cost does not depend on the number of missed runs. Returns
// kInvalidArgument for an invalid rule or zone, and for a rule that never matches.
Result<Runs> runs(const std::string& rule, const std::string& time_zone, int64_t after_ms, int64_t now_ms);

}  // namespace fairlead::cron
