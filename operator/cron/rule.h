// Parses a cron expression. The syntax is described in cron.h.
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
  int64_t every_ms = 0;                     // the interval of "@every"; if it is set, the five Fields below are empty
  Field minute, hour, day, month, weekday;  // Sunday is 0
};

Result<Rule> parse_rule(const std::string& text);

}  // namespace fairlead::cron
