#include "server/net/call_relay.h"

#include <list>
#include <memory>
#include <string>
#include <utility>

#include "base/check.h"
#include "server/net/grpc_call.h"
#include "server/net/gzip.h"
#include "server/net/reactor.h"

namespace fairlead::net {
namespace {

size_t framed_bytes(std::span<const Bytes> parts) {
  size_t bytes = kMessageHeaderBytes;
  for (const Bytes& part : parts) bytes += part.size();
  return bytes;
}

}  // namespace

// The call on the event loop. It may outlive its server, so it does not use relay_ once it is done.
class CallRelay::Call final : public ServerCall {
 public:
  Call(CallRelay& relay, GrpcCall& remote)
      : relay_(relay),
        remote_(&remote),
        link_(remote.relayed.link->shared_from_this()),
        route_(*remote.relayed.route),
        observer_(link_->router->observer()),
        deadline_(remote.relayed.deadline),
        slot_(remote.relayed.slot) {}

  std::string_view path() const override { return remote_ ? std::string_view(route_.path) : std::string_view(); }
  std::string_view metadata(std::string_view name) const override {
    return remote_ ? remote_->metadata(name) : std::string_view();
  }
  std::string_view peer_address() const override { return link_->peer_address; }
  std::string local_address() const override { return link_->local_address; }
  std::string_view peer_common_name() const override { return link_->peer_common_name; }
  io::Nanos deadline() const override { return deadline_; }
  bool done() const override { return done_; }
  CallHandler* handler() const override { return done_ ? nullptr : handler_.get(); }
  void set_handler(std::unique_ptr<CallHandler> handler) override {
    if (!done_) handler_ = std::move(handler);
  }
  size_t queued_bytes() const override {
    return done_ ? 0 : sent_bytes_ - remote_->relayed.written_bytes.load(std::memory_order_relaxed);
  }
  void set_drain_mark(size_t bytes) override {
    drain_mark_ = bytes;
    awaits_drain_ = false;
    await_drain();
  }

  void send_message(std::span<const Bytes> parts) override {
    if (done_) return;
    if (observer_ && note().trace != 0) observer_->on_sent(*this, route_);
    count_response(parts);
    reactor().to_thread(
        [relay = &relay_, call = remote_](std::span<const Bytes> message) {
          relay->receive_response(*call, message);
          call->send_message(message);
        },
        parts);
    await_drain();
  }

  void reply(std::span<const Bytes> parts) override {
    if (done_) return;
    count_response(parts);
    reactor().to_thread(
        [relay = &relay_, call = end(Status(), parts)](std::span<const Bytes> message) {
          relay->receive_response(*call, message);
          relay->release(*call)->reply(message);
        },
        parts);
  }

  void finish(const Status& status) override {
    if (done_) return;
    reactor().to_thread(
        [relay = &relay_, call = end(status, {}), status](auto) { relay->release(*call)->finish(status); });
  }

  void set_error_metadata(std::string name, std::string value) override {
    if (done_) return;
    reactor().to_thread([call = remote_, name = std::move(name), value = std::move(value)](auto) {
      call->set_error_metadata(name, value);
    });
  }

  // The I/O thread resumes only when the backlog is gone, so the backlog does not grow from one pause to the next.
  void pause_input(bool paused) override {
    paused_ = paused;
    if (done_ || delivering_) return;
    delivering_ = true;
    while (!backlog_.empty() && !paused_ && !done_) deliver(take_from_backlog());
    delivering_ = false;
    if (done_) return;
    if (std::exchange(remote_paused_, paused_) != paused_)
      reactor().to_thread([call = remote_, pause = paused_](auto) { call->pause_input(pause); });
    if (backlog_.empty() && std::exchange(half_close_pending_, false) && handler_) handler_->on_half_close(*this);
  }

  // --- events from the I/O thread, while the call is not done

  void start() {
    ++route_.stats.started;
    if (server().options.measure_handling) began_ = server().loop.now_precise();
    if (observer_) observer_->on_start(*this, route_);
    if (unary() || !admit(nullptr)) return;
    handler_ = route_.stream(*this);
    CHECK(handler_ || done_, "a streaming method must return a handler or finish the call");
  }

