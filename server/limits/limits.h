// The contents of the file that --fairlead-limits-file names. docs/sharing.md describes its format.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "base/status.h"
#include "server/node/quotas.h"

namespace fairlead::limits {

constexpr size_t kFileBytesMax = 1 << 20;
constexpr size_t kEntriesMax = 1000;  // of each list
constexpr size_t kPrefixBytesMax = 256;

struct Rate {
  uint32_t per_second = 0;
  uint32_t burst = 0;
  bool enforced = true;
};
using Rates = std::map<std::string, Rate, std::less<>>;  // by user; "*" applies to each of the other users

struct Limits {
  std::vector<node::QuotaRule> quotas;  // sorted by pattern
  Rates rates;

  // Equal limits have equal hashes, however their files are written. It is 0 without any limit.
  uint32_t hash() const;
};

// An error names the line and says how to correct it.
Result<Limits> parse_limits(std::string_view text);

}  // namespace fairlead::limits
