#include "server/net/connection.h"

#include <algorithm>

#include "server/net/h2_frame.h"
#include "server/net/reactor.h"
#include "server/net/stream_relay.h"
#include "server/tls/stream.h"

namespace fairlead::net {

namespace {

constexpr char kTlsHandshakeByte = 0x16;
constexpr size_t kHttp2PrefixBytes = 4;  // "PRI " is no HTTP/1.1 method

constexpr size_t kSniffBytes = 1024;
constexpr size_t kShortReadBytes = 12 << 10, kSmallCallBytes = 2048;
constexpr size_t kMemoryCheckBytes = 1 << 20;

// With the kernel's socket.
size_t idle_connection_bytes(bool tls) { return (tls ? 48 : 18) << 10; }

// Is `text` a beginning of `whole`, or the other way round?
bool may_become(std::string_view text, std::string_view whole) {
  size_t n = std::min(text.size(), whole.size());
  return text.substr(0, n) == whole.substr(0, n);
}

// What the calls of a connection end with that its client has left: it cancelled them, as grpc-go counts it.
Status left(std::string why) { return Status(Code::kCancelled, std::move(why)); }

// On an address that is served with and without TLS every stream is a tls::Stream.
bool is_encrypted(const io::Stream& stream) {
  const auto* tls = dynamic_cast<const tls::Stream*>(&stream);
  return tls && tls->encrypted();
}

}  // namespace

std::span<char> thread_read_buffer() {
  static thread_local std::unique_ptr<char[]> buffer(new char[kReadBufferBytes]);
  return {buffer.get(), kReadBufferBytes};
}

Connection::Connection(Core& core, std::unique_ptr<io::Stream> stream, Router& router, std::string peer_common_name)
    : core_(core),
      router_(router),
      stream_(std::move(stream)),
      peer_address_(stream_->peer_address()),
      secure_(is_encrypted(*stream_)),
      peer_common_name_(std::move(peer_common_name)),
      opened_(core.loop.now()),
      last_read_(opened_),
      last_write_(opened_) {
  ++core_.stats.connections_open;
  ++core_.stats.connections_total;
  core_.stats.connection_bytes += idle_connection_bytes(secure_);
  stream_->set_handler(this);
}

Connection::~Connection() {
  if (!dead()) abort(unavailable("server stopped"));
  if (moved_) return;
  if (link_) link_->reactor->on_closed(*link_);
  --core_.stats.connections_open;
  core_.stats.connection_bytes -= idle_connection_bytes(secure_);
  core_.stats.buffer_bytes -= buffer_bytes_;
}

bool Connection::has_certificate() const {
  const auto* tls = dynamic_cast<const tls::Stream*>(stream_.get());
  return tls && tls->peer().verified;
}

void Connection::count_buffers() {
  const size_t bytes = out_.size() + (session_ ? session_->buffer_bytes() : 0);
  if (bytes > buffer_bytes_) core_.unchecked_bytes += bytes - buffer_bytes_;
  core_.stats.buffer_bytes += bytes - std::exchange(buffer_bytes_, bytes);
}

void Connection::shed() {
  abort(unavailable("the member is out of memory"));
  session_.reset();
  count_buffers();
}

void Connection::on_readable() {
  if (dead() || (link_ && !link_->reactor->may_read(*link_))) return;
  std::span<char> buffer = thread_read_buffer();
  // Requests are left for the reactor to read, so that its flow control covers them.
  if (state_ == State::kSniffing && !core_.reactors.empty()) buffer = buffer.first(kSniffBytes);
  if (core_.short_reads && sends_small_calls_) buffer = buffer.first(kShortReadBytes);
  io::IoResult got = stream_->read(buffer);
  if (got.bytes > 0) {
    core_.stats.received_bytes += got.bytes;
    last_read_ = core_.loop.now();
    const uint64_t calls_before = core_.stats.calls_total;
    feed({buffer.data(), got.bytes});
    sends_small_calls_ = (core_.stats.calls_total - calls_before) * kSmallCallBytes >= got.bytes;
    if (link_) link_->reactor->on_input(got.bytes);
    count_buffers();
    if (core_.unchecked_bytes >= kMemoryCheckBytes) core_.check_memory();
  }
  if (dead()) return;
  if (!got.error.is_ok()) {
    abort(left("connection lost: " + std::string(got.error.message())));
  } else if (got.eof) {
    end_of_input();
  }
}

void Connection::feed(std::string_view bytes) {
  if (state_ == State::kLingering || closing_) return;  // no longer listened to
  if (state_ == State::kSniffing) {
    first_.append(bytes);
    sniff();
    return;
  }
  Status status = session_->on_bytes(bytes);
  if (!status.is_ok()) close_after_flush(true);
  mark_dirty();
}

void Connection::sniff() {
  for (const auto& [prefix, protocol] : router_.raw()) {
    if (!may_become(first_, prefix)) continue;
    if (first_.size() < prefix.size()) return;  // more will tell
    stream_->set_handler(nullptr);
    state_ = State::kDead;
    std::unique_ptr<io::Stream> stream = std::move(stream_);
    core_.on_dead(*this);
    if (const auto& threads = core_.options.io_threads; !threads.empty())
      stream = relay_stream(core_.loop, *threads.front(), std::move(stream));
    protocol(std::move(stream), std::move(first_));
    return;
  }
  if (first_[0] == kTlsHandshakeByte) {
    if (core_.world.log && core_.tls_on_plain_log.allow(core_.loop.now(), tls::kTlsLogPerSecond, tls::kTlsLogBurst))
      core_.world.log->warn("rejected connection: a TLS handshake on an address that is served without TLS",
                            {{"remote-addr", peer_address_}, {"local-addr", stream_->local_address()}});
    ++core_.stats.connections_dropped;
    return abort(unavailable("received a TLS handshake on a plaintext port"));
  }
  if (may_become(first_, h2::kClientPreface)) {
    if (first_.size() < kHttp2PrefixBytes) return;
    if (!core_.reactors.empty() && io::detach(*stream_)) return move_to_reactor();
    session_ = make_h2_session(core_, *this);
  } else {
    session_ = make_http1_session(core_, *this);
  }
  state_ = State::kSession;
  std::string first = std::exchange(first_, std::string());
  if (core_.draining) session_->drain();
  feed(first);
}

void Connection::move_to_reactor() {
  auto link = std::make_shared<Link>();
  link->router = &router_;
  link->peer_address = peer_address_;
  link->local_address = local_address();
  link->peer_common_name = peer_common_name_;
  link->idle_bytes = idle_connection_bytes(secure_);
  state_ = State::kDead;
  moved_ = true;
  core_.on_dead(*this);
  Reactor& least_used = **std::ranges::min_element(core_.reactors, {}, &Reactor::connection_count);
  least_used.adopt(std::move(link), std::move(stream_), std::move(first_));
}

void Connection::start_on_reactor(std::shared_ptr<Link> link, std::string_view first) {
  link_ = std::move(link);
  feed(first);
}

void Connection::end_of_input() {
  if (state_ == State::kSession && !closing_ && !session_->on_eof()) {
    stream_->pause_reading(true);  // only the write side is left
    mark_dirty();
    return;
  }
  abort(left("connection closed by the client"));
}

void Connection::on_writable() {
  blocked_ = false;
  mark_dirty();
}

void Connection::flush() {
  if (dead() || blocked_) return;
  size_t written = 0;
  for (;;) {
    // With enough at hand the session is not asked, and may have more.
    bool more = session_ && (out_.size() >= kFillBytes || session_->fill(out_));
    if (out_.empty()) break;
    io::IoResult result = out_.flush(*stream_);
    core_.stats.sent_bytes += result.bytes;
    written += result.bytes;
    pace_.sent_bytes += result.bytes;
    if (result.bytes > 0) last_write_ = core_.loop.now();
    if (!result.error.is_ok()) {
      abort(left("connection lost: " + std::string(result.error.message())));
      return;
    }
    if (result.would_block) {
      blocked_ = true;
      return;
    }
    if (!more) break;
    if (written >= kTurnWriteBytesMax) {
      mark_dirty();
      return;
    }
  }
  last_write_ = core_.loop.now();
  if (session_ && session_->finished()) closing_ = true;
  if (closing_ && state_ != State::kLingering) linger();
}

void Connection::replace_session(std::unique_ptr<Session> next) {
  replaced_ = std::exchange(session_, std::move(next));
  set_unread_bytes(0);
  mark_dirty();
}

void Connection::after_flush() {
  replaced_.reset();
  if (session_ && !dead()) session_->after_flush();
  count_buffers();
}

void Connection::close_after_flush(bool dropped) {
  if (dropped && !dropped_) ++core_.stats.connections_dropped;
  dropped_ = dropped_ || dropped;
  closing_ = true;
  mark_dirty();
}

// Closing a socket with unread input resets it, and the client may lose our last words: so
// half-close, and wait a little for the client to do the same.
void Connection::linger() {
  if (session_) session_->lost(unavailable("connection closed"));
  set_unread_bytes(0);
  state_ = State::kLingering;
  linger_until_ = core_.loop.now() + kLingerTimeout;
  stream_->shutdown_write();
  stream_->pause_reading(false);
}

void Connection::abort(const Status& reason) {
  if (dead()) return;
  bool had_session = session_ && state_ == State::kSession;
  state_ = State::kDead;
  stream_->set_handler(nullptr);
  if (had_session) session_->lost(reason);
  out_.clear();
  set_unread_bytes(0);
  core_.on_dead(*this);
}

void Connection::drain() {
  if (state_ == State::kSniffing) return abort(unavailable("server stopped"));
  busy_at_drain_ = (busy() || !out_.empty()) && !(session_ && session_->is_only_endless());
  drain_session();
}

void Connection::drain_session() {
  if (!session_ || state_ != State::kSession) return;
  session_->drain();
  mark_dirty();
}

void Connection::sweep(io::Nanos now) {
  const ServerOptions& options = core_.options;
  if (dead()) return;
  if (state_ == State::kLingering) {
    if (now >= linger_until_) abort(unavailable("connection closed"));
    return;
  }
  if (state_ == State::kSniffing) {
    if (now - opened_ >= options.first_bytes_timeout) {
      ++core_.stats.connections_dropped;
      abort(unavailable("timed out waiting for the first request"));
    }
    return;
  }
  bool stuck = blocked_ && now - last_write_ >= options.write_stall_timeout;
  if ((stuck || session_->stalled(now)) && (closing_ || !session_->may_pause())) {
    ++core_.stats.connections_dropped;
    if (core_.world.log)
      core_.world.log->warn("closed the connection of a client that does not read its responses",
                            {{"remote-addr", peer_address_}, {"unread-bytes", uint64_t{unread_bytes_}}});
    abort(unavailable("timed out waiting for the client to read"));
    return;
  }
  measure_pace(now);
  Status status = session_->sweep(now);
  if (!status.is_ok()) {
    ++core_.stats.connections_dropped;
    abort(status);
  }
}

void Connection::measure_pace(io::Nanos now) {
  if (pace_.unread_bytes > 0 && now - pace_.since < kSlowReaderWindow) return;
  pace_ = {.since = now, .unread_bytes = unread_bytes_, .was_slow = pace_.slow()};
}

io::Nanos Connection::quiet_until() const {
  return state_ != State::kSession || blocked_ || closing_ ? 0 : session_->quiet_until();
}

}  // namespace fairlead::net