  void on_message(Bytes bytes, bool compressed) {
    Message message{std::move(bytes), compressed};
    if (unary()) return dispatch(std::move(message));
    if (!paused_) return deliver(std::move(message));
    count_backlog(backlog_.emplace_back(std::move(message)).held_bytes());
    if (link_->paused_bytes > server().options.connection_partial_bytes_max) finish(err_too_much_input());
  }

  void on_half_close() {
    half_close_pending_ = true;
    pause_input(paused_);
  }

  void on_drained() {
    awaits_drain_ = false;
    await_drain();
    if (!awaits_drain_ && handler_) handler_->on_drained(*this);
  }

  void cancel(const Status& reason) {
    finish(reason);
    if (handler_) handler_->on_cancel(*this, reason);
  }

  void destroy_handler() { handler_.reset(); }

 private:
  struct Message {
    Bytes bytes;
    bool compressed = false;
    size_t held_bytes() const { return sizeof(Message) + bytes.size(); }
  };

  void release() override { delete this; }
  Reactor& reactor() { return relay_.reactor_; }
  Core& server() { return reactor().server(); }
  bool unary() const { return route_.kind == MethodKind::kUnary; }

  // The I/O thread has checked the queue limit, but without the responses to the calls just before this one.
  void dispatch(Message request) {
    const auto is_long = [&] { return may_have_long_reply(route_, request.bytes, request.compressed); };
    if (is_over_queue(server().options, link_->queued_bytes(), is_long))
      return reactor().to_thread([call = remote_](auto parts) { call->requeue(parts[0]); }, {&request.bytes, 1});
    if (receive(request) && admit(&request.bytes)) route_.unary(ref(), std::move(request.bytes));
  }

  void deliver(Message message) {
    if (receive(message) && handler_) handler_->on_message(*this, std::move(message.bytes));
  }

  // Both return false if they have finished the call.
  bool receive(Message& message) {
    if (message.compressed) {
      Result<Bytes> plain = gunzip(message.bytes.view(), server().options.message_bytes_max);
      if (!plain.is_ok()) {
        finish(plain.status());
        return false;
      }
      message.bytes = *std::move(plain);
    }
    ++route_.stats.messages_received;
    if (observer_) observer_->on_request(*this, route_, message.bytes);
    return true;
  }
  bool admit(const Bytes* request) {
    const Router::Guard& guard = link_->router->guard();
    const Status status = guard ? guard(*this, route_, request) : Status();
    if (!status.is_ok()) finish(status);
    return status.is_ok();
  }

  Message take_from_backlog() {
    Message message = std::move(backlog_.front());
    backlog_.pop_front();
    count_backlog(-message.held_bytes());
    return message;
  }
  void count_backlog(size_t bytes) {
    link_->paused_bytes += bytes;
    server().stats.buffer_bytes += bytes;
  }

  void count_response(std::span<const Bytes> parts) {
    const size_t bytes = framed_bytes(parts);
    sent_bytes_ += bytes;
    reactor().on_response_sent(*link_, bytes, unary());
    ++route_.stats.messages_sent;
  }

  void await_drain() {
    if (awaits_drain_ || queued_bytes() <= drain_mark_) return;
    awaits_drain_ = true;
    reactor().to_thread([call = remote_, mark = drain_mark_](auto) {
      call->relayed.drain_mark = mark;
      call->relayed.relay->on_sent(*call);
    });
  }

  // Returns the GrpcCall, to which the caller must send the last task.
  GrpcCall* end(const Status& status, std::span<const Bytes> response) {
    done_ = true;
    ++route_.stats.handled[static_cast<size_t>(status.code())];
    if (observer_) observer_->on_end(*this, route_, status, response);
    note().request = Bytes();
    if (server().options.measure_handling) count_handling_time(route_.stats, server().loop.now_precise() - began_);
    while (!backlog_.empty()) take_from_backlog();
    relay_.ended_.push_back(std::move(relay_.calls_[slot_]));
    return std::exchange(remote_, nullptr);
  }

