// On each event loop iteration, measures how much memory the stored data uses and divides the remaining memory among
// connections, watchers and buffers. It also publishes this member's memory limit through Raft, so that the cluster
// never stores more data than this member can hold, even while this member is down.
#pragma once

#include <cstdint>

#include "server/node/memory_plan.h"
#include "server/node/proposals.h"
#include "server/node/replica.h"

namespace fairlead::node {

class MemoryMonitor {
 public:
  MemoryMonitor(Replica& replica, Proposals& proposals) : replica_(replica), proposals_(proposals) {}

  void update(uint64_t watcher_bytes);  // recomputes the limits, given the memory that watchers use now
  void set_connection_bytes(uint64_t bytes) { connection_bytes_ = bytes; }
  void publish();  // does nothing if the published limit is current

  const state::DataMemory& data() const { return data_; }
  uint64_t data_max() const { return data_max_; }                // the largest data size that fits on every voter
  MemberId limiting_member() const { return limiting_member_; }  // the voter with the least memory

  uint64_t connection_bytes_max() const { return saturating_sub(client_bytes_max_, watcher_bytes_); }
  // Watchers get only 3/4 of what connections leave unused, so that an administrator can still connect.
  uint64_t watcher_bytes_max() const { return saturating_sub(client_bytes_max_, connection_bytes_) / 4 * 3; }
  uint64_t buffer_bytes_max() const { return buffer_bytes_max_; }  // for responses and events

 private:
  Replica& replica_;
  Proposals& proposals_;
  state::DataMemory data_;
  uint64_t data_max_ = state::kUnlimitedMemory;
  MemberId limiting_member_;
  uint64_t connection_bytes_ = 0, watcher_bytes_ = 0;
  uint64_t client_bytes_max_ = state::kUnlimitedMemory;  // for connections and watchers together
  uint64_t buffer_bytes_max_ = state::kUnlimitedMemory;
  bool publishing_ = false;
};

}  // namespace fairlead::node
