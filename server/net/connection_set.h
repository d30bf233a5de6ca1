// The connections that one loop serves for a server: their flush, timeouts and destruction. Internal to server/net.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "server/net/connection.h"
#include "server/net/server_core.h"

namespace fairlead::net {

class ConnectionSet {
 public:
  explicit ConnectionSet(Core& core);
  ~ConnectionSet();  // closes all connections
  ConnectionSet(const ConnectionSet&) = delete;
  ConnectionSet& operator=(const ConnectionSet&) = delete;

  Connection& add(std::unique_ptr<io::Stream> stream, Router& router, std::string peer_common_name);
  const std::vector<std::unique_ptr<Connection>>& open() const { return open_; }
  void end_turn();  // The owner calls this from its turn hook.
  void drain();
  void close_gracefully();  // like drain(), but only for the sessions that exist now
  void stop();

 private:
  void remove(Connection& connection);
  void destroy_closed();
  void schedule_sweep();
  void sweep();

  Core& core_;
  std::vector<std::unique_ptr<Connection>> open_;
  std::vector<std::unique_ptr<Connection>> closed_;  // until the end of the iteration
  io::TimerId sweep_timer_ = 0;
  io::Nanos sweep_due_ = 0;  // while the timer is set
};

}  // namespace fairlead::net
