#include "server/process/commands/startup_probes.h"

#include <string>
#include <utility>

namespace fairlead::server {

StartupProbes::StartupProbes(const io::World& world)
    : world_(world),
      metrics_server_(std::make_unique<net::Server>(world_, net::ServerOptions())),
      client_server_(std::make_unique<net::Server>(world_, net::ServerOptions())) {
  router_.set_http([this](const net::HttpRequest& request, net::HttpReplyPtr reply) { reply->send(respond(request)); });
  http1_router_.set_http(router_.http());
  http1_router_.add_raw("PRI *", [this](std::unique_ptr<io::Stream> stream, const std::string&) {
    world_.loop->post([closed_later = std::shared_ptr<io::Stream>(std::move(stream))] {});
  });
}

Result<std::unique_ptr<StartupProbes>> StartupProbes::start(const io::World& world,
                                                            const server_member::Listeners& listeners) {
  std::unique_ptr<StartupProbes> probes(new StartupProbes(world));
  // A TLS listener offers HTTP/2 to every client, so it stays closed, as it does during any other start.
  server_member::Listener plain = listeners.client;
  std::erase_if(plain.endpoints, [](const server_member::Endpoint& endpoint) { return endpoint.tls.has_value(); });
  RETURN_IF_ERROR(listen(*probes->metrics_server_, listeners.metrics, probes->router_, *world.log).status());
  RETURN_IF_ERROR(listen(*probes->client_server_, listeners.client_http, probes->router_, *world.log).status());
  RETURN_IF_ERROR(listen(*probes->client_server_, plain, probes->http1_router_, *world.log).status());
  return probes;
}

void StartupProbes::end_import() { metrics_server_.reset(); }

net::HttpResponse StartupProbes::respond(const net::HttpRequest& request) const {
  if (request.path == "/livez" || request.path.starts_with("/livez/")) return net::plain_text(200, "ok\n");
  // This is the liveness probe of kubeadm before 1.31, and of some charts.
  if (request.path == "/health" && request.query_values("serializable") == std::vector<std::string>{"true"})
    return net::HttpResponse::json(200, R"({"health":"true","reason":""})");
  return net::plain_error(
             503, metrics_server_ ? "importing etcd's data" : "waiting until a majority of the members runs Fairlead")
      .with_header("Connection", "close");
}

}  // namespace fairlead::server
