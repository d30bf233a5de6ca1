// Limits the memory used by responses: bytes reserved for large reads, plus data that clients have not read yet.
//
// A read is admitted if usage is below the limit and the member has enough memory. Otherwise reads wait in a fair
// queue, and the connections of slow readers are closed. A Range that is read in several steps also needs a cursor, and
// the number of cursors is limited. While a Range waits in this queue for a cursor, other reads may overtake it.
//
// Threads: event loop only.
#pragma once

#include <cstddef>
#include <cstdint>

#include "base/lifetime.h"
#include "server/io/io.h"
#include "server/member/connection_budget.h"
#include "server/net/server.h"
#include "server/node/reads.h"

namespace fairlead::server_member {

constexpr size_t kResponseBudgetMin = 4 << 20;  // lowest limit; small responses alone should not reach it

struct ResponseLimits {
  size_t bytes_max = SIZE_MAX;
  size_t txn_extra_bytes_max = SIZE_MAX;  // limits a Txn's response, not counting its largest operation
  size_t small_bytes = 256 << 10;         // reads up to this size need no reservation
  size_t waiting_max = node::kReadsMax;   // maximum number of waiting reads
  io::Nanos wait_max = 60 * io::kSecond;
};

class ResponseBudget final : public node::ReadBudget {
 public:
  // Registers itself as the budget of `reads` until it is destroyed.
  ResponseBudget(io::Loop& loop, node::Reads& reads, net::Server& server, const ConnectionBudget& connections,
                 const ResponseLimits& limits);
  ~ResponseBudget() override;

  size_t small_bytes() const override { return limits_.small_bytes; }
  mvcc::ResponseLimit largest() const override;    // the size limit of a response if no other response uses memory
  mvcc::ResponseLimit available() const override;  // the size limit of a response at the current usage
  bool reserve(Reservation& reservation, size_t bytes) override;
  void release(Reservation& reservation) override;
  void wait(Waiter waiter) override;
  Stats stats() const override;

 private:
  size_t used_bytes() const { return reserved_bytes_ + server_.stats().unread_bytes; }
  size_t free_bytes() const;
  size_t waiting() const { return waiting_.size() + waiting_paged_.size(); }
  node::FairQueue<Waiter>* next_queue(bool with_paged);  // returns null if no such read waits
  void resize(Reservation& reservation, size_t bytes);
  void reject(const Waiter& waiter);
  void schedule_poll();
  void poll();   // admits the waiting reads that now fit
  void sweep();  // fails the waiting reads that were canceled or timed out

  io::Loop& loop_;
  node::Reads& reads_;
  net::Server& server_;
  const ConnectionBudget& connections_;
  ResponseLimits limits_;
  size_t reserved_bytes_ = 0;
  node::FairQueue<Waiter> waiting_, waiting_paged_;
  Stats counters_;
  io::Nanos last_sweep_ = 0;
  bool paged_is_next_ = false;  // The two queues take turns.
  bool poll_scheduled_ = false;
  Lifetime lifetime_;  // disables pending callbacks on destruction
};

}  // namespace fairlead::server_member
