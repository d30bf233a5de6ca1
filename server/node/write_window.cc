#include "server/node/write_window.h"

#include <algorithm>
#include <utility>

namespace fairlead::node {
namespace {

constexpr io::Nanos kPeriod = 100 * io::kMillisecond;
constexpr size_t kLightFactor = 32;  // A light client has at most this fraction of the heaviest one's cost.
constexpr io::Nanos kBacklogMemory = io::kSecond;
constexpr io::Nanos kContentionMemory = 3 * io::kSecond;
constexpr io::Nanos kQueueDelayMin = 1500 * io::kMicrosecond;
constexpr io::Nanos kProbeInterval = 2 * io::kSecond;
constexpr size_t kOvertakingMax = 32, kOvertakingBytesMax = 16 << 10;
constexpr size_t kWriteWindowMax = 64 << 20;

void prefetch_start(std::string_view bytes) {
  constexpr size_t kCacheLineBytes = 64, kBytesMax = 512;
  for (size_t at = 0; at < std::min(bytes.size(), kBytesMax); at += kCacheLineBytes) __builtin_prefetch(&bytes[at]);
}

}  // namespace

void WriteWindow::count_request(const ClientId& client, size_t bytes) {
  const bool period_over = loop_.now() >= period_end_;
  if ((client != latest_client_ || period_over) && latest_cost_ > 0) {
    for (size_t level = 0; level < costs_.size(); ++level) costs_[level][latest_client_[level]] += latest_cost_;
    latest_cost_ = 0;
  }
  if (period_over) end_period();
  latest_client_ = client;
  latest_cost_ += bytes + kWriteOverheadBytes;
}

void WriteWindow::end_period() {
  period_end_ = loop_.now() + kPeriod;
  heavy_connections_.clear();
  for (const auto& [connection, cost] : costs_.back())
    if (cost >= kWriteWindowMin) heavy_connections_.insert(connection);
  for (auto& costs : costs_) {
    size_t least = SIZE_MAX, most = 0;
    for (const auto& [id, cost] : costs) {
      least = std::min(least, cost);
      most = std::max(most, cost);
    }
    if (least <= most / kLightFactor) contended_until_ = loop_.now() + kContentionMemory;
    costs.clear();
  }
}

// A light client would otherwise wait for one batch to leave the window, and then for its own.
void WriteWindow::wait(const ClientId& client, std::string_view request, const void* context, Resume resume) {
  busy_until_ = loop_.now() + kBacklogMemory;
  const size_t bytes = request.size();
  const bool is_light = bytes <= kOvertakingBytesMax && !heavy_connections_.contains(client.back());
  if (is_light && overtaking_ < kOvertakingMax && !waiting_.contains(client)) {
    next_overtakes_ = true;
    resume(Status());
    next_overtakes_ = false;
    return;
  }
  waiting_.push(client, bytes + kWriteOverheadBytes, {std::move(resume), request, context, loop_.now()});
  waiting_bytes_ += bytes;
  schedule_resume();
}

WriteWindow::Ticket WriteWindow::begin_write(size_t bytes) {
  // Overtaking writes have their own limit. If they also filled the window, the waiting writes could starve.
  Ticket ticket{.cost = next_overtakes_ ? 0 : bytes + kWriteOverheadBytes, .overtakes = next_overtakes_};
  overtaking_ += ticket.overtakes;
  if (!timing_ && contended()) {
    ticket.timed = timing_ = true;
    timing_base_ = unapplied_ < kWriteWindowMin && (probing_ || size_ == kWriteWindowMin);
    timed_since_ = loop_.now_precise();
  }
  unapplied_ += ticket.cost;
  if (unapplied_ >= kWriteWindowMin) busy_until_ = loop_.now() + kBacklogMemory;
  return ticket;
}

void WriteWindow::end_write(Ticket ticket) {
  unapplied_ -= ticket.cost;
  overtaking_ -= ticket.overtakes;
  // The time includes the rest of this iteration, because a write that arrives now must wait for that too.
  if (ticket.timed) loop_.post(lifetime_.guard([this] { resize(loop_.now_precise() - timed_since_); }));
  schedule_resume();
}

// The base latency is measured again regularly at the smallest window, because disks and leaders change. It is the
// lowest of the last two probe intervals, so that a slow phase of the disk does not open the window wide.
void WriteWindow::resize(io::Nanos latency) {
  timing_ = false;
  if (timing_base_ && loop_.now() >= next_probe_) {
    const bool is_recent = loop_.now() < next_probe_ + kProbeInterval && next_probe_ != 0;
    base_latency_ = is_recent ? lowest_latency_ : latency;
    lowest_latency_ = latency;
    next_probe_ = loop_.now() + kProbeInterval;
  }
  lowest_latency_ = std::min(lowest_latency_, latency);
  base_latency_ = std::min(base_latency_, latency);
  if (std::exchange(probing_, loop_.now() >= next_probe_)) return;
  constexpr double kFactorMin = 0.7, kFactorMax = 1.3;
  const auto target = static_cast<double>(base_latency_ + std::max(base_latency_ / 2, kQueueDelayMin));
  const double factor = std::clamp(target / static_cast<double>(latency + 1), kFactorMin, kFactorMax);
  if (factor > 1 && waiting_.empty()) return;
  size_ = std::clamp(static_cast<size_t>(static_cast<double>(size_) * factor), kWriteWindowMin, kWriteWindowMax);
}

bool WriteWindow::can_resume(size_t cost) const {
  return !waiting_.empty() &&
         (has_room(cost) || waiting_.size() > kWaitingWritesMax || waiting_bytes_ > waiting_bytes_max_);
}

// Writes resume in batches of about half of the window, so that one batch is applied while the other one is synced.
// If they resumed as others end, a batch of a single write would be followed by another one forever.
void WriteWindow::schedule_resume() {
  if (resume_scheduled_ || !can_resume(current_size() / 3)) return;
  resume_scheduled_ = true;
  loop_.post(lifetime_.guard([this] {
    const size_t kept_free = current_size() / 2 - std::min(unapplied_, current_size() / 2);
    while (can_resume(kept_free)) {
      const Waiter next = waiting_.pop();
      waiting_bytes_ -= next.request.size();
      if (!waiting_.empty()) {
        const Waiter& following = waiting_.front();
        __builtin_prefetch(following.context);
        prefetch_start(following.request);
      }
      next.resume(loop_.now() - next.since < wait_max_ ? Status() : err_timeout());
    }
    resume_scheduled_ = false;
    schedule_resume();
  }));
}

}  // namespace fairlead::node
