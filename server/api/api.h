// etcd's v3 services and the pages beside them, served by one node. The Api makes them and adds them to routers.
//
// Threads: the loop of the node and of the server. The Api must outlive the net::Server and die before the Node.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "base/version.h"
#include "server/api/access.h"
#include "server/api/admit.h"
#include "server/api/auth.h"
#include "server/api/call_audit.h"
#include "server/api/debug_endpoints.h"
#include "server/api/election.h"
#include "server/api/health_endpoints.h"
#include "server/api/http.h"
#include "server/api/kv.h"
#include "server/api/lease.h"
#include "server/api/lock.h"
#include "server/api/maintenance.h"
#include "server/api/members.h"
#include "server/api/metrics.h"
#include "server/api/peer_endpoints.h"
#include "server/api/probe.h"
#include "server/api/rate_limits.h"
#include "server/api/replication.h"
#include "server/api/snapshot.h"
#include "server/api/top.h"
#include "server/api/watch.h"
#include "server/telemetry/request_log.h"
#include "server/telemetry/tracer.h"

namespace fairlead::api {

using fairlead::kEtcdVersion;
using fairlead::kFairleadVersion;

struct AuthOptions {
  std::string token = "simple";  // --auth-token
  int bcrypt_cost = identity::kBcryptCostDefault;
  bool certificate_sign_in = false;  // --fairlead-certificate-sign-in
};

// --enable-distributed-tracing and what belongs to it.
struct TracingOptions {
  telemetry::ExportOptions collector;
  int64_t sampling_rate = 0;  // of a million
};

struct ApiOptions {
  AuthOptions auth;
  io::Nanos warning_unary_request = 300 * io::kMillisecond;
  std::optional<TracingOptions> tracing;
  DebugOptions debug;
  bool gateway_enabled = true;
  gateway::GatewayOptions gateway;
  std::set<std::string> cors = {"*"};            // origins; "*" or none: all
  std::set<std::string> host_whitelist = {"*"};  // hosts of plain HTTP requests; "*" or none: all
  EndpointHandler serve_v2;                      // may be empty
  audit::Log* audit_log = nullptr;               // It must outlive the Api.
  std::function<CallAudit::HttpUser(const net::HttpRequest&)> v2_user;  // The audit log needs it for serve_v2.
};

class Api {
 public:
  using Feature = api::Feature;
  using TlsSide = api::TlsSide;

  Api(const io::World& world, node::Node& node, ApiOptions options = {});
  ~Api();

  // Before anything is served: reads the keys of --auth-token, and blocks.
  Status open_auth() { return access_.open(auth_token_); }

  // gRPC services and HTTP pages of the client port.
  void add_client_routes(net::Router& router);
  // Only the HTTP pages of the client port, the gateway to these methods among them.
  void add_client_endpoints(net::Router& pages, net::Router& methods) { http_.add_client_endpoints(pages, methods); }
  // Only /metrics, /health, /livez, /readyz, /version: --listen-metrics-urls.
  void add_metrics_routes(net::Router& router) { http_.add_metrics_endpoints(router); }
  // Members' connections, and the pages that other members and tools ask for.
  void add_peer_routes(net::Router& router) { peer_endpoints_.add_routes(router); }

  // For the metrics page.
  void set_servers(const net::Server* client, const net::Router* client_router) {
    metrics_.set_servers(client, client_router);
  }
  void set_watchdog(const io::Watchdog* watchdog) { metrics_.set_watchdog(watchdog); }
  void set_tls(std::vector<TlsSide> sides) { metrics_.set_tls(std::move(sides)); }
  void set_features(std::vector<Feature> features) { metrics_.set_features(std::move(features)); }
  void set_more_metrics(std::function<void(telemetry::Page&)> add) { metrics_.set_extra_metrics(std::move(add)); }

  // For pages that parts above the Api serve.
  AccessControl& access() { return access_; }
  HttpEndpoints& http() { return http_; }
  Metrics& metrics() { return metrics_; }
  const MaintenanceService& maintenance() const { return maintenance_; }
  telemetry::RequestLog& requests() { return requests_; }
  CallAudit* audit() { return audit_.get(); }  // null without an audit log
  limits::RateLimiter& rate_limiter() { return rates_.limiter(); }

  void end_endless_calls() { admission_.end_endless_calls(); }
  void on_role_changed() { admission_.on_role_changed(); }

  // Spans that wait are sent, once; for the end of the program.
  void flush_traces(std::function<void()> done);

  // For tests.
  telemetry::Tracer* tracer() { return tracer_.get(); }
  size_t snapshots_open() const { return snapshot_.stats().open; }
  const std::vector<ClientVersion>& client_versions() const { return admission_.client_versions(); }

 private:
  Status admit(net::ServerCall& call, const net::Router::Route& route, const Bytes* request);
  HttpAudit http_audit(const ApiOptions& options);

  io::Loop& loop_;
  std::string auth_token_;
  AccessControl access_;
  std::unique_ptr<telemetry::Tracer> tracer_;  // null: no tracing
  telemetry::RequestLog requests_;
  std::unique_ptr<CallAudit> audit_;
  CallRates rates_;

  KvService kv_;
  WatchService watch_;
  LeaseService lease_;
  ClusterService cluster_;
  ProbeService probe_;
  ReplicationService replication_;
  TopService top_;
  SnapshotService snapshot_;
  MaintenanceService maintenance_;
  LockService lock_;
  ElectionService election_;
  AuthService auth_;
  Admission admission_;  // after the services: it holds streams, whose handlers point to them

  HealthEndpoints health_endpoints_;
  Metrics metrics_;
  DebugEndpoints debug_endpoints_;
  HttpEndpoints http_;
  PeerEndpoints peer_endpoints_;
};

}  // namespace fairlead::api
