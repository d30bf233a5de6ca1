// Each trial injects one fault into a healthy simulated cluster. With no other faults, it can check strict time limits.
//
// One trial pauses one, two or all members while a lease is not being renewed. It checks that:
//   - the lease never expires early, and expires with a bounded delay;
//   - the leader and term change only if the leader pauses while a quorum runs, or keeps running without a quorum.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "server/sim/cluster.h"

namespace fairlead::sim {

class Trials {
 public:
  struct World {  // callbacks into the running simulation
    std::function<bool(io::Nanos limit, std::function<bool()> condition)> wait;  // returns false on timeout
    std::function<void(std::string)> fail;  // fails the simulation with this message
  };
  Trials(Cluster* cluster, Counters* counters, World world);

  void standstill();            // runs the pause trial described above
  void move_leader();           // checks that MoveLeader ends, and succeeds only if the target became leader
  void replies_out_of_order();  // checks that replies to calls forwarded to the leader are not mixed up
  bool trace = false;

 private:
  struct Pause {
    std::vector<size_t> members;
    io::Nanos length = 0;
  };

  bool settled();  // all members agree on a leader, and only the initial members exist
  Pause choose();
  void begin(const Pause& s);
  bool may_elect(const Pause& s) const;  // whether the pause allows an election or costs the leader its quorum
  std::string describe(const Pause& s) const;
  bool lease_is_gone(int64_t id) const;
  std::vector<uint64_t> starts() const;  // how often each member has been started

  Cluster* cluster_;
  Counters* counters_;
  World world_;
  io::sim::Prng prng_;
  std::vector<size_t> members_;  // the running members
  size_t leader_ = 0;
};

}  // namespace fairlead::sim
