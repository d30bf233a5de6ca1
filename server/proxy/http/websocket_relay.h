// Passes messages between a client's WebSocket and the one that the proxy has opened to a member.
//
// Each direction buffers kRelayQueueBytesMax plus one message, and then pauses the sender. Runs on the event loop.
#pragma once

#include <functional>
#include <memory>
#include <string>

#include "base/lifetime.h"
#include "server/net/out_queue.h"
#include "server/net/websocket.h"
#include "server/net/ws_frame.h"

namespace fairlead::proxy {

constexpr size_t kRelayQueueBytesMax = 1 << 20;

class WebSocketRelay final : private io::StreamHandler {
 public:
  // `received` holds bytes that were already read from the member after the handshake. `on_end` is called once,
  // asynchronously, when the relay ends. It may destroy this object.
  WebSocketRelay(const io::World& world, std::unique_ptr<net::WebSocket> client, std::unique_ptr<io::Stream> member,
                 std::string_view received, std::function<void()> on_end);

 private:
  void on_readable() override;
  void on_writable() override;
  void send_to_member(net::WsOpcode opcode, std::string_view payload);
  void send_to_client(std::string_view frames);
  void wait_for_client();  // Pauses reading from the member until a slow client has caught up.
  void end();

  const io::World world_;  // event loop, network, disk and logger
  std::unique_ptr<net::WebSocket> client_;
  std::unique_ptr<io::Stream> member_;
  net::WsReader reader_{INT32_MAX, /*masked=*/false};
  net::OutQueue to_member_;
  std::function<void()> on_end_;  // empty after end() was called
  Lifetime lifetime_;             // disables pending callbacks on destruction
};

}  // namespace fairlead::proxy
