#include "server/net/server.h"

#include <algorithm>
#include <list>
#include <utility>

#include "server/net/connection.h"
#include "server/net/grpc_call.h"
#include "server/net/server_core.h"

namespace fairlead::net {

// --- shared parts
// --------------------------------------------------------------------------------------------------

namespace {
constexpr size_t kFreeCallsMax = 4096;
}

CallPool::~CallPool() {
  for (GrpcCall* call : free_) delete call;
}

GrpcCall* CallPool::take() {
  ++outstanding_;
  if (free_.empty()) {
    auto* call = new GrpcCall;
    call->pool = this;
    return call;
  }
  GrpcCall* call = free_.back();
  free_.pop_back();
  return call;
}

void CallPool::give(GrpcCall* call) {
  --outstanding_;
  if (free_.size() < kFreeCallsMax && !orphaned_) {
    free_.push_back(call);
  } else {
    delete call;
  }
  if (orphaned_ && outstanding_ == 0) delete this;
}

void CallPool::orphan() {
  orphaned_ = true;
  if (outstanding_ == 0) delete this;
}

Core::Core(io::World& w, ServerOptions o)
    : world(w),
      loop(*w.loop),
      options(std::move(o)),
      pool(new CallPool),
      packing(w.workers ? std::make_shared<tls::Gate>(w.workers) : nullptr),
      deadlines(loop,
                [](DeadlineEntry& entry) {
                  static_cast<GrpcCall&>(entry).cancel(Status(Code::kDeadlineExceeded, "context deadline exceeded"),
                                                       true);
                }),
      self(std::make_shared<Core*>(this)) {}

Core::~Core() {
  *self = nullptr;
  graveyard.clear();
  pool->orphan();
}

void Core::mark_dirty(Connection& connection) {
  if (connection.dirty) return;
  connection.dirty = true;
  dirty.push_back(&connection);
  if (last_flush == loop.now()) ask_for_turn();  // the hook of this turn has run already
}

void Core::ask_for_turn() {
  if (std::exchange(wake_posted, true)) return;
  loop.post([alive = self] {
    if (*alive) (*alive)->wake_posted = false;
  });
}

void Core::flush_turn() {
  std::vector<Connection*> now = std::exchange(dirty, {});
  for (Connection* connection : now) {
    connection->dirty = false;
    connection->flush();
  }
  last_flush = loop.now();
  for (Connection* connection : now) {
    connection->after_flush();
    if (connection->index < quiet_until.size()) quiet_until[connection->index] = 0;
  }
  if (dirty.empty()) {
    now.clear();
    dirty = std::move(now);  // keeps the capacity
  } else {
    ask_for_turn();  // some had more to say than one turn takes
  }
  std::vector<std::unique_ptr<CallHandler>> ended = std::exchange(graveyard, {});
  ended.clear();
}

// --- the server
// ----------------------------------------------------------------------------------------------------

struct Server::Impl {
  Impl(io::World& world, ServerOptions options);
  ~Impl();
  void accept(std::unique_ptr<io::Stream> stream, Router& router, std::string peer_common_name = {});
  void turn();
  void bury();
  void sweep();
  void arm_sweep();
  void stop();
  void check_drained();
  void check_memory();

