// Tracks the discovery tokens (directories in the etcd v2 key tree), wakes their watchers and removes leftovers.
//
// A v2 write creates missing parent directories, so a registration that races with the expiry of its token leaves a
// directory with no cluster size key or TTL. In a dedicated service (`fairlead discovery`), the leader removes such
// leftovers. In a regular cluster, a user's directory may look the same, so each member removes only its own leftovers.
//
// Runs on the event loop and must be destroyed before the Node.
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
  Tracker(io::Loop& loop, node::Node& node, Waits& waits, bool dedicated)
      : loop_(loop), node_(node), waits_(waits), dedicated_(dedicated) {}
  ~Tracker();
  Tracker(const Tracker&) = delete;
  Tracker& operator=(const Tracker&) = delete;

  // Call it after the node starts and before the servers are created, so that responses are sent in the same loop
  // iteration that applied the change.
  void start();
  size_t tokens() const { return tokens_.size(); }
  bool has(std::string_view token) const { return tokens_.contains(token); }
  // Reads the state of one token now instead of at the end of the loop iteration.
  void refresh(std::string_view token);
  void written(const std::string& token);  // Records that this member created a key under the token.

 private:
  void process_new_events();
  void read_all();  // Rebuilds tokens_ and leftovers_ from the tree.
  bool is_leftover(std::string_view token) const;
  void remove(const std::string& token, std::function<void(bool removed)> done);
  void sweep();  // Removes leftover directories.
  void sweep_later();

  io::Loop& loop_;
  node::Node& node_;
  Waits& waits_;  // the open long polls and watches
  const bool dedicated_;
  std::set<std::string, std::less<>> tokens_, leftovers_;
  uint64_t index_ = 0;      // the last index of the tree that was processed
  uint64_t turn_hook_ = 0;  // the ID of the callback that runs in each loop iteration
  Lifetime lifetime_;       // disables pending callbacks on destruction
};

}  // namespace fairlead::discovery_service
