#include "server/member/response_budget.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "server/node/errors.h"

namespace fairlead::server_member {
namespace {

// Usage is polled while reads wait, so that the send path needs no notification.
constexpr io::Nanos kPollInterval = 2 * io::kMillisecond;
constexpr io::Nanos kSweepInterval = 250 * io::kMillisecond;
constexpr size_t kPollBytesMax = 4 << 20;  // a read may be served inside the poll, which blocks the event loop

}  // namespace

ResponseBudget::ResponseBudget(io::Loop& loop, node::Reads& reads, net::Server& server,
                               const ConnectionBudget& connections, const ResponseLimits& limits)
    : loop_(loop), reads_(reads), server_(server), connections_(connections), limits_(limits) {
  reads_.set_budget(this);
}

ResponseBudget::~ResponseBudget() { reads_.set_budget(nullptr); }

// A response takes twice its size while it is encoded.
mvcc::ResponseLimit ResponseBudget::largest() const {
  return {std::max<uint64_t>(limits_.small_bytes, connections_.response_bytes_max() / 2), limits_.txn_extra_bytes_max};
}

// Responses are encoded one after the other, so reservations count once here.
mvcc::ResponseLimit ResponseBudget::available() const {
  constexpr uint64_t kLeastBytes = 4096;
  return {std::max(kLeastBytes, node::saturating_sub(connections_.response_bytes_max(), used_bytes()) / 2),
          limits_.txn_extra_bytes_max};
}

// Returns the bytes that large reads can still reserve. Constant small responses must not starve the largest read.
size_t ResponseBudget::free_bytes() const {
  const uint64_t unread = node::saturating_sub(server_.stats().unread_bytes, kResponseBudgetMin);
  return node::saturating_sub(largest().bytes_max, reserved_bytes_ + unread / 2);
}

bool ResponseBudget::reserve(Reservation& reservation, size_t bytes) {
  if (bytes <= reservation.bytes) return true;
  if (bytes - reservation.bytes > free_bytes()) return false;
  // Sizes are estimates, and a refused read starts over. So it is checked again only when it has doubled.
  if (bytes > 2 * reservation.admitted_bytes) {
    bool overtakes = reservation.bytes == 0 && waiting() > 0;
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
  if (waiting() >= limits_.waiting_max) return reject(waiter);
  ++counters_.waits;
  // A read that has to start over keeps its place.
  using Place = node::FairQueue<Waiter>::Place;
  const Place place = waiter.reservation->waiting_since ? Place::kFirst : Place::kLast;
  if (place == Place::kLast) waiter.reservation->waiting_since = loop_.now();
  const node::ClientId client = waiter.client;
  const size_t cost = waiter.bytes;
  node::FairQueue<Waiter>& queue = waiter.paged ? waiting_paged_ : waiting_;
  queue.push(client, cost, std::move(waiter), place);
  schedule_poll();
}

node::FairQueue<ResponseBudget::Waiter>* ResponseBudget::next_queue(bool with_paged) {
  if (!with_paged || waiting_paged_.empty()) return waiting_.empty() ? nullptr : &waiting_;
  return waiting_.empty() || paged_is_next_ ? &waiting_paged_ : &waiting_;
}

void ResponseBudget::reject(const Waiter& waiter) {
  if (!waiter.wanted()) return waiter.resume({Code::kCancelled, "etcdserver: request canceled"});
  ++counters_.refused;
  waiter.resume(node::err_too_many_requests());
}

void ResponseBudget::schedule_poll() {
  if (waiting() == 0 || std::exchange(poll_scheduled_, true)) return;
  loop_.add_timer(loop_.now() + kPollInterval, lifetime_.guard([this] { poll(); }));
}

void ResponseBudget::poll() {
  poll_scheduled_ = false;
  for (size_t admitted = 0; admitted < kPollBytesMax && used_bytes() < limits_.bytes_max;) {
    node::FairQueue<Waiter>* queue = next_queue(reads_.has_free_cursor());
    if (!queue) break;
    Waiter& next = queue->front();
    next.bytes = std::min<size_t>(next.bytes, largest().bytes_max);
    if (next.bytes > free_bytes()) break;
    const Waiter waiter = queue->pop();
    paged_is_next_ = !waiter.paged;
    if (!waiter.wanted()) {
      reject(waiter);
      continue;
    }
    admitted += waiter.bytes;
    waiter.reservation->admitted_bytes = waiter.bytes;
    resize(*waiter.reservation, waiter.bytes);
    waiter.resume(Status());
  }
  // Sweep last, because a dropped connection frees its memory only at the end of the iteration.
  if (loop_.now() - last_sweep_ >= kSweepInterval) sweep();
  schedule_poll();
}

void ResponseBudget::sweep() {
  last_sweep_ = loop_.now();
  if (!waiting_paged_.empty()) reads_.end_paused_streams();
  std::vector<Waiter> ended;
  const auto has_ended = [this](const Waiter& waiter) {
    return !waiter.wanted() || loop_.now() - *waiter.reservation->waiting_since >= limits_.wait_max;
  };
  waiting_.extract_if(has_ended, ended);
  waiting_paged_.extract_if(has_ended, ended);
  for (const Waiter& waiter : ended) reject(waiter);
  if (waiting() == 0) return;
  const bool lacks_memory = next_queue(true)->front().bytes > free_bytes();
  counters_.readers_dropped += server_.drop_slow_readers(lacks_memory ? kResponseBudgetMin : limits_.bytes_max);
}

ResponseBudget::Stats ResponseBudget::stats() const {
  Stats stats = counters_;
  stats.bytes_max = limits_.bytes_max;
  stats.bytes = used_bytes();
  stats.waiting = waiting();
  return stats;
}

}  // namespace fairlead::server_member
