// Single faults in a cluster that is well again, with limits that would be wrong in the middle of everything else.
//
// A pause of one, two or all members, with a lease in play that nobody renews:
//   - it never ends before its time, and late by no more than the limit below;
//   - the leader stays, in its term, unless enough others ran on to elect another or to miss it.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "server/sim/cluster.h"

namespace fairlead::sim {

class Trials {
 public:
  struct World {
    std::function<bool(io::Nanos limit, std::function<bool()> condition)> wait;  // false: not within the limit
    std::function<void(std::string)> wrong;
  };
  Trials(Cluster* cluster, Counters* counters, World world);

  void standstill();
  void move_leader();  // is answered, and with success only when the other member leads
  void replies_out_of_order();  // each call to the leader gets its own
  bool trace = false;

 private:
  struct Standstill {
    std::vector<size_t> who;
    io::Nanos length = 0;
  };

  bool settled();  // one leader that all know, and the founders alone are the members
  Standstill choose();
  void begin(const Standstill& s);
  bool may_elect(const Standstill& s) const;
  std::string describe(const Standstill& s) const;
  bool lease_is_gone(int64_t id) const;
  std::vector<uint64_t> starts() const;

  Cluster* cluster_;
  Counters* counters_;
  World world_;
  io::sim::Prng prng_;
  std::vector<size_t> members_;  // that run
  size_t leader_ = 0;
};

}  // namespace fairlead::sim
