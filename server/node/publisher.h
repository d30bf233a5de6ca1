// Publishes this member's attributes through the Raft log: name, client URLs, the ID that identifies its data
// directory, and a counter of its process starts. The member serves clients once that entry is applied.
#pragma once

#include <functional>
#include <vector>

#include "server/node/proposals.h"
#include "server/node/replica.h"

namespace fairlead::node {

class Publisher {
 public:
  Publisher(Replica& replica, Proposals& proposals) : replica_(replica), proposals_(proposals) {}

  void publish();  // retries until it succeeds
  bool published() const { return published_; }
  // Callbacks run in the order in which they were added.
  void on_published(std::function<void()> callback) { callbacks_.push_back(std::move(callback)); }

  void on_applied(const state::Member& member);
  void on_state_replaced() { check_published(); }  // called after a snapshot is installed

 private:
  void check_published();

  Replica& replica_;
  Proposals& proposals_;
  bool published_ = false;
  std::vector<std::function<void()>> callbacks_;
};

}  // namespace fairlead::node
