// Runs the v2 workload of a simulation: clients and watchers on a separate host, and the final checks.
#pragma once

#include <functional>
#include <string>

#include "server/sim/v2_clients.h"
#include "server/sim/v2_watchers.h"
#include "server/sim/v2_witness.h"

namespace fairlead::sim::v2 {

// The variant of the v2 workload. It is derived from the seed, and any 15 consecutive seeds cover all variants.
enum class Kind {
  kNone,
  kPlain,
  kUpgrade,  // the initial members start on a release without the v2 API
  kBurst,    // rapid writes overflow the v2 event history, while a member is partitioned or after the faults stop
};
Kind kind_of(uint64_t seed);
void configure(uint64_t seed, ClusterConfig& config);
io::Net* add_client_machine(Cluster& cluster);

class Load {
 public:
  struct World {                                                             // callbacks into the running simulation
    std::function<bool(Nanos limit, std::function<bool()> condition)> wait;  // returns false on timeout
    std::function<bool(size_t member)> in_service;  // false for a member that will never restart
    ReportFailure fail;
  };
  Load(uint64_t seed, Cluster* cluster, Counters* counters, World world, bool trace);

  void start();
  void observe();            // called every few milliseconds
  void on_faults_stopped();  // called when fault injection ends
  void stop() { clients_.stop(); }
  // Checks in a healthy cluster that every member accepts a write, all TTLs expire, and clients see the final state.
  void settle();
  std::string check();  // returns the first violation, or ""

 private:
  void burst_once();
  Op* retry_request(size_t member, const Request& request);  // returns null if the request is never executed
  bool all_expired() const;

  World world_;
  Evidence evidence_;  // the recorded history that check() verifies
  Context context_;
  Witness witness_;  // records the changes that the members apply
  Clients clients_;
  Watchers watchers_;
  bool burst_due_;
};

}  // namespace fairlead::sim::v2
