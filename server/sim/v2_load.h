// The v2 API's part in a seed: clients and watchers on a machine of their own, the witness, the last phase, the judge.
#pragma once

#include <functional>
#include <string>

#include "server/sim/v2_clients.h"
#include "server/sim/v2_watchers.h"
#include "server/sim/v2_witness.h"

namespace fairlead::sim::v2 {

// By the seed's number and not by chance: any 15 seeds in a row have one of each kind with v2.
enum class Kind {
  kNone,
  kPlain,
  kUpgrade,  // the founders begin with a program that has no v2 API
  kBurst,    // once, more changes than the history keeps: while a member is cut off, or else when faults stop
};
Kind kind_of(uint64_t seed);
void configure(uint64_t seed, ClusterConfig& config);
io::Net* add_client_machine(Cluster& cluster);

class Load {
 public:
  struct World {
    std::function<bool(Nanos limit, std::function<bool()> condition)> wait;  // false: not within the limit
    std::function<bool(size_t member)> in_service;
    Wrong wrong;
  };
  Load(uint64_t seed, Cluster* cluster, Counters* counters, World world, bool trace);

  void start();
  void look();  // every few milliseconds
  void calm();
  void stop() { clients_.stop(); }
  // In a cluster that is well: every member takes a write, all TTLs end, and readers and watchers see the end.
  void settle();
  std::string judge();

 private:
  void burst_once();
  Op* insist(size_t member, const Request& request);
  bool all_expired() const;

  World world_;
  Evidence evidence_;
  Scene scene_;
  Witness witness_;
  Clients clients_;
  Watchers watchers_;
  bool burst_due_;
};

}  // namespace fairlead::sim::v2
