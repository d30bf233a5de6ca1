#include "server/discovery_service/service.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "server/api/health.h"
#include "server/mvcc/errors.h"
#include "server/telemetry/metrics_page.h"

namespace fairlead::discovery_service {
namespace {

constexpr const char* kRange = "/etcdserverpb.KV/Range";
constexpr const char* kPut = "/etcdserverpb.KV/Put";
constexpr const char* kWatch = "/etcdserverpb.Watch/Watch";

bool is_service_path(std::string_view path) {
  return path == "/" || path == "/new" || (path.starts_with('/') && !leading_token(path.substr(1)).empty());
}

bool is_monitoring_path(std::string_view path) {
  if (path == "/health" || path == "/version" || path == "/metrics") return true;
  const std::string_view probe = path.substr(0, path.find('/', 1));
  return (probe == "/livez" || probe == "/readyz") &&
         path.find_first_not_of("abcdefghijklmnopqrstuvwxyz_", probe.size() + 1) == std::string_view::npos;
}

}  // namespace

Service::Service(const io::World& world, node::Node& node, Options options, RequireRoot require_root)
    : options_(std::move(options)),
      registry_(world, node, options_),
      endpoints_(node, registry_, std::move(require_root)),
      v2_(*world.loop, node, registry_),
      v3_(*world.loop, node, registry_) {}

bool Service::serve(const net::HttpRequest& request, net::HttpReplyPtr& reply) {
  if (!is_service_path(request.path)) return false;
  const Reply taken = std::move(reply);
  if (request.path == "/")
    endpoints_.serve_status(request, taken);
  else if (request.path == "/new")
    endpoints_.serve_new(request, taken);
  else
    v2_.serve(request, taken);
  return true;
}

void Service::add_routes_beside(net::Router& api) {
  net::Router::Route &range = *api.find(kRange), &put = *api.find(kPut), &watch = *api.find(kWatch);
  range.unary = v3_.range_method(std::move(range.unary));
  put.unary = v3_.put_method(std::move(put.unary));
  watch.stream = v3_.watch_method(std::move(watch.stream));
}

void Service::add_public_routes(net::Router& router, net::Router& api) {
  router.set_guard(api.guard());
  router.set_http(std::bind_front(&Service::serve_public, this, api.http()));
  router.add_unary(kRange, v3_.range_method(nullptr));
  router.add_unary(kPut, v3_.put_method(nullptr), net::never_long);
  router.add_stream(kWatch, net::MethodKind::kBidi, v3_.watch_method(nullptr));
  // After this error, clients continue without authentication.
  router.add_unary("/etcdserverpb.Auth/Authenticate",
                   [](net::CallRef call, Bytes) { call->finish(mvcc::err_auth_not_enabled()); });
  api::add_health_routes(router);

  auto reject = [this](net::ServerCall& call) {
    call.finish(registry_.rejections().count_as_status(
        {Reason::kForbidden, "this port serves discovery only: the full API is on admin.sock in the data directory"}));
    return std::unique_ptr<net::CallHandler>();
  };
  for (const auto& route : api.routes()) {
    if (router.find(route->path) != nullptr) continue;
    if (route->kind == net::MethodKind::kUnary)
      router.add_unary(route->path, [reject](net::CallRef call, Bytes) { reject(*call); });
    else
      router.add_stream(route->path, route->kind, reject);
  }
}

// The API's handler checks Host and Origin. A mistyped token gets the same response as an expired one.
void Service::serve_public(const net::HttpHandler& api, net::HttpRequest request, net::HttpReplyPtr reply) {
  if (is_service_path(request.path) || is_monitoring_path(request.path))
    return api(std::move(request), std::move(reply));
  v2_.reject({Reason::kUnknownToken, "this port serves discovery only, and a token has " +
                                         std::to_string(kTokenDigits) + " hex digits: get one from /new?size=N"},
             *reply);
}

void Service::add_metrics(telemetry::Page& page) {
  auto number = [](uint64_t value) { return static_cast<double>(value); };
  page.gauge("fairlead_discovery_tokens", "Number of discovery tokens in use.", number(registry_.tokens()));
  page.gauge("fairlead_discovery_tokens_limit", "--fairlead-discovery-tokens-max.", number(options_.tokens_max));
  page.gauge("fairlead_discovery_waits", "Number of long polls and watches waiting for a member to register.",
             number(registry_.waits().size()));
  page.counter("fairlead_discovery_tokens_created_total", "Total number of tokens created by /new on this member.",
               number(registry_.stats().tokens_created));
  for (const Protocol protocol : {Protocol::kV2, Protocol::kV3})
    page.counter("fairlead_discovery_registrations_total",
                 "Total number of discovery registrations handled by this member.",
                 number(registry_.stats().registrations.at(static_cast<size_t>(protocol))),
                 {{"protocol", std::string(name_of(protocol))}});
  for (size_t i = 0; i < kReasonCount; ++i) {
    const auto reason = static_cast<Reason>(i);
    page.counter("fairlead_discovery_refused_total", "Total number of requests rejected by the discovery service.",
                 number(registry_.rejections().total(reason)), {{"reason", std::string(codes_of(reason).label)}});
  }
}

}  // namespace fairlead::discovery_service
