// One running member: its node (Raft and storage), services, listeners and auto-compaction. Also used in simulations.
//
// Start: recover the node, add the services, listen for peers and metrics. As in etcd, client listeners open only after
// the member has published itself to the cluster, so an accepted connection can be served.
// Stop: hand over leadership, drain the clients, stop the node, flush traces and audit log. Peers and metrics are served until
// destruction.
//
// Threads: event loop only. It may be destroyed in any state, but not inside one of its callbacks.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/lifetime.h"
#include "base/status.h"
#include "server/api/api.h"
#include "server/api_v2/options.h"
#include "server/discovery_service/options.h"
#include "server/io/io.h"
#include "server/member/listeners.h"
#include "server/member/primary_gate.h"
#include "server/member/response_budget.h"
#include "server/net/router.h"
#include "server/net/server.h"
#include "server/node/autocompact.h"
#include "server/node/node.h"

namespace fairlead::api_v2 {
class Api;
}
namespace fairlead::console {
class Console;
}
namespace fairlead::discovery_service {
class Service;
}
namespace fairlead::limits {
class LimitsFile;
}

namespace fairlead::server_member {

class RootPassword;

constexpr io::Nanos kDrainMax = 20 * io::kSecond;  // time for requests to finish at shutdown
// The time for requests that are on their way to an idle connection, and for the last errors of a removed member.
constexpr io::Nanos kDrainIdle = 200 * io::kMillisecond;
constexpr io::Nanos kTraceFlushMax = 2 * io::kSecond;                    // also for the audit log
constexpr std::string_view kReasonRemoved = "removed from the cluster";  // the stop reason after a removal
// A dedicated discovery service (`fairlead discovery`) serves the etcd API only on this socket in its data directory.
constexpr std::string_view kAdminSocketName = "admin.sock";

enum class ConsoleMode : uint8_t { kNone, kServices, kServicesAndPages };

struct Settings {
  node::Config node;
  node::AutoCompaction auto_compaction;
  api::ApiOptions api;
  api_v2::Options api_v2;
  ConsoleMode console = ConsoleMode::kNone;
  std::optional<discovery_service::Options> discovery_service;
  std::vector<api::Api::Feature> features;  // the feature gates, as reported in /metrics
  net::ServerOptions client_server;         // Peer connections use the first of its I/O threads.
  ResponseLimits responses;                 // limits the memory that responses use
  MeasureMemory measure_memory;             // returns the process's memory usage
  Listeners listeners;
  std::string primary_gate_file;
  std::string limits_file;
  audit::Options audit;
  // For files whose disk may stall without stalling the member. If it is null, the world's workers are used.
  io::Workers* blocking_workers = nullptr;
  std::string root_password;  // If set, clients are served only once authentication is enabled.
};

// Each callback runs at most once. After an error or on_stopped the owner destroys the member.
struct Callbacks {
  // Called just before the client addresses are bound.
  std::function<void()> before_serving = [] {};
  // Called when clients are being served, or with an error if a client address cannot be bound.
  std::function<void(const Status&)> on_ready = [](const Status&) {};
  // Called after the node has logged a fatal error.
  std::function<void(const Status&)> on_fatal = [](const Status&) {};
  std::function<void(std::string_view reason)> on_stopping = [](std::string_view) {};
  std::function<void()> on_stopped = [] {};
};

class Member {
 public:
  Member(const io::World& world, Settings settings);
  ~Member();
  Member(const Member&) = delete;
  Member& operator=(const Member&) = delete;

  // Call this only once. It blocks while the data directory is recovered.
  Status start(Callbacks callbacks);
  // Shuts down gracefully. On a second call, or after a failed start, on_stopped runs immediately.
  void stop(std::string_view reason);

  // --- after a successful start
  node::Node& node() { return *node_; }
  api::Api& api() { return *api_; }
  const net::Server& client_server() const { return *client_server_; }
  const net::Server& peer_server() const { return *peer_server_; }
  const std::vector<std::string>& plain_metrics_addresses() const { return plain_metrics_addresses_; }

 private:
  enum class Phase { kNew, kRunning, kStopping, kDraining, kDrained, kFlushing, kStopped };

  Status open_node();
  Status open_audit_log();
  Status open_api();
  Status open_limits_file();
  void open_discovery_service();
  void add_client_routes();
  Status start_servers();
  void start_compactor();
  void on_role_changed();
  void disconnect_if_demoted();
  Status serve_clients();
  void serve_admin_socket();
  void drain(io::Nanos limit);
  void check_drain(io::Nanos deadline);
  void finish_drain();
  void flush_telemetry();
  void finish_stop();
  bool is_dedicated() const { return settings_.discovery_service && settings_.discovery_service->dedicated; }

  io::World world_;  // event loop, network, disk and logger
  Settings settings_;
  Callbacks callbacks_;
  Phase phase_ = Phase::kNew;
  // Each field depends on those above it, and is destroyed before them.
  std::unique_ptr<io::Net> relayed_net_;  // with I/O threads
  std::unique_ptr<node::Node> node_;
  std::unique_ptr<PrimaryGate> primary_gate_;
  std::unique_ptr<RootPassword> root_password_;
  std::unique_ptr<node::AutoCompactor> compactor_;
  std::unique_ptr<api_v2::Api> api_v2_;
  std::unique_ptr<discovery_service::Service> discovery_service_;
  std::unique_ptr<audit::Log> audit_log_;
  std::unique_ptr<api::Api> api_;
  std::unique_ptr<limits::LimitsFile> limits_file_;
  std::unique_ptr<console::Console> console_;
  net::Router admin_router_, client_router_, client_http_router_, metrics_router_, peer_router_;
  std::unique_ptr<net::Server> client_server_, peer_server_;
  std::unique_ptr<ConnectionBudget> connection_budget_;
  std::unique_ptr<ResponseBudget> response_budget_;
  std::vector<std::string> plain_metrics_addresses_;  // the metrics listeners without TLS
  bool is_node_stopped_ = false;
  io::TimerId disconnect_timer_ = 0;
  io::Nanos disconnect_until_ = 0;
  Lifetime lifetime_;  // destroyed first, which disables the callbacks that a net::Server's destructor would run
};

}  // namespace fairlead::server_member
