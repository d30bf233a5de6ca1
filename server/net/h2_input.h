// Flow control for the large requests of one HTTP/2 connection. Internal to server/net.
//
// gRPC clients send the frames of parallel calls in turn, so all of their requests grow at once and none is complete.
// When unfinished requests take too much memory, or the server is congested, their streams get no more window. The
// connections of a loop then take turns to admit their oldest request: one for each request that completes, and one every
// few milliseconds, so that slow senders cannot block the others. The window of a connection is never withheld, so small
// requests, such as lease renewals, are not delayed.
#pragma once

#include <nghttp2/nghttp2.h>

#include <cstdint>
#include <list>
#include <map>
#include <optional>
#include <set>

#include "server/net/connection.h"

namespace fairlead::net {

constexpr size_t kLargeRequestBytes = 64 << 10;

class InputWindows {
 public:
  InputWindows(Core& core, Connection& connection, nghttp2_session* const& h2)
      : core_(core), connection_(connection), h2_(h2) {}
  InputWindows(const InputWindows&) = delete;
  InputWindows& operator=(const InputWindows&) = delete;
  ~InputWindows() { leave_queue(); }

  // Returns `bytes` to the stream's window, now or when it is the stream's turn.
  void consume(int32_t stream, size_t bytes, bool inside_large_request) {
    if (!inside_large_request && withheld_.empty() && admitted_.empty()) [[likely]]
      return void(nghttp2_session_consume_stream(h2_, stream, bytes));
    consume_in_turn(stream, bytes, inside_large_request);
  }
  void on_input_ended(int32_t stream) {
    if (!withheld_.empty() || !admitted_.empty()) forget(stream);
  }

 private:
  static bool is_congested(const Core& core) { return core.congested->load(std::memory_order_relaxed); }
  static void schedule_admission(Core& core);
  static void admit_next(Core& core);
  void consume_in_turn(int32_t stream, size_t bytes, bool inside_large_request);
  void forget(int32_t stream);
  void join_queue();
  void leave_queue();

  Core& core_;
  Connection& connection_;
  nghttp2_session* const& h2_;
  std::map<int32_t, size_t> withheld_;  // by stream ID, so the oldest is first
  std::set<int32_t> admitted_;          // Nothing is withheld from these until their request is complete.
  std::optional<std::list<InputWindows*>::iterator> place_;  // in Core::input_queue, while something is withheld
};

}  // namespace fairlead::net
