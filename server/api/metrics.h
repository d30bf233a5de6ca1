// Serves /metrics. etcd's metrics keep their names and meaning, so that its dashboards and alerts work. Additional
// metrics start with fairlead_. Values are read on the event loop at each scrape. docs/metrics.md lists the differences
// from etcd.
#pragma once

#include <functional>
#include <string>
#include <utility>
#include <vector>

#include "server/api/admit.h"
#include "server/api/health_endpoints.h"
#include "server/api/maintenance.h"
#include "server/api/snapshot.h"
#include "server/gateway/watch_lines.h"
#include "server/identity/passwords.h"
#include "server/io/real/watchdog.h"
#include "server/net/server.h"
#include "server/telemetry/metrics_page.h"
#include "server/telemetry/request_log.h"
#include "server/telemetry/tracer.h"

namespace fairlead::api {

// The TLS state of either the client or the peer listeners.
struct TlsSide {
  const char* name = "";
  const net::Server* server = nullptr;
  const tls::Context* context = nullptr;  // null without TLS
};

// A feature gate as --feature-gates sets it.
struct Feature {
  std::string name, stage;
  bool enabled = false;
};

class Metrics {
 public:
  // The sources of metrics other than the node.
  struct Sources {
    const Admission& admission;  // decides whether to accept client requests
    const HealthEndpoints& health;
    const MaintenanceService& maintenance;
    const SnapshotStats& snapshots;
    const telemetry::RequestLog& requests;
    telemetry::Tracer* tracer = nullptr;  // null without tracing
    const identity::Passwords& passwords;
  };

  Metrics(const io::World& world, node::Node& node, const Sources& sources)
      : world_(world), node_(node), sources_(sources), started_at_(world.loop->now()) {}

  // These sources are optional, and are created after this object.
  void set_servers(const net::Server* client, const net::Router* client_router) {
    server_ = client;
    client_router_ = client_router;
  }
  void set_watchdog(const io::Watchdog* watchdog) { watchdog_ = watchdog; }
  void set_watch_lines(const gateway::WatchLines* lines) { watch_lines_ = lines; }  // the gateway's JSON event cache
  void set_tls(std::vector<TlsSide> sides) { tls_sides_ = std::move(sides); }
  void set_features(std::vector<Feature> features) { features_ = std::move(features); }
  void set_extra_metrics(std::function<void(telemetry::Page&)> add) { add_extra_metrics_ = std::move(add); }

  void serve(net::HttpReplyPtr reply);
  std::string text();  // renders all metrics in the Prometheus text format

 private:
  void add_requests(telemetry::Page& page) const;

  io::World world_;  // event loop, network, disk and logger
  node::Node& node_;
  Sources sources_;
  const net::Server* server_ = nullptr;
  const net::Router* client_router_ = nullptr;
  const io::Watchdog* watchdog_ = nullptr;
  const gateway::WatchLines* watch_lines_ = nullptr;
  std::vector<TlsSide> tls_sides_;
  std::vector<Feature> features_;
  std::function<void(telemetry::Page&)> add_extra_metrics_;  // adds the metrics of a higher layer; may be empty
  io::Nanos started_at_;
  double scrape_seconds_ = 0;  // duration of the last scrape
};

}  // namespace fairlead::api
