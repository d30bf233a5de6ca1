#include "server/net/stream_relay.h"

#include <algorithm>
#include <atomic>
#include <deque>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/lifetime.h"
#include "server/io/acks.h"
#include "server/net/out_queue.h"
#include "server/net/server_core.h"

namespace fairlead::net {
namespace {

class RelayedStream;

// The end of a relayed stream on the I/O thread.
class StreamPump final : public io::StreamHandler, public std::enable_shared_from_this<StreamPump> {
 public:
  StreamPump(io::Thread& thread, std::unique_ptr<io::Stream> stream) : thread_(thread), stream_(std::move(stream)) {}

  void start() {
    io::attach(*stream_, thread_.loop());
    stream_->pause_reading(false);
    stream_->set_handler(this);
  }
  // The posted flush combines the writes of a batch, and still precedes the responses to clients.
  void write(std::span<const Bytes> parts) {
    if (out_.empty()) thread_.loop().post([self = shared_from_this()] { self->flush(); });
    for (const Bytes& part : parts) out_.append(part);
  }
  void report_when_flushed() {
    report_flushed_ = true;
    flush();
  }
  void shutdown_write() {
    shutdown_pending_ = true;
    flush();
  }
  void on_consumed(size_t bytes) {
    unconsumed_bytes_ -= bytes;
    update_reading();
  }
  void close() {
    flush();
    out_.clear();
    stream_.reset();
  }

  RelayedStream* owner = nullptr;  // event loop only
  std::atomic<uint64_t> written_bytes = 0;

 private:
  void on_readable() override;
  void on_writable() override { flush(); }
  void flush();
  void update_reading() { stream_->pause_reading(ended_ || unconsumed_bytes_ >= kRelayWindowBytes); }