  Core core;
  tls::Handshakes handshakes;
  std::list<tls::ListenOptions> tls_listens;
  std::vector<std::unique_ptr<io::Listener>> listeners;
  std::vector<std::unique_ptr<Connection>> connections;
  std::vector<std::unique_ptr<Connection>> dead;
  std::function<void()> on_drained;
  MemoryGuard* memory = nullptr;
  uint64_t hook = 0;
  io::TimerId sweep_timer = 0;
  io::Nanos sweep_due = 0;  // while the timer is set
};

Server::Impl::Impl(io::World& world, ServerOptions options)
    : core(world, std::move(options)), handshakes(world, core.options.tls_fresh_max, core.options.tls_begun_max) {
  hook = core.loop.add_turn_hook([this] { turn(); });
  core.check_memory = [this] { check_memory(); };
  core.on_dead = [this](Connection& connection) {
    size_t index = connection.index;
    if (index == SIZE_MAX) return;
    connection.index = SIZE_MAX;
    dead.push_back(std::move(connections[index]));
    if (index + 1 != connections.size()) {
      connections[index] = std::move(connections.back());
      connections[index]->index = index;
    }
    connections.pop_back();
    core.quiet_until[index] = core.quiet_until.back();
    core.quiet_until.pop_back();
  };
}

Server::Impl::~Impl() {
  stop();
  bury();
  core.loop.remove_turn_hook(hook);
  if (sweep_timer) core.loop.cancel_timer(sweep_timer);
}

void Server::Impl::accept(std::unique_ptr<io::Stream> stream, Router& router, std::string peer_common_name) {
  if (connections.size() >= core.options.connections_max || core.draining || (memory && !memory->admits_connection())) {
    if (!core.draining) ++core.stats.connections_refused;
    return;  // closed
  }
  auto connection = std::make_unique<Connection>(core, std::move(stream), router, std::move(peer_common_name));
  connection->index = connections.size();
  connections.push_back(std::move(connection));
  core.quiet_until.push_back(0);
  arm_sweep();
}

void Server::Impl::turn() {
  if (sweep_timer && core.loop.now() >= sweep_due) sweep();
  if (!core.dirty.empty() || !core.graveyard.empty()) core.flush_turn();
  check_memory();
  if (!dead.empty()) bury();
}

// Frees an eighth of the buffers at a time. What that returns to the system is known only afterwards.
void Server::Impl::check_memory() {
  core.unchecked_bytes = 0;
  if (!memory || !memory->exhausted() || connections.empty()) return;
  std::vector<Connection*> largest;
  for (const auto& connection : connections) largest.push_back(connection.get());
  std::ranges::stable_sort(largest, std::greater(), &Connection::buffer_bytes);
  const uint64_t before = core.stats.buffer_bytes;
  size_t closed = 0;
  while (closed < largest.size() && largest[closed]->buffer_bytes() > 0 && core.stats.buffer_bytes > before / 8 * 7)
    largest[closed++]->shed();
  core.stats.connections_shed += closed;
  if (core.world.log)
    core.world.log->warn("memory is almost exhausted: closed the client connections with the largest buffers",
                         {{"connections", closed},
                          {"buffer-bytes", before - core.stats.buffer_bytes},
                          {"remote-addr", largest.front()->peer_address()}});
}

void Server::Impl::bury() {
  std::vector<std::unique_ptr<Connection>> gone = std::exchange(dead, {});
  for (auto& connection : gone) {
    if (connection->dirty) std::erase(core.dirty, connection.get());
  }
  gone.clear();
  core.graveyard.clear();
  check_drained();
}

void Server::Impl::check_drained() {
  if (!core.draining || !connections.empty() || !on_drained) return;
  std::exchange(on_drained, nullptr)();
}

// The first iteration after the interval sweeps. So the sweep shares the wakeup of a Raft tick, where there is one.
void Server::Impl::arm_sweep() {
  constexpr io::Nanos kSlack = kSweepInterval / 8;
  if (sweep_timer || connections.empty()) return;
  sweep_due = core.loop.now() + kSweepInterval;
  sweep_timer = core.loop.add_timer(sweep_due + kSlack, [this] { sweep(); });
}

void Server::Impl::sweep() {
  core.loop.cancel_timer(std::exchange(sweep_timer, 0));
  io::Nanos now = core.loop.now();
  for (size_t i = connections.size(); i > 0; --i) {
    if (i > connections.size() || core.quiet_until[i - 1] > now) continue;
    Connection& connection = *connections[i - 1];
    connection.sweep(now);
    // Others may have gone with it: its place may be another one now.
    if (connection.index != SIZE_MAX) core.quiet_until[connection.index] = connection.quiet_until();
  }
  arm_sweep();
}

void Server::Impl::stop() {
  listeners.clear();
  handshakes.stop();
  core.draining = true;
  while (!connections.empty()) connections.back()->abort(unavailable("server stopped"));
}

Server::Server(io::World& world, ServerOptions options) : impl_(std::make_unique<Impl>(world, std::move(options))) {}
Server::~Server() = default;

Result<std::string> Server::listen(const std::string& address, Router& router) {
  auto listener = impl_->core.world.net->listen(
      address,
      [impl = impl_.get(), &router](std::unique_ptr<io::Stream> stream) { impl->accept(std::move(stream), router); });
  if (!listener.is_ok()) return listener.status();
  std::string taken = listener.value()->address();
  impl_->listeners.push_back(std::move(listener).value());
  return taken;
}

Result<std::string> Server::listen(const std::string& address, Router& router, tls::ListenOptions tls) {
  const tls::ListenOptions& how = impl_->tls_listens.emplace_back(std::move(tls));
  auto listener = impl_->core.world.net->listen(
      address, [this, &router, &how](std::unique_ptr<io::Stream> stream) { serve(std::move(stream), router, how); });
  if (!listener.is_ok()) return listener.status();
  std::string taken = listener.value()->address();
  impl_->listeners.push_back(std::move(listener).value());
  return taken;
}

void Server::serve(std::unique_ptr<io::Stream> accepted, Router& router, const tls::ListenOptions& tls) {
  if (impl_->core.draining) return;
  impl_->handshakes.accept(
      std::move(accepted), tls,
      [impl = impl_.get(), &router, &tls](std::unique_ptr<io::Stream> stream, const tls::Peer& peer) {
        bool identified = tls.context->config().client_cert_auth && peer.verified;
        impl->accept(std::move(stream), router, identified ? peer.common_name : std::string());
      });
}

void Server::serve(std::unique_ptr<io::Stream> stream, Router& router, std::string peer_common_name) {
  impl_->accept(std::move(stream), router, std::move(peer_common_name));
}

void Server::drain(std::function<void()> done) {
  impl_->listeners.clear();
  impl_->handshakes.stop();
  impl_->core.draining = true;
  impl_->on_drained = std::move(done);
  for (size_t i = impl_->connections.size(); i > 0; --i) impl_->connections[i - 1]->drain();
  impl_->core.loop.post([alive = impl_->core.self, impl = impl_.get()] {
    if (*alive) impl->check_drained();
  });
}

void Server::set_memory_guard(MemoryGuard* guard) { impl_->memory = guard; }

void Server::stop() { impl_->stop(); }

const ServerOptions& Server::options() const { return impl_->core.options; }
size_t Server::drop_slow_readers(size_t bytes) {
  Core& core = impl_->core;
  if (core.stats.unread_bytes < bytes) return 0;
  std::vector<Connection*> slow;
  size_t slow_bytes = 0;
  for (const auto& connection : impl_->connections)
    if (connection->reads_slowly()) slow_bytes += slow.emplace_back(connection.get())->unread_bytes();
  std::stable_sort(slow.begin(), slow.end(), [](auto* a, auto* b) { return a->unread_bytes() > b->unread_bytes(); });
  size_t dropped = 0;
  for (; dropped < slow.size() && core.stats.unread_bytes >= bytes && slow_bytes >= bytes / 2; ++dropped) {
    Connection& connection = *slow[dropped];
    slow_bytes -= connection.unread_bytes();
    if (core.world.log)
      core.world.log->warn("closed the connection of a slow reader to free response memory for other reads",
                           {{"remote-addr", connection.peer_address()}, {"unread-bytes", connection.unread_bytes()}});
    connection.abort(unavailable("the client reads too slowly"));
  }
  core.stats.connections_dropped += dropped;
  return dropped;
}

const ServerStats& Server::stats() const { return impl_->core.stats; }
const tls::Stats& Server::tls_stats() const { return impl_->handshakes.stats(); }

}  // namespace fairlead::net