  CallRelay& relay_;
  GrpcCall* remote_;
  const std::shared_ptr<Link> link_;
  Router::Route& route_;
  CallObserver* const observer_;
  const io::Nanos deadline_;
  const uint32_t slot_;
  std::unique_ptr<CallHandler> handler_;
  std::list<Message> backlog_;  // arrived after pause_input(), before the I/O thread paused
  uint64_t sent_bytes_ = 0;
  size_t drain_mark_ = kDrainMarkDefaultBytes;
  io::Nanos began_ = 0;
  bool done_ = false, paused_ = false, remote_paused_ = false, delivering_ = false;
  bool half_close_pending_ = false, awaits_drain_ = false;
};

// --- I/O thread

// Runs `action` on the event loop, unless the call has ended there.
template <typename Action>
void CallRelay::notify(const GrpcCall& call, Action action, std::span<const Bytes> parts) {
  reactor_.to_event_loop(
      [this, slot = call.relayed.slot, action = std::move(action)](std::span<Bytes> received) {
        if (!reactor_.stopped() && calls_[slot]) action(static_cast<Call&>(*calls_[slot]), received);
      },
      parts);
}

void CallRelay::on_start(GrpcCall& call, Link& link, Router::Route& route) {
  if (free_slots_.empty()) {
    free_slots_.push_back(static_cast<uint32_t>(grpc_calls_.size()));
    grpc_calls_.emplace_back();
  }
  RelayState& state = call.relayed;
  state.relay = this;
  state.link = &link;
  state.route = &route;
  state.deadline = call.deadline();
  state.slot = free_slots_.back();
  state.drain_mark.reset();
  state.received_bytes = 0;
  state.written_bytes.store(0, std::memory_order_relaxed);
  free_slots_.pop_back();
  grpc_calls_[state.slot] = call.ref();
  reactor_.to_event_loop([this, remote = &call](auto) {
    if (reactor_.stopped()) return;
    const uint32_t slot = remote->relayed.slot;
    if (slot >= calls_.size()) calls_.resize(slot + 1);
    auto* started = new Call(*this, *remote);
    calls_[slot] = started->ref();
    started->start();
  });
  reactor_.on_input(sizeof(GrpcCall) + call.headers().bytes());  // A few bytes on the wire are enough to start a call.
}

void CallRelay::on_message(GrpcCall& call, const Bytes& message, bool compressed) {
  notify(call, [compressed](Call& to, auto parts) { to.on_message(std::move(parts[0]), compressed); }, {&message, 1});
  reactor_.on_input(sizeof(io::Mailbox::Task) + sizeof(Bytes));
}

void CallRelay::on_half_close(GrpcCall& call) {
  notify(call, [](Call& to, auto) { to.on_half_close(); });
}

void CallRelay::on_sent(GrpcCall& call) {
  RelayState& state = call.relayed;
  const size_t queued = call.queued_bytes();
  // gzip can enlarge a message, but the size that the handler sees must only grow when it sends.
  if (state.received_bytes > state.written_bytes.load(std::memory_order_relaxed) + queued)
    state.written_bytes.store(state.received_bytes - queued, std::memory_order_relaxed);
  if (!state.drain_mark || queued > *state.drain_mark) return;
  state.drain_mark.reset();
  notify(call, [](Call& to, auto) { to.on_drained(); });
}

void CallRelay::on_end(GrpcCall& call, const Status& status, bool canceled) {
  notify(call, [status, canceled](Call& to, auto) { canceled ? to.cancel(status) : to.finish(status); });
}

void CallRelay::on_refused(Router::Route& route, Code code) {
  reactor_.to_event_loop([this, &route, code](auto) {
    if (!reactor_.stopped()) ++route.stats.handled[static_cast<size_t>(code)];
  });
}

void CallRelay::receive_response(GrpcCall& call, std::span<const Bytes> parts) {
  const size_t bytes = framed_bytes(parts);
  call.relayed.received_bytes += bytes;
  reactor_.on_response_received(*call.relayed.link, bytes, call.unary());
}

CallRef CallRelay::release(GrpcCall& call) {
  call.end_relay();
  free_slots_.push_back(call.relayed.slot);
  return std::move(grpc_calls_[call.relayed.slot]);
}

void CallRelay::release_all() {
  for (const CallRef& call : grpc_calls_)
    if (call) release(static_cast<GrpcCall&>(*call));
}

// --- event loop

void CallRelay::cancel_all(const Status& reason) {
  for (const CallRef& call : calls_)
    if (call) static_cast<Call&>(*call).cancel(reason);
}

// A handler's destructor may end further calls.
void CallRelay::end_turn() {
  while (!ended_.empty()) {
    const CallRef call = std::move(ended_.back());
    ended_.pop_back();
    static_cast<Call&>(*call).destroy_handler();
  }
}

}  // namespace fairlead::net
