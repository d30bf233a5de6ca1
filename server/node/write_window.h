// Limits the clients' writes that are proposed but not yet applied, so that a light client's write does not wait behind
// a flood in the log. Further writes wait in a FairQueue (docs/decisions/0046-fair-service.md).
//
// The window applies only while some client sends far less than another. Its size follows the latency: it is as large as
// it can be without delaying a write much more than the disk and the network do.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <string_view>
#include <unordered_map>
#include <unordered_set>

#include "base/lifetime.h"
#include "server/io/io.h"
#include "server/node/errors.h"
#include "server/node/fair_queue.h"

namespace fairlead::node {

constexpr size_t kWriteOverheadBytes = 2048;  // A request takes about as much time as this much data.
constexpr size_t kWriteWindowMin = 256 << 10;
constexpr size_t kWriteTurnBytes = 64 << 10;  // A batch then has responses for only a few connections.
constexpr size_t kWaitingWritesMax = 100'000;

class WriteWindow {
 public:
  using Resume = std::function<void(const Status& status)>;
  struct Ticket {
    size_t cost = 0;
    bool timed = false;
    bool overtakes = false;
  };

  WriteWindow(io::Loop& loop, io::Nanos wait_max) : loop_(loop), wait_max_(wait_max) {}

  // Requests are counted only while there is a backlog of writes.
  bool busy() const { return loop_.now() < busy_until_; }
  void count_request(const ClientId& client, size_t bytes);
  bool contended() const { return loop_.now() < contended_until_; }  // The window applies.

  bool is_open() const { return waiting_.empty() && has_room(); }
  // Calls `resume` when the write may begin, which can be at once, or with a timeout error. The request and the
  // start of `context` are prefetched just before that, because they leave the CPU's cache during a long wait.
  void wait(const ClientId& client, std::string_view request, const void* context, Resume resume);
  Ticket begin_write(size_t bytes);
  void end_write(Ticket ticket);

  // Above this size, or kWaitingWritesMax, writes begin without regard to the window.
  void set_waiting_bytes_max(size_t bytes) { waiting_bytes_max_ = bytes; }
  size_t waiting() const { return waiting_.size(); }
  size_t waiting_bytes() const { return waiting_bytes_; }

 private:
  struct Waiter {
    Resume resume;
    std::string_view request;
    const void* context = nullptr;
    io::Nanos since = 0;
  };

  size_t current_size() const { return probing_ ? kWriteWindowMin : size_; }
  bool has_room(size_t cost = 0) const { return unapplied_ + cost < current_size() || !contended(); }
  bool can_resume(size_t cost = 0) const;
  void schedule_resume();
  void end_period();
  void resize(io::Nanos latency);

  io::Loop& loop_;
  const io::Nanos wait_max_;
  FairQueue<Waiter> waiting_{kWriteTurnBytes};
  size_t waiting_bytes_ = 0;
  size_t waiting_bytes_max_ = SIZE_MAX;
  bool resume_scheduled_ = false;
  size_t unapplied_ = 0;   // sum of the tickets' costs
  size_t overtaking_ = 0;  // writes that have begun although the window was full
  bool next_overtakes_ = false;

  // The cost of each user, address and connection in the current period. The latest client's is added when it changes.
  std::array<std::unordered_map<uint64_t, size_t>, 3> costs_;
  std::unordered_set<uint64_t> heavy_connections_;  // in the previous period; their writes do not overtake
  ClientId latest_client_{};
  size_t latest_cost_ = 0;
  io::Nanos period_end_ = 0;
  io::Nanos busy_until_ = 0;
  io::Nanos contended_until_ = 0;

  size_t size_ = kWriteWindowMin;
  io::Nanos base_latency_ = 0;    // the lowest in this probe interval and the previous one
  io::Nanos lowest_latency_ = 0;  // since the last probe
  bool probing_ = false;          // The window is at its minimum until one write has been timed.
  io::Nanos next_probe_ = 0;
  bool timing_ = false;  // One write at a time is timed.
  bool timing_base_ = false;
  io::Nanos timed_since_ = 0;
  Lifetime lifetime_;
};

}  // namespace fairlead::node
