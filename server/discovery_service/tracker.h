// Follows the changes of the v2 tree: it knows the tokens in use, wakes their waits, and removes leftovers.
//
// A v2 write creates the directories that it lacks. So a registration that races with the expiry of its token leaves a
// directory without size and TTL. Nobody can reach that leftover, and the leader removes it.
//
// Threads: the loop. It must die before the Node.
#pragma once

#include <cstdint>
#include <functional>
#include <set>
#include <string>
#include <string_view>

#include "base/lifetime.h"
#include "server/discovery_service/waits.h"
#include "server/node/node.h"

namespace fairlead::discovery_service {

constexpr io::Nanos kSweepInterval = io::kSecond;

class Tracker {
 public:
  Tracker(io::Loop& loop, node::Node& node, Waits& waits) : loop_(loop), node_(node), waits_(waits) {}
  ~Tracker();
  Tracker(const Tracker&) = delete;
  Tracker& operator=(const Tracker&) = delete;

  // After the node's start and before the servers are made: what an iteration has applied is answered in it.
  void start();
  size_t tokens() const { return tokens_.size(); }
  // Reads the state of one token now. Otherwise that happens at the end of the turn.
  void refresh(std::string_view token);

 private:
  void follow();
  void read_all();
  void sweep();
  void sweep_later();

  io::Loop& loop_;
  node::Node& node_;
  Waits& waits_;
  std::set<std::string, std::less<>> tokens_, leftovers_;
  uint64_t index_ = 0;  // of the tree, as far as it was followed
  uint64_t turn_hook_ = 0;
  Lifetime lifetime_;
};

}  // namespace fairlead::discovery_service
