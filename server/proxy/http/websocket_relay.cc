#include "server/proxy/http/websocket_relay.h"

#include <array>
#include <utility>

namespace fairlead::proxy {

WebSocketRelay::WebSocketRelay(const io::World& world, std::unique_ptr<net::WebSocket> client,
                               std::unique_ptr<io::Stream> member, std::string_view received,
                               std::function<void()> on_end)
    : world_(world), client_(std::move(client)), member_(std::move(member)), on_end_(std::move(on_end)) {
  member_->set_handler(this);
  client_->set_handler([this](std::string_view message) { send_to_member(net::WsOpcode::kText, message); },
                       [this] { end(); }, [this] { end(); });
  send_to_client(received);
}

void WebSocketRelay::send_to_member(net::WsOpcode opcode, std::string_view payload) {
  to_member_.append(Bytes::take(net::ws_masked_frame(opcode, payload, static_cast<uint32_t>(world_.random->next()))));
  to_member_.flush(*member_);  // the next read reports an error
  if (to_member_.size() > kRelayQueueBytesMax) client_->pause_input(true);
}

void WebSocketRelay::on_writable() {
  to_member_.flush(*member_);
  if (to_member_.size() <= kRelayQueueBytesMax) client_->pause_input(false);
}

void WebSocketRelay::on_readable() {
  thread_local std::array<char, 64 << 10> buffer;
  const io::IoResult got = member_->read(buffer);
  send_to_client({buffer.data(), got.bytes});
  if (got.eof || !got.error.is_ok()) return end();
  if (client_->queued_bytes() > kRelayQueueBytesMax) wait_for_client();
}

void WebSocketRelay::send_to_client(std::string_view frames) {
  using Kind = net::WsEvent::Kind;
  while (on_end_ && !frames.empty()) {
    net::WsEvent event = reader_.next(frames);
    if (event.kind == Kind::kMessage) {
      client_->send(Bytes::take(std::move(event.payload)));
    } else if (event.kind == Kind::kPing) {
      send_to_member(net::WsOpcode::kPong, event.payload);
    } else if (event.kind == Kind::kClose || event.kind == Kind::kRefuse) {
      client_->fail(event.code, event.payload);
      end();
    }
  }
}

// Polls, because a WebSocket has no callback for a drained queue.
void WebSocketRelay::wait_for_client() {
  const bool full = client_->queued_bytes() > kRelayQueueBytesMax / 2;
  member_->pause_reading(full);
  if (full)
    world_.loop->add_timer(world_.loop->now() + 10 * io::kMillisecond, lifetime_.guard([this] { wait_for_client(); }));
}

void WebSocketRelay::end() {
  if (!on_end_) return;
  member_->set_handler(nullptr);
  world_.loop->post(lifetime_.guard(std::exchange(on_end_, nullptr)));
}

}  // namespace fairlead::proxy
