// Implements --fairlead-primary-gate-file. The member does not serve as a primary until that file says "open".
#pragma once

#include <string>

#include "server/io/io.h"
#include "server/node/node.h"

namespace fairlead::server_member {

class PrimaryGate {
 public:
  // Closes the node's gate unless the file is already open. Construct this before the node starts.
  PrimaryGate(const io::World& world, node::Node& node, std::string path);
  ~PrimaryGate() { world_.loop->cancel_timer(timer_); }
  PrimaryGate(const PrimaryGate&) = delete;
  PrimaryGate& operator=(const PrimaryGate&) = delete;

 private:
  bool file_is_open() const;  // A file that is missing or unreadable keeps the gate closed.
  void poll();

  io::World world_;
  node::Node& node_;
  const std::string path_;
  io::TimerId timer_ = 0;
};

}  // namespace fairlead::server_member
