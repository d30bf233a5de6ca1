// Flow control for the large requests of one HTTP/2 connection. Internal to server/net.
//
// gRPC clients send the frames of parallel calls in turn, so all of their requests grow at once and none is complete.
// When unfinished requests take too much memory, only the oldest stream gets more window. The connection's own window
// is never withheld, so small requests, such as lease renewals, are not delayed.
#pragma once

#include <nghttp2/nghttp2.h>

#include <cstdint>
#include <map>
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
  ~InputWindows();

  // Returns `bytes` to the stream's window, now or when it is the stream's turn.
  void consume(int32_t stream, size_t bytes, bool inside_large_request) {
    if (!inside_large_request && withheld_.empty() && admitted_.empty()) [[likely]]
      return void(nghttp2_session_consume_stream(h2_, stream, bytes));
    consume_in_turn(stream, bytes, inside_large_request);
  }
  void on_input_ended(int32_t stream) {
    if (!withheld_.empty() || !admitted_.empty()) forget(stream);
  }
  // Admits one more stream if no request has completed since the last call, so that a slow one cannot block the others.
  void sweep();
  bool has_waiting() const { return !withheld_.empty(); }

 private:
  bool is_congested() const { return core_.congested->load(std::memory_order_relaxed); }
  bool is_short_of_memory() const { return core_.input_bytes > core_.options.input_bytes_max; }
  void consume_in_turn(int32_t stream, size_t bytes, bool inside_large_request);
  void forget(int32_t stream);
  void admit_waiting();
  void admit_oldest();

  Core& core_;
  Connection& connection_;
  nghttp2_session* const& h2_;
  std::map<int32_t, size_t> withheld_;  // by stream ID, so the oldest is first
  std::set<int32_t> admitted_;          // Nothing is withheld from these until their request is complete.
  bool has_completed_ = false;
  io::TimerId timer_ = 0;  // polls for the end of a congestion
};

}  // namespace fairlead::net
