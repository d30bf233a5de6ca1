// Finds out whether all members of an etcd cluster have stopped.
//
// A refused connection alone does not show that. The fence fails etcd's readiness probe, so a load balancer refuses new
// connections while those that exist keep renewing leases. The monitor therefore connects to every member before the
// fence. A member has stopped when that connection has closed and a new one is refused.
#pragma once

#include <map>
#include <memory>
#include <string>

#include "ctl/client/client.h"
#include "ctl/stream/answer.h"

namespace fairlead::ctl {

class StopMonitor {
 public:
  explicit StopMonitor(ClientOptions options);
  ~StopMonitor();
  StopMonitor(const StopMonitor&) = delete;
  StopMonitor& operator=(const StopMonitor&) = delete;

  // Connects to the members and the endpoints. Returns whether their stop can be detected, and which are awaited.
  replicator::Answer watch(const pb::MemberListResponse& list, bool fenced);
  replicator::Answer stopped();

 private:
  class HeldConnection;
  struct Address {
    std::string label;
    std::unique_ptr<HeldConnection> held;  // the last connection that was established
    bool was_down = false;                 // It refused connections before the fence.
    std::string error;                     // of the last attempt to connect; empty if that was refused or succeeded
  };

  bool connect(const std::string& url, Address& address) const;

  ClientOptions options_;
  std::map<std::string, Address> addresses_;  // by URL
  std::string obstacle_ = "etcd has not responded to this run";
};

}  // namespace fairlead::ctl
