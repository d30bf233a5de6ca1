// One of several clusters that replicate to each other. Each has its own simulated world, and they advance in lockstep.
#pragma once

#include <array>
#include <memory>
#include <optional>

#include "server/net/client.h"
#include "server/sim/disk_trouble.h"
#include "server/sim/guests.h"
#include "server/sim/nemesis.h"

namespace fairlead::sim {

class Site {
 public:
  using Response = std::shared_ptr<std::optional<Result<std::string>>>;  // empty until the response arrives

  Site(uint64_t seed, bool trace, Counters* counters, std::function<void(const std::string&)> fail);
  ~Site();
  Site(const Site&) = delete;
  Site& operator=(const Site&) = delete;

  Cluster& cluster() { return cluster_; }
  void start_faults();
  void stop_faults();
  bool has_only_founders() { return guests_.all_gone(); }
  void partition(io::Nanos duration) { unreachable_until_ = cluster_.now() + duration; }  // from all programs

  // Sends a gRPC request from outside the site. During faults it may be lost, repeated, or delayed beyond its timeout.
  Response call(size_t member, const std::string& method, const std::string& request);
  // Calls the observer if a member has applied more than any member before it.
  void observe();
  std::function<void(const node::Node&)> observer;
  const state::Replication& replication() const { return replication_; }  // as last observed
  void compare_members();
  std::string token;  // for all calls, once a program has logged in

 private:
  void observe(const node::Node& node);
  void deliver(size_t member, const std::string& method, const std::string& request, const Response& response);

  io::sim::Prng prng_;
  const std::function<void(const std::string&)> fail_;
  Cluster cluster_;
  Nemesis nemesis_;
  DiskTrouble disks_;
  const bool changes_members_;
  Guests guests_;
  const io::sim::HostId host_;
  const io::World world_;
  std::array<std::shared_ptr<net::Client>, kMembers> clients_;
  const io::Nanos distance_;
  io::Nanos unreachable_until_ = 0;
  bool faulty_ = false;
  Index observed_;
  state::Replication replication_;
};

}  // namespace fairlead::sim
