#include "server/api/http.h"

#include "base/text.h"
#include "server/api/pages.h"
#include "server/gateway/gateway_socket.h"
#include "server/gateway/watch_lines.h"
#include "server/net/origin.h"
#include "server/net/path.h"
#include "server/net/websocket.h"

namespace fairlead::api {
namespace {

// Adds the headers of CORS to whatever is answered.
class CorsReply final : public net::HttpReply {
 public:
  CorsReply(net::HttpReplyPtr reply, std::string origin) : reply_(std::move(reply)), origin_(std::move(origin)) {}
  void send(net::HttpResponse response) override { reply_->send(with(std::move(response))); }
  void send_head(net::HttpResponse head) override { reply_->send_head(with(std::move(head))); }
  void send_chunk(Bytes chunk) override { reply_->send_chunk(std::move(chunk)); }
  void end() override { reply_->end(); }
  size_t queued_bytes() const override { return reply_->queued_bytes(); }
  bool alive() const override { return reply_->alive(); }
  bool may_be_gone() const override { return reply_->may_be_gone(); }
  void on_gone(std::function<void()> callback) override { reply_->on_gone(std::move(callback)); }
  // A WebSocket's answer has none of them, as in etcd: no browser asks for them there.
  std::unique_ptr<net::WebSocket> upgrade(const net::HttpRequest& request, const net::HttpHeaders& headers) override {
    return reply_->upgrade(request, headers);
  }

