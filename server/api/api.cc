#include "server/api/api.h"

#include "server/api/health.h"
#include "server/api/reflection.h"

namespace fairlead::api {
namespace {

std::unique_ptr<telemetry::Tracer> make_tracer(const io::World& world, const std::optional<TracingOptions>& tracing) {
  if (!tracing) return nullptr;
  return std::make_unique<telemetry::Tracer>(world, tracing->collector, tracing->sampling_rate);
}

HttpOptions http_options(const ApiOptions& options, const node::Node& node) {
  HttpOptions http{.gateway_enabled = options.gateway_enabled,
                   .gateway = options.gateway,
                   .cors = options.cors,
                   .host_whitelist = options.host_whitelist,
                   .serve_v2 = options.serve_v2};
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
      kv_(world, node, access_),
      watch_(world, node, access_),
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
      http_(world, node, health_endpoints_, metrics_, debug_endpoints_, http_options(options, node)),
      peer_endpoints_(node, access_) {}

Api::~Api() = default;

void Api::add_client_routes(net::Router& router) {
  router.set_guard([this](net::ServerCall& call, const net::Router::Route&, const Bytes* request) {
    return admission_.admit(call, request);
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
  router.set_observer(&requests_);
  add_client_endpoints(router, router);
}

void Api::flush_traces(std::function<void()> done) {
  if (!tracer_) return loop_.post(std::move(done));
  tracer_->exporter().flush(std::move(done));
}

}  // namespace fairlead::api
