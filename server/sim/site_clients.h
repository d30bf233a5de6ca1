// Clients that send requests to any site, whatever its role, and the checks of what the sites store and acknowledge.
//
// Until a promotion is forced, the sites must behave like one cluster: revisions never repeat or go back, and a lease
// lasts for its TTL after a keepalive. A standby always equals its source at a consistent point.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "server/sim/site.h"

namespace fairlead::sim {

class SiteClients {
 public:
  SiteClients(uint64_t seed, Counters* counters, std::function<void(const std::string&)> fail)
      : prng_(seed ^ 0xC11E), counters_(counters), fail_(std::move(fail)) {}

  void send_request(Site& site);
  void check_state(const node::Node& node, io::Nanos now);
  void check_no_write_lost(const node::Node& primary);
  void allow_two_primaries() { one_primary_ = false; }

 private:
  void request(node::Node& node, io::Nanos now);
  void put(node::Node& node, const std::string& key, int64_t lease, std::optional<uint16_t> keep_versions);
  void change_metadata(node::Node& node);
  void check_forced_promotion(const node::Node& node);

  io::sim::Prng prng_;
  Counters* counters_;
  const std::function<void(const std::string&)> fail_;
  bool one_primary_ = true;
  bool promotion_checked_ = false;
  uint64_t puts_ = 0;
  int64_t newest_ = 1;                        // the highest acknowledged revision
  std::map<std::string, int64_t> permanent_;  // keys that are written once, with their acknowledged revisions
  std::map<int64_t, io::Nanos> lease_holds_;  // until when each lease must exist
  std::map<std::pair<uint64_t, uint64_t>, uint64_t> source_states_;  // hashes by timeline and applied index
  std::map<int64_t, uint64_t> source_keys_;                          // hashes by revision
};

}  // namespace fairlead::sim
