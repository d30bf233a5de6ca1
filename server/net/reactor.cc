#include "server/net/reactor.h"

#include "server/net/page_relay.h"

namespace fairlead::net {
namespace {

// The event loop adds a response to its statistics, and the I/O thread subtracts it from its own on arrival. Either
// side may wrap around. Their sum is exact, however late it is collected.
void count_in_transit(ServerStats& stats, uint64_t bytes, bool unread) {
  stats.queued_bytes += bytes;
  stats.buffer_bytes += bytes;
  if (unread) stats.unread_bytes += bytes;
}

}  // namespace

Reactor::Reactor(Core& server, io::Thread& thread)
    : thread_(thread), to_thread_(thread.to_thread()), to_event_loop_(thread.to_event_loop()), server_(server) {
  thread_.run_and_wait([this] {
    world_ = {.loop = &thread_.loop(), .workers = &thread_.workers(), .log = server_.world.log};
    core_.emplace(world_, server_.options);
    core_->congested = server_.congested;
    core_->check_memory = [] {};  // The event loop checks it; see on_input().
    connections_.emplace(*core_);
    hook_ = core_->loop.add_turn_hook([this] {
      connections_->end_turn();
      publish_stats();
    });
  });
}

// --- connections

void Reactor::adopt(std::shared_ptr<Link> link, std::unique_ptr<io::Stream> stream, std::string first) {
  link->reactor = this;
  ++connection_count_;
  connection_bytes_ += link->idle_bytes;
  auto owner = std::make_shared<std::unique_ptr<io::Stream>>(std::move(stream));  // A task must be copyable.
  to_thread([this, link = std::move(link), owner, first = std::move(first)](auto) {
    io::attach(**owner, core_->loop);
    link->connection = &connections_->add(std::move(*owner), *link->router, link->peer_common_name);
    link->connection->start_on_reactor(link, first);
  });
}

void Reactor::on_closed(Link& closed) {
  closed.connection = nullptr;
  to_event_loop([this, link = closed.shared_from_this()](auto) {
    if (stopped_) return;
    --connection_count_;
    connection_bytes_ -= link->idle_bytes;
    --server_.stats.connections_open;
    server_.stats.connection_bytes -= link->idle_bytes;
    to_thread([link](auto) {});  // keeps the link for the last tasks of its calls
  });
}

void Reactor::drain() {
  to_thread([this](auto) { connections_->drain(); });
}

void Reactor::close_gracefully() {
  to_thread([this](auto) { connections_->close_gracefully(); });
}

void Reactor::stop() {
  if (std::exchange(stopped_, true)) return;
  calls_.cancel_all(unavailable("server stopped"));
  while (!open_pages_.empty()) (*open_pages_.begin())->on_client_gone();
  thread_.run_and_wait([this] {
    core_->flush_turn();  // Responses of earlier iterations may have arrived together with this task.
    core_->loop.remove_turn_hook(hook_);
    connections_.reset();
    throttled_.clear();
    calls_.release_all();
    publish_stats();
    core_.reset();
    to_event_loop([self = shared_from_this()](auto) {});  // keeps the reactor for the tasks that it has sent
  });
  collect_stats();
  server_.stats.connections_open -= std::exchange(connection_count_, 0);
  server_.stats.connection_bytes -= std::exchange(connection_bytes_, 0);
}

void Reactor::with_connections(const std::function<void(const ConnectionSet&)>& task) {
  if (stopped_) return;
  thread_.run_and_wait([&] {
    core_->flush_turn();  // counts the responses that have just arrived
    task(*connections_);
    publish_stats();
  });
  collect_stats();
}

// --- flow control of the input

bool Reactor::may_read(Link& link) {
  if (input_bytes_ < kReactorInputBytesMax) return true;
  link.connection->pause_reading(true);
  throttled_.push_back(link.shared_from_this());
  ++core_->stats.reads_throttled;
  return false;
}

void Reactor::on_input(size_t bytes) {
  input_bytes_ += bytes;
  unreported_bytes_ += bytes;
  if (unreported_bytes_ < kReactorInputBytesMax / 4) return;
  to_event_loop([this, reported = std::exchange(unreported_bytes_, 0)](auto) {
    if (stopped_) return;
    collect_stats();
    server_.check_memory();
    to_thread([this, reported](auto) { on_input_processed(reported); });
  });
}

// Connections are read in the order in which they were paused. Otherwise the busiest could use up each new allowance.
void Reactor::on_input_processed(size_t bytes) {
  input_bytes_ -= bytes;
  size_t resumed = 0;
  while (resumed < throttled_.size() && input_bytes_ < kReactorInputBytesMax) {
    Connection* connection = throttled_[resumed++]->connection;
    if (connection == nullptr) continue;
    connection->pause_reading(false);
    connection->on_readable();
  }
  throttled_.erase(throttled_.begin(), throttled_.begin() + static_cast<ptrdiff_t>(resumed));
}

// --- statistics

void Reactor::on_response_sent(Link& link, size_t bytes, bool unread) {
  if (stopped_) return;
  if (unread) link.sent_bytes += bytes;
  count_in_transit(server_.stats, bytes, unread);
}

void Reactor::on_response_received(Link& link, size_t bytes, bool unread) {
  if (unread) link.received_bytes += bytes;
  count_in_transit(core_->stats, -bytes, unread);
  if (link.connection) link.connection->mark_dirty();  // The flush updates Link::written_bytes.
}

void Reactor::publish_stats() {
  std::lock_guard lock(stats_mutex_);
  published_ = core_->stats;
}

// The event loop counts the other fields itself.
void Reactor::collect_stats() {
  using S = ServerStats;
  std::lock_guard lock(stats_mutex_);
  for (auto field : {&S::connections_dropped, &S::calls_open, &S::calls_total, &S::http_requests_total,
                     &S::received_bytes, &S::sent_bytes, &S::queued_bytes, &S::unread_bytes, &S::buffer_bytes,
                     &S::goaways_too_many_pings, &S::goaways_calm, &S::reads_throttled, &S::requests_delayed})
    server_.stats.*field += published_.*field - std::exchange(collected_.*field, published_.*field);
}

}  // namespace fairlead::net