  io::Thread& thread_;
  std::unique_ptr<io::Stream> stream_;
  OutQueue out_;
  size_t unconsumed_bytes_ = 0;
  bool ended_ = false, report_flushed_ = false, shutdown_pending_ = false;
};

// Passes all calls to local_ until that has moved into pump_.
class RelayedStream final : public io::Stream,
                            public io::SharedWriter,
                            public io::AckSource,
                            private io::StreamHandler {
 public:
  RelayedStream(io::Loop& loop, io::Thread& thread, std::unique_ptr<io::Stream> stream)
      : loop_(loop),
        thread_(thread),
        local_(std::move(stream)),
        inner_(*local_),
        peer_address_(local_->peer_address()) {}
  ~RelayedStream() override {
    if (!pump_) return;
    pump_->owner = nullptr;
    thread_.to_thread().send([pump = pump_](auto) { pump->close(); });  // keeps the pump for all earlier tasks
  }

  // The stream must not move inside one of its own callbacks.
  void move_soon() {
    loop_.post(lifetime_.guard([this] { move(); }));
  }

  void set_handler(io::StreamHandler* handler) override {
    handler_ = handler;
    local_ ? local_->set_handler(handler ? this : nullptr) : notify_soon();
  }
  void pause_reading(bool paused) override {
    paused_ = paused;
    local_ ? local_->pause_reading(paused) : notify_soon();
  }
  void shutdown_write() override {
    if (local_) return local_->shutdown_write();
    thread_.to_thread().send([pump = pump_.get()](auto) { pump->shutdown_write(); });
  }
  std::string peer_address() const override { return peer_address_; }
  std::string local_address() const override { return local_ ? local_->local_address() : local_address_; }
  std::optional<io::AckState> ack_state() const override { return io::ack_state(inner_); }

  io::IoResult read(std::span<char> into) override {
    if (local_) return local_->read(into);
    if (input_.empty()) return end_.value_or(io::IoResult{.would_block = true});
    size_t size = 0;
    while (!input_.empty() && size < into.size()) {
      const size_t copied = input_.front().view().copy(into.data() + size, into.size() - size, input_offset_);
      size += copied;
      input_offset_ += copied;
      if (input_offset_ < input_.front().size()) break;
      input_.pop_front();
      input_offset_ = 0;
    }
    consumed_bytes_ += size;
    if (consumed_bytes_ >= kRelayWindowBytes / 4) {
      thread_.to_thread().send(
          [pump = pump_.get(), bytes = std::exchange(consumed_bytes_, 0)](auto) { pump->on_consumed(bytes); });
    }
    return {.bytes = size};
  }

  io::IoResult writev(std::span<const std::string_view> parts) override {
    if (local_) {
      io::IoResult result = local_->writev(parts);
      blocked_ = result.would_block;
      return result;
    }
    std::vector<Bytes> copies;
    for (std::string_view part : parts) copies.push_back(Bytes::copy(part));
    return write_shared(copies);
  }

  io::IoResult write_shared(std::span<const Bytes> parts) override {
    if (local_) {
      std::vector<std::string_view> views;
      for (const Bytes& part : parts) views.push_back(part.view());
      return writev(views);
    }
    if (!write_error_.is_ok()) return {.error = write_error_};
    const size_t queued = sent_bytes_ - pump_->written_bytes.load(std::memory_order_relaxed);
    size_t count = 0, bytes = 0;
    while (count < parts.size() && queued + bytes < kRelayWindowBytes) bytes += parts[count++].size();
    sent_bytes_ += bytes;
    if (bytes > 0) thread_.to_thread().send([pump = pump_.get()](auto data) { pump->write(data); }, parts.first(count));
    if (count < parts.size() && !std::exchange(blocked_, true)) await_flush();
    return {.bytes = bytes, .would_block = count < parts.size()};
  }

  // --- events from the pump
  void on_input(std::span<Bytes> parts) {
    for (Bytes& part : parts) input_.push_back(std::move(part));
    notify();
  }
  void on_end(const Status& error) {
    end_ = io::IoResult{.eof = error.is_ok(), .error = error};
    notify();
  }
  void on_flushed(const Status& error) {
    if (write_error_.is_ok()) write_error_ = error;
    writable_ = writable_ || blocked_;
    blocked_ = false;
    notify();
  }

 private:
  void on_connected() override {
    move_soon();
    handler_->on_connected();
  }
  void on_readable() override { handler_->on_readable(); }
  void on_writable() override {
    blocked_ = false;
    handler_->on_writable();
  }

  void move() {
    if (!local_ || !io::detach(*local_)) return;
    local_address_ = local_->local_address();
    pump_ = std::make_shared<StreamPump>(thread_, std::move(local_));
    pump_->owner = this;
    thread_.to_thread().send([pump = pump_.get()](auto) { pump->start(); });
    if (blocked_) await_flush();
  }

  void await_flush() {
    thread_.to_thread().send([pump = pump_.get()](auto) { pump->report_when_flushed(); });
  }

  bool has_event() const { return handler_ && (writable_ || (!paused_ && (!input_.empty() || end_))); }

  // Level-triggered, like a socket.
  void notify() {
    if (!has_event()) return;
    const auto repeat = lifetime_.guard([this] { notify_soon(); });  // The handler may destroy this stream.
    std::exchange(writable_, false) ? handler_->on_writable() : handler_->on_readable();
    repeat();
  }
  void notify_soon() {
    if (!has_event() || std::exchange(notify_posted_, true)) return;
    loop_.post(lifetime_.guard([this] {
      notify_posted_ = false;
      notify();
    }));
  }

  io::Loop& loop_;
  io::Thread& thread_;
  std::unique_ptr<io::Stream> local_;
  const io::Stream& inner_;  // The pump keeps it for as long as this object exists.
  std::shared_ptr<StreamPump> pump_;
  std::string peer_address_, local_address_;
  io::StreamHandler* handler_ = nullptr;
  std::deque<Bytes> input_;
  size_t input_offset_ = 0;          // in the first part
  size_t consumed_bytes_ = 0;        // not yet reported to the pump
  std::optional<io::IoResult> end_;  // follows input_
  uint64_t sent_bytes_ = 0;
  Status write_error_;
  bool paused_ = false, blocked_ = false, writable_ = false, notify_posted_ = false;
  Lifetime lifetime_;
};

void StreamPump::on_readable() {
  constexpr size_t kPartBytes = 64 << 10;  // malloc maps much larger blocks one by one.
  const std::span<char> buffer = thread_read_buffer();
  const io::IoResult got = stream_->read(buffer);
  unconsumed_bytes_ += got.bytes;
  ended_ = got.eof || !got.error.is_ok();
  update_reading();
  for (size_t offset = 0; offset < got.bytes; offset += kPartBytes) {
    const Bytes part = Bytes::copy({buffer.data() + offset, std::min(kPartBytes, got.bytes - offset)});
    thread_.to_event_loop().send(
        [self = shared_from_this()](std::span<Bytes> parts) {
          if (self->owner) self->owner->on_input(parts);
        },
        {&part, 1});
  }
  if (!ended_) return;
  thread_.to_event_loop().send([self = shared_from_this(), error = got.error](auto) {
    if (self->owner) self->owner->on_end(error);
  });
}

void StreamPump::flush() {
  if (!stream_) return;
  const io::IoResult wrote = out_.flush(*stream_);
  written_bytes.fetch_add(wrote.bytes, std::memory_order_relaxed);
  if (!wrote.error.is_ok()) out_.clear();
  if (!out_.empty()) return;
  if (std::exchange(shutdown_pending_, false)) stream_->shutdown_write();
  if (!std::exchange(report_flushed_, false) && wrote.error.is_ok()) return;
  thread_.to_event_loop().send([self = shared_from_this(), error = wrote.error](auto) {
    if (self->owner) self->owner->on_flushed(error);
  });
}

class RelayedNet final : public io::Net {
 public:
  RelayedNet(io::Loop& loop, io::Thread& thread, io::Net& below) : loop_(loop), thread_(thread), below_(below) {}
  Result<std::unique_ptr<io::Listener>> listen(const std::string& address,
                                               std::function<void(std::unique_ptr<io::Stream>)> on_accept) override {
    return below_.listen(address, std::move(on_accept));
  }
  std::unique_ptr<io::Stream> connect(const std::string& address) override {
    return std::make_unique<RelayedStream>(loop_, thread_, below_.connect(address));
  }

 private:
  io::Loop& loop_;
  io::Thread& thread_;
  io::Net& below_;
};

}  // namespace

std::unique_ptr<io::Stream> relay_stream(io::Loop& loop, io::Thread& thread, std::unique_ptr<io::Stream> stream) {
  auto relayed = std::make_unique<RelayedStream>(loop, thread, std::move(stream));
  relayed->move_soon();
  return relayed;
}

std::unique_ptr<io::Net> relay_connections(io::Loop& loop, io::Thread& thread, io::Net& below) {
  return std::make_unique<RelayedNet>(loop, thread, below);
}

}  // namespace fairlead::net
