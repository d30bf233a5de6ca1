// Keeps client connections within the member's memory.
//
// New connections are refused when the estimated memory of the open ones reaches a limit. To limit buffers, the memory
// of the whole process is measured. Adding up buffer sizes would count shared data, such as a watch event, many times.
//
// Threads: event loop only.
#pragma once

#include <cstdint>
#include <functional>

#include "server/io/rate_limit.h"
#include "server/net/server.h"
#include "server/node/node.h"

namespace fairlead::server_member {

// Returns the process's anonymous memory in bytes. If usage exceeds `trim_above`, unused heap memory is released first.
using MeasureMemory = std::function<uint64_t(uint64_t trim_above)>;

class ConnectionBudget final : public net::MemoryGuard {
 public:
  // Limits `server` until this object is destroyed. If `measure` is empty, buffers are not limited.
  ConnectionBudget(const io::World& world, node::Node& node, net::Server& server, MeasureMemory measure);
  ~ConnectionBudget() override { server_.set_memory_guard(nullptr); }

  bool admits_connection() override;
  bool exhausted() override;  // whether connection buffers have used up the memory
  // Returns the memory limit for responses, including those that clients have not read yet.
  uint64_t response_bytes_max() const { return std::min(node_.memory().buffer_bytes_max(), measured_max_); }

 private:
  io::World world_;  // event loop, network, disk and logger
  node::Node& node_;
  net::Server& server_;
  MeasureMemory measure_;
  uint64_t measured_max_ = UINT64_MAX;  // the response limit derived from the last measurement
  io::RateLimit log_;                   // limits the warnings about refused connections
};

}  // namespace fairlead::server_member
