// The base of scenarios that inject one kind of fault into a small, healthy cluster of their own.
#pragma once

#include <cstdint>
#include <functional>
#include <string>

#include "server/sim/cluster.h"
#include "server/sim/simulation.h"

namespace fairlead::sim {

class SmallCluster {
 protected:
  // Failures go to `result`, with `name` in front.
  SmallCluster(const char* name, uint64_t seed, const ClusterConfig& config, bool trace, SeedResult& result);

  void start_members();
  void finish();  // adds the trace hash to the result
  void grant(int64_t id, int64_t ttl);
  node::Done track(const char* request);  // returns the callback of a request that must succeed
  void set_link(size_t a, size_t b, bool up);
  void isolate(size_t member);

  // Returns whether all members follow one leader and have applied its log. Updates leader_.
  bool settled();
  Term term();
  size_t follower(size_t i) const { return (leader_ + 1 + i) % kMembers; }

  bool wait(io::Nanos limit, const std::function<bool()>& condition);
  void expect(const char* otherwise, const std::function<bool()>& condition);
  void fail(const std::string& what);
  bool ok() const { return result_.wrong.empty(); }

  const char* const name_;
  SeedResult& result_;
  size_t leader_ = 0;
  size_t pending_ = 0;  // tracked requests
  Cluster cluster_;
};

}  // namespace fairlead::sim
