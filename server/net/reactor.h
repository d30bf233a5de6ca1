// The part of a server that runs on one I/O thread. Internal to server/net.
//
// The event loop accepts a connection, completes its TLS handshake and detects its protocol. An HTTP/2 connection then
// moves to a reactor, where the same Connection and H2Session serve it. Its requests are relayed to the event loop
// (call_relay.h, page_relay.h), so handlers, guards and observers never run on an I/O thread.
//
// Bounds: a reactor stops reading while the event loop is kReactorInputBytesMax behind. A response counts in
// ServerStats, and toward the queue limits of its connection and call, from the moment that a handler sends it.
// Threads: every member and method belongs to the thread that its section names.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <span>
#include <string>
#include <unordered_set>
#include <utility>
#include <vector>

#include "server/io/thread.h"
#include "server/net/call_relay.h"
#include "server/net/connection_set.h"
#include "server/net/server_core.h"

namespace fairlead::net {

class PageRelay;

constexpr size_t kReactorInputBytesMax = 2 << 20;

// A connection that has moved to a reactor. It lives until both threads have run all tasks of its requests.
struct Link : std::enable_shared_from_this<Link> {
  // --- constant
  Reactor* reactor = nullptr;
  Router* router = nullptr;
  std::string peer_address, local_address, peer_common_name;
  size_t idle_bytes = 0;  // its part of ServerStats::connection_bytes

  // --- event loop
  size_t queued_bytes() const { return sent_bytes - written_bytes.load(std::memory_order_relaxed); }
  alignas(kCacheLineBytes) uint64_t sent_bytes = 0;  // of all unary and HTTP responses so far
  size_t paused_bytes = 0;                           // messages that arrived for paused calls

  // --- I/O thread
  void set_queued_bytes(size_t bytes) { written_bytes.store(received_bytes - bytes, std::memory_order_relaxed); }
  alignas(kCacheLineBytes) Connection* connection = nullptr;  // null once it is destroyed
  uint64_t received_bytes = 0;                                // of sent_bytes
  alignas(kCacheLineBytes) std::atomic<uint64_t> written_bytes = 0;
};

class Reactor : public std::enable_shared_from_this<Reactor> {
 public:
  CallRelay& calls() { return calls_; }

  // --- event loop
  Reactor(Core& server, io::Thread& thread);
  // Takes over a detached stream, from which `first` has been read.
  void adopt(std::shared_ptr<Link> link, std::unique_ptr<io::Stream> stream, std::string first);
  void drain();
  void close_gracefully();
  // Cancels all requests and closes all connections before it returns. It must be called before the server is destroyed.
  void stop();
  // Runs `task` on the I/O thread while the event loop waits, then updates the server's statistics.
  void with_connections(const std::function<void(const ConnectionSet&)>& task);
  void collect_stats();  // adds what has changed on the I/O thread to the server's statistics
  void to_thread(io::Mailbox::Task task, std::span<const Bytes> parts = {}) {
    if (!stopped_) to_thread_.send(std::move(task), parts);
  }
  // Counts a response until on_response_received(). `unread`: also in ServerStats::unread_bytes.
  void on_response_sent(Link& link, size_t bytes, bool unread);
  bool stopped() const { return stopped_; }
  Core& server() { return server_; }  // unless stopped
  size_t connection_count() const { return connection_count_; }
  std::unordered_set<PageRelay*>& open_pages() { return open_pages_; }

  // --- I/O thread
  // The reactor outlives the task, but it may have stopped when the task runs.
  void to_event_loop(io::Mailbox::Task task, std::span<const Bytes> parts = {}) {
    to_event_loop_.send(std::move(task), parts);
  }
  void on_response_received(Link& link, size_t bytes, bool unread);
  bool may_read(Link& link);  // If not, the connection is paused until the event loop has caught up.
  void on_input(size_t bytes);
  void on_closed(Link& link);

 private:
  void publish_stats();
  void on_input_processed(size_t bytes);

  io::Thread& thread_;
  io::Mailbox& to_thread_;
  io::Mailbox& to_event_loop_;
  CallRelay calls_{*this};

  // --- event loop
  Core& server_;
  bool stopped_ = false;
  size_t connection_count_ = 0, connection_bytes_ = 0;
  std::unordered_set<PageRelay*> open_pages_;
  ServerStats collected_;

  // --- both, once per iteration. A task would wake the event loop after every write.
  alignas(kCacheLineBytes) std::mutex stats_mutex_;
  ServerStats published_;

  // --- I/O thread
  alignas(kCacheLineBytes) io::World world_;
  std::optional<Core> core_;
  std::optional<ConnectionSet> connections_;
  uint64_t hook_ = 0;
  size_t input_bytes_ = 0;       // read, and not known to be processed by the event loop
  size_t unreported_bytes_ = 0;  // the part for which no acknowledgement has been requested
  std::vector<std::shared_ptr<Link>> throttled_;
};

}  // namespace fairlead::net
