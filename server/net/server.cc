#include "server/net/server.h"

#include <algorithm>
#include <list>
#include <utility>

#include "server/net/connection_set.h"
#include "server/net/grpc_call.h"
#include "server/net/reactor.h"
#include "server/net/server_core.h"

namespace fairlead::net {

// --- shared parts
// --------------------------------------------------------------------------------------------------

namespace {
constexpr size_t kFreeCallsMax = 4096;
}

void ServerOptions::fit_to_memory(uint64_t memory_bytes, int64_t streams) {
  constexpr uint64_t kBytesPerStream = 16 << 10, kPartialBytesMin = 16 << 20;
  connection_partial_bytes_max = std::max<uint64_t>({kPartialBytesMin, memory_bytes / 2, 4 * message_bytes_max});
  const uint64_t fitting = std::clamp<uint64_t>(memory_bytes / kBytesPerStream, concurrent_streams_max, INT32_MAX);
  concurrent_streams_max = static_cast<uint32_t>(streams > 0 ? std::min<uint64_t>(streams, fitting) : fitting);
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

namespace {

// A connection that may be closed to free memory. One on an I/O thread may close by itself meanwhile.
struct Candidate {
  Connection* local = nullptr;
  std::shared_ptr<Link> link;
  size_t bytes = 0;
  const std::string& peer_address() const { return link ? link->peer_address : local->peer_address(); }
};

}  // namespace

struct Server::Impl {
  Impl(io::World& world, ServerOptions options);
  ~Impl();
  void accept(std::unique_ptr<io::Stream> stream, Router& router, std::string peer_common_name = {});
  bool refuses(size_t open);
  size_t connection_count() const;
  const ServerStats& stats();
  void turn();
  void stop();
  void check_drained();
  void check_memory();
  std::vector<Candidate> largest_connections(size_t (*bytes_of)(const Connection&));
  void close(std::span<const Candidate> chosen, void (*how)(Connection&));

  Core core;
  tls::Handshakes handshakes;
  std::list<tls::ListenOptions> tls_listens;
  std::vector<std::unique_ptr<io::Listener>> listeners;
  ConnectionSet connections{core};
  std::function<void()> on_drained;
  MemoryGuard* memory = nullptr;
  io::RateLimit refusal_log;
  uint64_t hook = 0;
  bool stats_collected = false;  // from the reactors, in this iteration
};

Server::Impl::Impl(io::World& world, ServerOptions options)
    : core(world, std::move(options)), handshakes(world, core.options.tls_fresh_max, core.options.tls_begun_max) {
  hook = core.loop.add_turn_hook([this] { turn(); });
  core.check_memory = [this] { check_memory(); };
  for (io::Thread* thread : core.options.io_threads) core.reactors.push_back(std::make_shared<Reactor>(core, *thread));
}

Server::Impl::~Impl() {
  stop();
  for (const auto& reactor : core.reactors) reactor->calls().end_turn();
  check_drained();
  core.loop.remove_turn_hook(hook);
}

void Server::Impl::accept(std::unique_ptr<io::Stream> stream, Router& router, std::string peer_common_name) {
  if (core.draining || refuses(connection_count())) return;  // closed
  if (memory && !memory->admits_connection()) {
    ++core.stats.connections_refused;
    return;
  }
  connections.add(std::move(stream), router, std::move(peer_common_name));
}

bool Server::Impl::refuses(size_t open) {
  if (open < core.options.connections_max) return false;
  ++core.stats.connections_refused;
  if (core.world.log && refusal_log.allow(core.loop.now(), 1, 1))
    core.world.log->warn(
        "refused a connection: the remaining file descriptors are reserved; raise the limit of open files",
        {{"connections", open}});
  return true;
}

size_t Server::Impl::connection_count() const {
  size_t count = connections.open().size();
  for (const auto& reactor : core.reactors) count += reactor->connection_count();
  return count;
}

const ServerStats& Server::Impl::stats() {
  if (!std::exchange(stats_collected, true))
    for (const auto& reactor : core.reactors) reactor->collect_stats();
  return core.stats;
}

void Server::Impl::turn() {
  connections.end_turn();
  for (const auto& reactor : core.reactors) reactor->calls().end_turn();
  stats_collected = false;
  check_drained();
}

// Returns the connections of all threads for which `bytes_of` is not 0, the largest first.
std::vector<Candidate> Server::Impl::largest_connections(size_t (*bytes_of)(const Connection&)) {
  std::vector<Candidate> found;
  const auto add = [&](const ConnectionSet& set) {
    for (const auto& connection : set.open()) {
      Link* link = connection->link();
      if (const size_t bytes = bytes_of(*connection); bytes > 0)
        found.push_back({link ? nullptr : connection.get(), link ? link->shared_from_this() : nullptr, bytes});
    }
  };
  add(connections);
  for (const auto& reactor : core.reactors) reactor->with_connections(add);
  std::ranges::stable_sort(found, std::greater(), &Candidate::bytes);
  return found;
}

void Server::Impl::close(std::span<const Candidate> chosen, void (*how)(Connection&)) {
  if (chosen.empty()) return;
  for (const Candidate& one : chosen)
    if (one.local) how(*one.local);
  for (const auto& reactor : core.reactors) {
    reactor->with_connections([&](const ConnectionSet&) {
      for (const Candidate& one : chosen)
        if (one.link && one.link->reactor == reactor.get() && one.link->connection) how(*one.link->connection);
    });
  }
}

// Frees an eighth of the buffers at a time. What that returns to the system is known only afterwards.
void Server::Impl::check_memory() {
  core.unchecked_bytes = 0;
  if (!memory || !memory->exhausted()) return;
  const std::vector<Candidate> largest = largest_connections(
      [](const Connection& c) { return c.buffer_bytes() + (c.link() ? c.link()->paused_bytes : 0); });
  // The I/O threads have now written what they could, which may have been enough.
  if (largest.empty() || (!core.reactors.empty() && !memory->exhausted())) return;
  const uint64_t wanted = core.stats.buffer_bytes - core.stats.buffer_bytes / 8 * 7;
  size_t closed = 0, freed = 0;
  while (closed < largest.size() && freed < wanted) freed += largest[closed++].bytes;
  close({largest.data(), closed}, [](Connection& c) { c.shed(); });
  core.stats.connections_shed += closed;
  if (core.world.log)
    core.world.log->warn(
        "memory is almost exhausted: closed the client connections with the largest buffers",
        {{"connections", closed}, {"buffer-bytes", freed}, {"remote-addr", largest.front().peer_address()}});
}

void Server::Impl::check_drained() {
  if (on_drained && connection_count() == 0) std::exchange(on_drained, nullptr)();
}

void Server::Impl::stop() {
  listeners.clear();
  handshakes.stop();
  connections.stop();
  for (const auto& reactor : core.reactors) reactor->stop();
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
  if (impl_->core.draining || impl_->refuses(impl_->connection_count() + tls_stats().open)) return;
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
  impl_->on_drained = std::move(done);
  impl_->connections.drain();
  for (const auto& reactor : impl_->core.reactors) reactor->drain();
  impl_->core.ask_for_turn();
}

void Server::close_connections_gracefully() {
  impl_->connections.close_gracefully();
  for (const auto& reactor : impl_->core.reactors) reactor->close_gracefully();
  impl_->core.ask_for_turn();
}

bool Server::idle() {
  return impl_->largest_connections([](const Connection& c) -> size_t { return c.busy(); }).empty();
}

void Server::set_short_reads(bool enabled) { impl_->core.short_reads = enabled; }

void Server::set_congested(bool congested) {
  std::atomic<bool>& flag = *impl_->core.congested;
  if (flag.load(std::memory_order_relaxed) != congested) flag.store(congested, std::memory_order_relaxed);
}

void Server::set_memory_guard(MemoryGuard* guard) { impl_->memory = guard; }

void Server::stop() { impl_->stop(); }

const ServerOptions& Server::options() const { return impl_->core.options; }
size_t Server::drop_slow_readers(size_t bytes) {
  Core& core = impl_->core;
  if (stats().unread_bytes < bytes) return 0;
  const std::vector<Candidate> slow =
      impl_->largest_connections([](const Connection& c) { return c.reads_slowly() ? c.unread_bytes() : 0; });
  size_t slow_bytes = 0;
  for (const Candidate& one : slow) slow_bytes += one.bytes;
  size_t dropped = 0, freed = 0;
  while (dropped < slow.size() && core.stats.unread_bytes >= bytes + freed && slow_bytes - freed >= bytes / 2) {
    const Candidate& one = slow[dropped++];
    freed += one.bytes;
    if (core.world.log)
      core.world.log->warn("closed the connection of a slow reader to free response memory for other reads",
                           {{"remote-addr", one.peer_address()}, {"unread-bytes", one.bytes}});
  }
  impl_->close({slow.data(), dropped}, [](Connection& c) { c.abort(unavailable("the client reads too slowly")); });
  core.stats.connections_dropped += dropped;
  return dropped;
}

const ServerStats& Server::stats() const { return impl_->stats(); }
const tls::Stats& Server::tls_stats() const { return impl_->handshakes.stats(); }

}  // namespace fairlead::net
