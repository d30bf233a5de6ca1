#include <httplib.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

#include <thread>

#include "base/text.h"
#include "operator/controller/metrics.h"

namespace fairlead::ops {

struct StatusServer::Impl {
  httplib::Server server;
  std::thread thread;
  int port = 0;
};

namespace {

// 200 "ok", or 503 and why.
httplib::Server::Handler answer(std::function<std::string()> trouble) {
  return [trouble = std::move(trouble)](const httplib::Request&, httplib::Response& response) {
    const std::string why = trouble();
    response.status = why.empty() ? 200 : 503;
    response.set_content(why.empty() ? "ok\n" : why + "\n", "text/plain");
  };
}

// A node may have IPv6 switched off, or be without it.
bool has_ipv6() {
  const int fd = ::socket(AF_INET6, SOCK_STREAM | SOCK_CLOEXEC, 0);
  sockaddr_in6 any{};
  any.sin6_family = AF_INET6;
  const bool can = fd >= 0 && ::bind(fd, reinterpret_cast<const sockaddr*>(&any), sizeof any) == 0;
  if (fd >= 0) ::close(fd);
  return can;
}

}  // namespace

Result<std::unique_ptr<StatusServer>> StatusServer::start(const std::string& address, Pages pages) {
  const size_t colon = address.rfind(':');
  if (colon == std::string::npos) return invalid_argument("\"" + address + "\": expected host:port");
  std::string host = address.substr(0, colon);
  if (host.starts_with('[') && host.ends_with(']')) host = host.substr(1, host.size() - 2);
  // A socket of IPv6 serves IPv4 as well (httplib sees to that), where the node has both.
  if (host.empty() || host == "::") host = has_ipv6() ? "::" : "0.0.0.0";
  const auto port = parse_integer<uint16_t>(address.substr(colon + 1));
  if (!port) return invalid_argument("\"" + address + "\": the port must be a number up to 65535");
  auto impl = std::make_unique<Impl>();
  impl->server.new_task_queue = [] { return new httplib::ThreadPool(kHttpThreads); };
  // Not SO_REUSEPORT, httplib's default: a second process on the port must fail, not share it in
  // silence.
  impl->server.set_socket_options([](socket_t socket) {
    const int on = 1;
    ::setsockopt(socket, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
  });
  impl->server.set_keep_alive_max_count(1);
  impl->server.set_read_timeout(5);
  impl->server.Get("/metrics",
                   [metrics = std::move(pages.metrics)](const httplib::Request&, httplib::Response& response) {
                     response.set_content(metrics(), "text/plain; version=0.0.4; charset=utf-8");
                   });
  impl->server.Get("/healthz", answer(std::move(pages.unhealthy)));
  impl->server.Get("/readyz", answer(std::move(pages.unready)));
  impl->port = *port == 0 ? impl->server.bind_to_any_port(host) : impl->server.bind_to_port(host, *port) ? *port : -1;
  if (impl->port <= 0) return unavailable("cannot listen on " + address);
  impl->thread = std::thread([server = &impl->server] { server->listen_after_bind(); });
  return std::unique_ptr<StatusServer>(new StatusServer(std::move(impl)));
}

StatusServer::StatusServer(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}

StatusServer::~StatusServer() {
  // stop() before the listener runs would be lost.
  while (!impl_->server.is_running()) std::this_thread::yield();
  impl_->server.stop();
  impl_->thread.join();
}

int StatusServer::port() const { return impl_->port; }

}  // namespace fairlead::ops
