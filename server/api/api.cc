#include "server/api/api.h"

#include "server/api/health.h"
#include "server/api/reflection.h"

namespace fairlead::api {
namespace {

std::unique_ptr<telemetry::Tracer> make_tracer(const io::World& world, const std::optional<TracingOptions>& tracing) {
  if (!tracing) return nullptr;
  return std::make_unique<telemetry::Tracer>(world, tracing->collector, tracing->sampling_rate);
}

HttpOptions http_options(const ApiOptions& options, const node::Node& node, HttpAudit audit) {
  HttpOptions http{.gateway_enabled = options.gateway_enabled,
                   .gateway = options.gateway,
                   .cors = options.cors,
                   .host_whitelist = options.host_whitelist,
                   .serve_v2 = options.serve_v2,
                   .audit = std::move(audit)};
  http.gateway.message_bytes_max = node.config().request_bytes_max + kGrpcOverheadBytes;
  http.gateway.input_bytes_max = 2 * http.gateway.message_bytes_max;
  return http;
}

}  // namespace

Api::Api(const io::World& world, node::Node& node, ApiOptions options)
    : loop_(*world.loop),
      auth_token_(options.auth.token),
      access_(world, node, options.auth.certificate_sign_in),
      tracer_(make_tracer(world, options.tracing)),
      requests_(world, node, options.warning_unary_request, tracer_.get()),
      audit_(options.audit_log ? std::make_unique<CallAudit>(world, node, access_, *options.audit_log, requests_)
                               : nullptr),
      rates_(world, node, access_),
      kv_(world, node, access_),
      watch_(world, node, access_, audit_.get()),
      lease_(world, node, access_),
      cluster_(world, node, access_),
      probe_(world, node, access_),
      replication_(world, node, access_),
      top_(world, node, access_, kv_.hot_keys(), watch_.calls()),
      snapshot_(world, node, access_),
      maintenance_(world, node, access_),
      lock_(world, node, access_),
      election_(world, node, access_),
      auth_(world, node, access_, options.auth.bcrypt_cost),
      admission_(world, node),
      health_endpoints_(node),
      metrics_(world, node,
               {admission_, health_endpoints_, maintenance_, snapshot_.stats(), requests_, tracer_.get(),
                auth_.passwords()}),
      debug_endpoints_(world, node, access_, requests_, options.debug),
      http_(world, node, health_endpoints_, metrics_, debug_endpoints_,
            http_options(options, node, http_audit(options))),
      peer_endpoints_(node, access_) {}

Api::~Api() = default;

// The gateway and the console are audited as the gRPC calls that they make.
HttpAudit Api::http_audit(const ApiOptions& options) {
  if (!audit_) return nullptr;
  return
      [this, v2_user = options.v2_user](const net::HttpRequest& request, HttpAccess access, net::HttpReplyPtr& reply) {
        if (access != HttpAccess::kV2 && access != HttpAccess::kDiscovery && access != HttpAccess::kAdmin) return true;
        if (access == HttpAccess::kV2 && v2_user) return audit_->admit(request, access, v2_user(request), reply);
        return audit_->admit(request, access, [name = access_.caller_name(request)](bool) { return name; }, reply);
      };
}

Status Api::admit(net::ServerCall& call, const net::Router::Route& route, const Bytes* request) {
  const Method& method = method_of(route.path);
  RETURN_IF_ERROR(admission_.admit(call, method, request));
  RETURN_IF_ERROR(rates_.admit(call, method));
  return audit_ ? audit_->admit(route, request) : Status();
}

void Api::add_client_routes(net::Router& router) {
  router.set_guard([this](net::ServerCall& call, const net::Router::Route& route, const Bytes* request) {
    return admit(call, route, request);
  });
  kv_.add_routes(router);
  watch_.add_routes(router);
  lease_.add_routes(router);
  cluster_.add_routes(router);
  probe_.add_routes(router);
  replication_.add_routes(router);
  top_.add_routes(router);
  snapshot_.add_routes(router);
  maintenance_.add_routes(router);
  lock_.add_routes(router);
  election_.add_routes(router);
  add_health_routes(router);
  add_reflection_routes(router);
  auth_.add_routes(router);
  access_.guard(router);  // must follow the registration of all methods
  rates_.guard(router);
  for (const auto& route : router.routes()) route->is_endless = method_of(route->path).duration != Duration::kFinite;
  router.set_observer(audit_ ? static_cast<net::CallObserver*>(audit_.get()) : &requests_);
  add_client_endpoints(router, router);
}

void Api::flush_traces(std::function<void()> done) {
  if (!tracer_) return loop_.post(std::move(done));
  tracer_->exporter().flush(std::move(done));
}

}  // namespace fairlead::api
