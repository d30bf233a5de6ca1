// A test fixture with a simulated proxy, two fake members, and clients that send raw HTTP.
#pragma once

#include <gtest/gtest.h>

#include <array>
#include <memory>
#include <string>
#include <vector>

#include "server/io/sim/world.h"
#include "server/net/server.h"
#include "server/proxy/http/http_forward.h"

namespace fairlead::proxy {

using io::kMillisecond;
using io::kSecond;

constexpr std::string_view kGet = "GET /v2/keys/a HTTP/1.1\r\nHost: h\r\n\r\n";
constexpr std::string_view kPut = "PUT /v2/keys/a HTTP/1.1\r\nHost: h\r\nContent-Length: 7\r\n\r\nvalue=1";
constexpr std::string_view kOk = "HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok";
constexpr std::string_view kStreamHead = "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n";

// One end of a connection, on which a test reads and writes raw bytes.
struct RawConnection final : io::StreamHandler {
  explicit RawConnection(std::unique_ptr<io::Stream> s) : stream(std::move(s)) { stream->set_handler(this); }
  void on_connected() override { send(""); }
  void on_writable() override { send(""); }
  void on_readable() override {
    std::array<char, 16384> buffer{};
    const io::IoResult result = stream->read(buffer);
    received.append(buffer.data(), result.bytes);
    closed = result.eof || !result.error.is_ok();
    if (closed) stream->pause_reading(true);
  }
  void send(std::string_view bytes) {
    to_send.append(bytes);
    const std::string_view rest = to_send;
    if (!rest.empty()) to_send.erase(0, stream->writev({&rest, 1}).bytes);
  }
  bool has(std::string_view text) const { return received.find(text) != std::string::npos; }

  std::unique_ptr<io::Stream> stream;
  std::string received, to_send;
  bool closed = false;
};

class HttpForwardTest : public testing::Test {
 protected:
  static constexpr io::sim::HostId kProxy = 0, kClient = 1, kFirst = 2;  // kFirst is the host of member 0.
  static std::string url(size_t i) { return "http://10.0.1." + std::to_string(i) + ":2379"; }

  void SetUp() override {
    for (const char* address : {"10.0.0.1", "10.0.0.2", "10.0.1.0", "10.0.1.1"}) sim.add_host(address);
    proxy_world = sim.start_process(kProxy);
    client_world = sim.start_process(kClient);
    for (uint32_t i : {0, 1}) {
      member_worlds[i] = sim.start_process(kFirst + i);
      listen(i);
    }
  }
  void listen(size_t i) {
    listeners[i] = *member_worlds[i].net->listen(url(i).substr(7), [this, i](auto stream) {
      members[i].push_back(std::make_unique<RawConnection>(std::move(stream)));
      if (!members_read) members[i].back()->stream->pause_reading(true);
    });
  }
  // Starts the proxy with both members as endpoints. It tries member 0 first.
  void start(const HttpForwardOptions& options = {}) {
    forward = std::make_unique<HttpForward>(proxy_world, options);
    forward->set_endpoints({url(0)});
    forward->set_endpoints({url(0), url(1)});
    router.set_http([this](auto request, auto reply) { forward->handle(std::move(request), std::move(reply)); });
    server = std::make_unique<net::Server>(proxy_world, net::ServerOptions());
    ASSERT_TRUE(server->listen("10.0.0.1:2379", router).is_ok());
  }
  RawConnection& send_request(std::string_view request) {
    clients.push_back(std::make_unique<RawConnection>(client_world.net->connect("10.0.0.1:2379")));
    clients.back()->send(request);
    sim.run_for(100 * kMillisecond);
    return *clients.back();
  }
  void respond(size_t member, std::string_view bytes) {
    ASSERT_FALSE(members[member].empty());
    members[member].back()->send(bytes);
    sim.run_for(100 * kMillisecond);
  }
  void disconnect(size_t member) {
    members[member].clear();
    sim.run_for(100 * kMillisecond);
  }
  bool has_metric(const std::string& line) const {
    MetricsText page;
    forward->write_metrics(page);
    return page.text.find("\n" + line + "\n") != std::string::npos;
  }

  io::sim::SimWorld sim{16};
  io::World proxy_world, client_world;
  std::array<io::World, 2> member_worlds;
  std::array<std::unique_ptr<io::Listener>, 2> listeners;
  std::array<std::vector<std::unique_ptr<RawConnection>>, 2> members;  // the accepted connections
  bool members_read = true;  // If false, members accept connections but do not read from them.
  std::vector<std::unique_ptr<RawConnection>> clients;
  std::unique_ptr<HttpForward> forward;
  net::Router router;
  std::unique_ptr<net::Server> server;
};

}  // namespace fairlead::proxy
