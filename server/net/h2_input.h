// Flow control for the large requests of one HTTP/2 connection. Internal to server/net.
//
// gRPC clients send the frames of parallel calls in turn, so all of their requests grow at once and none is complete.
// When unfinished requests take too much memory, or the server is congested, their streams get no more window. The
// connections of a loop then take turns to admit their oldest request: one for each request that completes, and one every
// few milliseconds, so that slow senders cannot block the others. The window of a connection is never withheld, so small
// requests, such as lease renewals, are not delayed.
#pragma once

#include <cstdint>
#include <list>
#include <map>
#include <optional>
#include <set>

#include "server/net/connection.h"

namespace fairlead::net {

class H2Session;

constexpr size_t kLargeRequestBytes = 64 << 10;

class InputWindows {
 public:
  InputWindows(Core& core, H2Session& session) : core_(core), session_(session) {}
  InputWindows(const InputWindows&) = delete;
  InputWindows& operator=(const InputWindows&) = delete;
  ~InputWindows() { leave_queue(); }

  // Returns `bytes` to the stream's window, now or when it is the stream's turn.
  void consume(uint32_t stream, size_t bytes, bool inside_large_request);
  void on_input_ended(uint32_t stream) {
    if (!withheld_.empty() || !admitted_.empty()) forget(stream);
  }

 private:
  static bool is_congested(const Core& core) { return core.congested->load(std::memory_order_relaxed); }
  static void schedule_admission(Core& core);
  static void admit_next(Core& core);
  void forget(uint32_t stream);
  void join_queue();
  void leave_queue();

  Core& core_;
  H2Session& session_;
  std::map<uint32_t, size_t> withheld_;  // by stream ID, so the oldest is first
  std::set<uint32_t> admitted_;          // Nothing is withheld from these until their request is complete.
  std::optional<std::list<InputWindows*>::iterator> place_;  // in Core::input_queue, while something is withheld
};

}  // namespace fairlead::net
