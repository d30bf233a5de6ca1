// A parsed rule; cron.h has the syntax. Pure.
#pragma once

#include <bitset>
#include <cstdint>
#include <string>

#include "base/status.h"

namespace fairlead::cron {

struct Field {
  std::bitset<60> values;
  bool unrestricted = false;  // has a wildcard without a step
  bool begins_with_wildcard = false;
};

struct Rule {
  int64_t every_ms = 0;                     // not 0: an interval, and the fields are empty
  Field minute, hour, day, month, weekday;  // Sunday is 0
};

Result<Rule> parse_rule(const std::string& text);

}  // namespace fairlead::cron