 private:
  net::HttpResponse with(net::HttpResponse response) {
    net::HttpHeaders& headers = response.headers;
    headers.reserve(headers.size() + 3);
    headers.emplace_back("Access-Control-Allow-Headers", "accept, content-type, authorization");
    headers.emplace_back("Access-Control-Allow-Methods", "POST, GET, OPTIONS, PUT, DELETE");
    headers.emplace_back("Access-Control-Allow-Origin", origin_);
    return response;
  }
  net::HttpReplyPtr reply_;
  std::string origin_;
};

bool allowed(const std::set<std::string>& list, std::string_view name) {
  return list.empty() || list.contains("*") || list.contains(std::string(name));
}

// Without the port, as Go's httputil cuts it.
std::string_view host_of(std::string_view header) {
  if (header.starts_with('[')) return header.substr(0, header.find(']')).substr(1);
  return header.substr(0, header.find(':'));
}

std::string unknown_host_text(std::string_view host) {
  return "\nfairlead received your request, but the Host header was unrecognized.\n\nTo fix this, choose one of the "
         "following options:\n- Enable TLS, then any HTTPS request will be allowed.\n- Add the hostname you want to "
         "use "
         "to the whitelist in settings.\n  - e.g. etcd --host-whitelist " +
         json_string(host) +
         "\n\nThis requirement has been added to help prevent \"DNS Rebinding\" attacks (CVE-2018-5702).\n";
}

}  // namespace

void HttpEndpoints::add_client_endpoints(net::Router& endpoints, net::Router& methods) {
  if (!options_.gateway.watch_lines)
    options_.gateway.watch_lines = std::make_shared<gateway::WatchLines>(
        *world_.loop, [this](size_t bytes) { return bytes <= node_.memory().buffer_bytes_max() / 3; });
  metrics_.set_watch_lines(options_.gateway.watch_lines.get());
  endpoints.set_http(std::bind_front(&HttpEndpoints::serve_client, this, std::ref(methods)), gateway::is_duplex);
}

void HttpEndpoints::add_metrics_endpoints(net::Router& router) {
  router.set_http([this](net::HttpRequest request, net::HttpReplyPtr reply) {
    if (auto redirect = net::redirect_if_unclean(request)) return reply->send(*std::move(redirect));
    const std::optional<HttpAccess> access = http_access_of(request.path, kMetricsPort);
    if (!access) return reply->send(net::page_not_found());
    if (options_.audit && !options_.audit(request, *access, reply)) return;
    serve_endpoint(std::move(request), std::move(reply), false);
  });
}

// The client port: whose Host and Origin are asked about, then the gateway or a page.
void HttpEndpoints::serve_client(net::Router& router, net::HttpRequest request, net::HttpReplyPtr reply) {
  std::string_view host = host_of(request.header("host"));
  if (!request.secure && !allowed(options_.host_whitelist, host)) {
    world_.log->warn("rejecting HTTP request to prevent DNS rebinding attacks", {{"host", host}});
    return reply->send(net::plain_error(421, unknown_host_text(host)));
  }
  const std::optional<HttpAccess> access = http_access_of(request.path, kClientPort);
  // A request that is refused here never becomes a gRPC call, so it needs its own line in the audit log.
  const auto audit_refusal = [&] {
    return !options_.audit ||
           options_.audit(request, access == HttpAccess::kDiscovery ? *access : HttpAccess::kAdmin, reply);
  };
  if (access == HttpAccess::kConsole && console_ && net::borrows_certificate(request) && !audit_refusal()) return;
  if (access && console_ && console_(request, reply)) return;  // It has a stricter rule for other sites.
  if (const std::string site(request.header("origin"));
      net::borrows_certificate(request) && (site == "*" || !options_.cors.contains(site))) {
    if (!audit_refusal()) return;
    return reply->send(net::plain_error(
        403,
        "a page of another site may not use this client certificate; to allow the site, add its origin to --cors"));
  }
  bool gateway = options_.gateway_enabled && access == HttpAccess::kGateway;
  // A certificate's name would be silently ignored there: nobody should believe otherwise.
  if (gateway && !request.peer_common_name.empty() && node_.state().auth().enabled()) {
    if (!audit_refusal()) return;
    return reply->send(
        net::plain_error(400,
                         "CommonName of client sending a request against gateway will be ignored and not "
                         "used as expected"));
  }
  std::string origin = allowed(options_.cors, "*") ? "*" : std::string(request.header("origin"));
  if (origin == "*" || allowed(options_.cors, origin))
    reply = std::make_unique<CorsReply>(std::move(reply), std::move(origin));
  if (request.method == "OPTIONS") return reply->send({.content_type = {}, .headers = {}, .body = {}});
  // An endpoint that is configured with a trailing slash leads to paths such as //v3/kv/range.
  if (access != HttpAccess::kV2 && access != HttpAccess::kDiscovery)
    if (auto redirect = net::redirect_if_unclean(request)) return reply->send(*std::move(redirect));
  if (gateway && net::wants_websocket(request))
    return gateway::serve_gateway_socket(world_, router, options_.gateway, request, std::move(reply));
  if (gateway) return gateway::serve_gateway(world_, router, options_.gateway, std::move(request), std::move(reply));
  if (!access) return reply->send(net::page_not_found());
  if (options_.audit && !options_.audit(request, *access, reply)) return;
  if ((access == HttpAccess::kV2 || access == HttpAccess::kDiscovery) && options_.serve_v2 &&
      options_.serve_v2(request, reply))
    return;
  serve_endpoint(std::move(request), std::move(reply), true);
}

void HttpEndpoints::serve_endpoint(net::HttpRequest request, net::HttpReplyPtr reply, bool client_port) {
  if (debug_.serve(request, reply, client_port)) return;
  bool known = request.path == "/health" || request.path == "/version" || request.path == "/metrics" ||
               request.path.starts_with("/livez") || request.path.starts_with("/readyz");
  if (known && request.method != "GET" && request.method != "HEAD") return reply->send(net::only_get_allowed());
  if (request.path == "/health") return health_.health(request, std::move(reply));
  if (request.path == "/version") return reply->send(net::HttpResponse::json(200, version_body(node_)));
  if (request.path == "/metrics") return metrics_.serve(std::move(reply));
  if (request.path == "/livez" || request.path.starts_with("/livez/"))
    return health_.checks(request, std::move(reply), false);
  if (request.path == "/readyz" || request.path.starts_with("/readyz/"))
    return health_.checks(request, std::move(reply), true);
  reply->send(net::page_not_found());
}

}  // namespace fairlead::api
