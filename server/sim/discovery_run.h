// Simulates the bootstrap of a new cluster for one seed. One, three or five servers, plus a surplus one, find each
// other using server/discovery and start real members. Three other members host the discovery token.
//
// Faults: kills, power failures, crashes during disk calls, pauses, partitions and lost responses. Some seeds also lose
// data directories or delete the token.
// Checks: all started members and proxies agree on one cluster. No member restarts with different data. A process that
// is not serving logs regularly. After the faults stop, each server is serving, is a proxy, or has exited because of an
// injected fault.
#pragma once

#include <cstdint>
#include <map>
#include <string>

namespace fairlead::sim {

// Deliberate bugs, used to verify that the checks detect them.
enum class DiscoveryBug : uint8_t {
  kNone,
  kOwnEntryFirst,   // a server treats its own discovery registration as the oldest
  kClaimNotNeeded,  // a server that has lost its data directory still reuses its earlier registration
  kNoTimeout,       // a failed request never completes
};

struct DiscoveryOutcome {
  std::string failure;                     // empty if all checks passed
  std::map<std::string, uint64_t> counts;  // occurrences of each kind of event
  uint64_t trace_hash = 0;                 // a hash of all events, to check determinism
};

// `trace` prints faults and log lines.
DiscoveryOutcome run_discovery_seed(uint64_t seed, DiscoveryBug bug = DiscoveryBug::kNone, bool trace = false);

}  // namespace fairlead::sim
