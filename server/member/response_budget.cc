#include "server/member/response_budget.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "server/node/errors.h"

namespace fairlead::server_member {
namespace {

// The account is polled while reads wait, so that sending a response has nobody to notify.
constexpr io::Nanos kPollInterval = 2 * io::kMillisecond;
constexpr io::Nanos kSweepInterval = 250 * io::kMillisecond;
constexpr size_t kPollBytesMax = 4 << 20;  // a read may be served inside the poll, which blocks the event loop

}  // namespace

ResponseBudget::ResponseBudget(io::Loop& loop, node::Reads& reads, net::Server& server, const ResponseLimits& limits)
    : loop_(loop), reads_(reads), server_(server), limits_(limits) {
  reads_.set_budget(this);
}

ResponseBudget::~ResponseBudget() { reads_.set_budget(nullptr); }

bool ResponseBudget::reserve(Reservation& reservation, size_t bytes) {
  if (bytes <= reservation.bytes) return true;
  // Sizes are estimates, and a refused read starts over. So it is checked again only when it has doubled.
  if (bytes > 2 * reservation.admitted_bytes) {
    bool overtakes = reservation.bytes == 0 && !waiting_.empty();
    if (overtakes || used_bytes() - reservation.bytes >= limits_.bytes_max) return false;
    reservation.admitted_bytes = bytes;
  }
  resize(reservation, bytes);
  return true;
}

void ResponseBudget::release(Reservation& reservation) {
  resize(reservation, 0);
  reservation.admitted_bytes = 0;
}

void ResponseBudget::resize(Reservation& reservation, size_t bytes) {
  reserved_bytes_ = reserved_bytes_ - reservation.bytes + bytes;
  reservation.bytes = bytes;
}

void ResponseBudget::wait(Waiter waiter) {
  if (waiting_.size() >= limits_.waiting_max) return turn_away(waiter);
  ++counters_.waits;
  io::Nanos since = waiter.reservation->waiting_since.value_or(loop_.now());
  waiter.reservation->waiting_since = since;
  waiting_.emplace(since, std::move(waiter));
  schedule_poll();
}

void ResponseBudget::turn_away(const Waiter& waiter) {
  if (!waiter.wanted()) return waiter.resume({Code::kCancelled, "etcdserver: request canceled"});
  ++counters_.refused;
  waiter.resume(node::err_too_many_requests());
}

void ResponseBudget::schedule_poll() {
  if (waiting_.empty() || std::exchange(poll_scheduled_, true)) return;
  loop_.add_timer(loop_.now() + kPollInterval, lifetime_.guard([this] { poll(); }));
}

void ResponseBudget::poll() {
  poll_scheduled_ = false;
  for (size_t admitted = 0; admitted < kPollBytesMax && used_bytes() < limits_.bytes_max;) {
    auto next =
        std::ranges::find_if(waiting_, [&](const auto& w) { return !w.second.paged || reads_.has_free_cursor(); });
    if (next == waiting_.end()) break;
    Waiter waiter = std::move(waiting_.extract(next).mapped());
    if (!waiter.wanted()) {
      turn_away(waiter);
      continue;
    }
    admitted += waiter.bytes;
    waiter.reservation->admitted_bytes = waiter.bytes;
    resize(*waiter.reservation, waiter.bytes);
    waiter.resume(Status());
  }
  // Last, because a dropped connection frees its memory only at the end of the iteration.
  if (loop_.now() - last_sweep_ >= kSweepInterval) sweep();
  schedule_poll();
}

void ResponseBudget::sweep() {
  last_sweep_ = loop_.now();
  std::vector<Waiter> ended;
  for (auto it = waiting_.begin(); it != waiting_.end();) {
    auto one = it++;
    if (!one->second.wanted() || loop_.now() - one->first >= limits_.wait_max)
      ended.push_back(std::move(waiting_.extract(one).mapped()));
  }
  for (const Waiter& waiter : ended) turn_away(waiter);
  if (!waiting_.empty()) counters_.readers_dropped += server_.drop_slow_readers(limits_.bytes_max);
}

ResponseBudget::Stats ResponseBudget::stats() const {
  Stats stats = counters_;
  stats.bytes_max = limits_.bytes_max;
  stats.bytes = used_bytes();
  stats.waiting = waiting_.size();
  return stats;
}

}  // namespace fairlead::server_member
