// The bootstrap of a new cluster, from one seed: one, three or five servers and a surplus one find each other with the
// code of server/discovery, and start real members. A token is kept by three other real members.
//
// Faults: kills, power cuts, crashes inside disk calls, pauses, partitions, lost answers; in some seeds also lost data
// directories and a token that vanishes.
// Checks: all who start, and all proxies, agree on one cluster. No member starts a second time with other data. No
// process is silent while it does not serve. When the faults are over, each server serves, is a proxy, or has ended for
// a reason that it was given.
#pragma once

#include <cstdint>
#include <map>
#include <string>

namespace fairlead::sim {

// For showing that the checks find it.
enum class DiscoveryBug : uint8_t {
  kNone,
  kOwnEntryFirst,   // a server takes its own entry for the oldest
  kClaimNotNeeded,  // a server takes any entry with its ID for its own
  kNoTimeout,       // a request that fails is never heard of again
};

struct DiscoveryOutcome {
  std::string wrong;                       // empty: all checks hold
  std::map<std::string, uint64_t> counts;  // what has happened
  uint64_t trace_hash = 0;
};

// `trace` prints faults and log lines.
DiscoveryOutcome run_discovery_seed(uint64_t seed, DiscoveryBug bug = DiscoveryBug::kNone, bool trace = false);

}  // namespace fairlead::sim
