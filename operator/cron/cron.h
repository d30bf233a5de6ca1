// The times of a schedule in the syntax of a Kubernetes CronJob.
//
// A rule is "MINUTE HOUR DAY-OF-MONTH MONTH DAY-OF-WEEK". A field is a list of values, ranges and wildcards (* or ?),
// each with an optional step. Months and days of the week also have names (JAN, SUN); Sunday is 0 or 7. If both day
// fields are restricted, a day must match one of them. Other rules: @yearly, @annually, @monthly, @weekly, @daily,
// @midnight, @hourly, and "@every 1h30m", whose intervals are counted from the Unix epoch.
//
// Daylight saving time is as in Vixie cron. A fixed time that is skipped runs right after the jump, and a repeated one
// runs the first time only. A rule whose minute or hour begins with a wildcard runs whenever the clock shows its time.
//
// Times are milliseconds since 1970. No clock is read; a zone's file is read once per process. Threads: any.
#pragma once

#include <cstdint>
#include <string>

#include "base/status.h"

namespace fairlead::cron {

struct Runs {
  int64_t due_ms = 0;   // the latest time of the rule in (after_ms, now_ms]; 0: none
  int64_t next_ms = 0;  // the first one after both
};

// `time_zone` is an IANA name; empty: UTC. The cost does not depend on the number of missed runs.
// kInvalidArgument: a bad rule or zone, or a rule whose time never comes.
Result<Runs> runs(const std::string& rule, const std::string& time_zone, int64_t after_ms, int64_t now_ms);

}  // namespace fairlead::cron
