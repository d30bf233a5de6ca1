#include "server/net/connection_set.h"

#include <utility>

namespace fairlead::net {

ConnectionSet::ConnectionSet(Core& core) : core_(core) {
  core_.on_dead = [this](Connection& connection) { remove(connection); };
}

ConnectionSet::~ConnectionSet() {
  stop();
  destroy_closed();
  if (sweep_timer_) core_.loop.cancel_timer(sweep_timer_);
}

Connection& ConnectionSet::add(std::unique_ptr<io::Stream> stream, Router& router, std::string peer_common_name) {
  auto connection = std::make_unique<Connection>(core_, std::move(stream), router, std::move(peer_common_name));
  connection->index = open_.size();
  open_.push_back(std::move(connection));
  core_.quiet_until.push_back(0);
  schedule_sweep();
  return *open_.back();
}

void ConnectionSet::remove(Connection& connection) {
  const size_t index = std::exchange(connection.index, SIZE_MAX);
  if (index == SIZE_MAX) return;
  closed_.push_back(std::move(open_[index]));
  if (index + 1 != open_.size()) {
    open_[index] = std::move(open_.back());
    open_[index]->index = index;
  }
  open_.pop_back();
  core_.quiet_until[index] = core_.quiet_until.back();
  core_.quiet_until.pop_back();
}

void ConnectionSet::end_turn() {
  if (sweep_timer_ && core_.loop.now() >= sweep_due_) sweep();
  if (!core_.dirty.empty() || !core_.graveyard.empty()) core_.flush_turn();
  core_.check_memory();
  if (!closed_.empty()) destroy_closed();
}

void ConnectionSet::destroy_closed() {
  std::vector<std::unique_ptr<Connection>> closed = std::exchange(closed_, {});
  for (auto& connection : closed) {
    if (connection->dirty) std::erase(core_.dirty, connection.get());
  }
  closed.clear();
  core_.graveyard.clear();
}

// The first iteration near the end of the interval sweeps, so that the sweep shares the wakeup of a Raft tick. That tick
// is as likely to come just before the end as just after it.
void ConnectionSet::schedule_sweep() {
  constexpr io::Nanos kSlack = kSweepInterval / 8;
  if (sweep_timer_ || open_.empty()) return;
  const io::Nanos end = core_.loop.now() + kSweepInterval;
  sweep_due_ = end - kSlack / 8;
  sweep_timer_ = core_.loop.add_timer(end + kSlack, [this] { sweep(); });
}

void ConnectionSet::sweep() {
  core_.loop.cancel_timer(std::exchange(sweep_timer_, 0));
  const io::Nanos now = core_.loop.now();
  for (size_t i = open_.size(); i > 0; --i) {
    if (i > open_.size() || core_.quiet_until[i - 1] > now) continue;
    Connection& connection = *open_[i - 1];
    connection.sweep(now);
    // The index changes if other connections were closed.
    if (connection.index != SIZE_MAX) core_.quiet_until[connection.index] = connection.quiet_until();
  }
  schedule_sweep();
}

void ConnectionSet::drain() {
  core_.draining = true;
  for (size_t i = open_.size(); i > 0; --i) open_[i - 1]->drain();
}

void ConnectionSet::close_gracefully() {
  for (size_t i = open_.size(); i > 0; --i) open_[i - 1]->drain_session();
}

void ConnectionSet::stop() {
  core_.draining = true;
  while (!open_.empty()) open_.back()->abort(unavailable("server stopped"));
}

}  // namespace fairlead::net
