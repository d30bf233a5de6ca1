#include "server/member/member.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "server/api_v2/api.h"
#include "server/console/console.h"
#include "server/discovery_service/service.h"
#include "server/identity/passwords.h"
#include "server/limits/limits_file.h"
#include "server/member/root_password.h"
#include "server/net/stream_relay.h"

namespace fairlead::server_member {

Member::Member(const io::World& world, Settings settings) : world_(world), settings_(std::move(settings)) {
  if (settings_.blocking_workers == nullptr) settings_.blocking_workers = world.workers;
  if (settings_.client_server.io_threads.empty()) return;
  relayed_net_ = net::relay_connections(*world.loop, *settings_.client_server.io_threads.front(), *world.net);
  world_.net = relayed_net_.get();
}

Member::~Member() = default;

// ---- start

Status Member::start(Callbacks callbacks) {
  CHECK(phase_ == Phase::kNew && !node_, "member started twice");
  callbacks_ = std::move(callbacks);
  RETURN_IF_ERROR(open_node());
  RETURN_IF_ERROR(open_audit_log());
  RETURN_IF_ERROR(open_api());
  RETURN_IF_ERROR(open_limits_file());
  node_->start();  // its hook runs before the servers' hooks, so responses are sent in the same iteration
  if (discovery_service_) discovery_service_->start();
  RETURN_IF_ERROR(start_servers());
  start_compactor();
  node_->roles().set_listener(lifetime_.guard([this] { on_role_changed(); }));
  on_role_changed();
  node_->on_published([this] {
    const auto serve = [this] {
      if (phase_ <= Phase::kRunning) callbacks_.on_ready(serve_clients());
    };
    if (settings_.root_password.empty()) return serve();
    root_password_ = std::make_unique<RootPassword>(world_, *node_, settings_.api.auth.bcrypt_cost,
                                                    std::move(settings_.root_password), serve);
  });
  phase_ = Phase::kRunning;
  return {};
}

Status Member::open_node() {
  ASSIGN_OR_RETURN(node_, node::Node::open(world_, settings_.node));
  primary_gate_ = std::make_unique<PrimaryGate>(world_, *node_, settings_.primary_gate_file);
  node_->set_on_fatal(callbacks_.on_fatal);
  node_->set_on_removed([this] { stop(kReasonRemoved); });
  return {};
}

Status Member::open_audit_log() {
  if (settings_.audit.path.empty()) return {};
  audit_log_ = std::make_unique<audit::Log>(world_, *settings_.blocking_workers, settings_.audit);
  settings_.api.audit_log = audit_log_.get();
  const Status status = audit_log_->open();
  return status.is_ok() ? status : invalid_argument("--fairlead-audit-log: " + std::string(status.message()));
}

Status Member::open_limits_file() {
  if (settings_.limits_file.empty()) return {};
  limits_file_ = std::make_unique<limits::LimitsFile>(
      world_, *settings_.blocking_workers, *node_, api_->rate_limiter(),
      limits::LimitsFile::Options{settings_.limits_file, !settings_.auto_compaction.off()});
  return limits_file_->open();
}

Status Member::open_api() {
  int& cost = settings_.api.auth.bcrypt_cost;
  if (cost < identity::kBcryptCostMin || cost > identity::kBcryptCostMax) {
    world_.log->warn("use default bcrypt cost instead of the invalid given cost",
                     {{"given-cost", cost}, {"default-cost", identity::kBcryptCostDefault}});
    cost = identity::kBcryptCostDefault;
  }
  api_v2_ = std::make_unique<api_v2::Api>(world_, *node_, settings_.api_v2, cost);
  settings_.api.serve_v2 = std::bind_front(&api_v2::Api::serve, api_v2_.get());
  settings_.api.v2_user = std::bind_front(&api_v2::Api::user_of, api_v2_.get());
  if (settings_.discovery_service) open_discovery_service();
  api_ = std::make_unique<api::Api>(world_, *node_, settings_.api);
  if (Status s = api_->open_auth(); !s.is_ok()) return invalid_argument("--auth-token: " + std::string(s.message()));
  api_->set_features(settings_.features);
  if (settings_.console != ConsoleMode::kNone && !is_dedicated()) {
    console_ = std::make_unique<console::Console>(world_, *node_, *api_);
    console_->add_routes(client_router_, settings_.console == ConsoleMode::kServicesAndPages);
  }
  api_->set_more_metrics([this](telemetry::Page& page) {
    if (discovery_service_) discovery_service_->add_metrics(page);
    if (console_) console_->add_metrics(page);
    if (limits_file_) limits_file_->add_metrics(page);
    if (api_->audit()) api_->audit()->add_metrics(page);
  });
  add_client_routes();
  api_->add_metrics_routes(metrics_router_);
  api_->add_peer_routes(peer_router_);
  return {};
}

void Member::open_discovery_service() {
  auto require_root = [this](const net::HttpRequest& request, std::function<void(const Status&)> use) {
    api_->access().with_http_admin(request, std::move(use));
  };
  discovery_service_ =
      std::make_unique<discovery_service::Service>(world_, *node_, *settings_.discovery_service, require_root);
  settings_.api.serve_v2 = [this](const net::HttpRequest& request, net::HttpReplyPtr& reply) {
    return discovery_service_->serve(request, reply) || api_v2_->serve(request, reply);
  };
}

void Member::add_client_routes() {
  if (is_dedicated()) {
    api_->add_client_routes(admin_router_);
    discovery_service_->add_public_routes(client_router_, admin_router_);
  } else {
    api_->add_client_routes(client_router_);
    if (discovery_service_) discovery_service_->add_routes_beside(client_router_);
  }
  if (settings_.listeners.client_http.endpoints.empty()) return;
  client_router_.move_http_to(client_http_router_);
}

Status Member::start_servers() {
  client_server_ = std::make_unique<net::Server>(world_, settings_.client_server);
  net::ServerOptions peer_options;
  if (relayed_net_) peer_options.io_threads.push_back(settings_.client_server.io_threads.front());
  peer_server_ = std::make_unique<net::Server>(world_, std::move(peer_options));
  connection_budget_ = std::make_unique<ConnectionBudget>(world_, *node_, *client_server_, settings_.measure_memory);
  response_budget_ = std::make_unique<ResponseBudget>(*world_.loop, node_->reads(), *client_server_,
                                                      *connection_budget_, settings_.responses);
  api_->set_servers(client_server_.get(), &client_router_);
  const Listeners& listeners = settings_.listeners;
  RETURN_IF_ERROR(listen(*peer_server_, listeners.peer, peer_router_, *world_.log).status());
  ASSIGN_OR_RETURN(plain_metrics_addresses_, listen(*peer_server_, listeners.metrics, metrics_router_, *world_.log));
  return {};
}

void Member::start_compactor() {
  node::AutoCompactor::Store store;
  store.revision = [this] { return node_->keyspace().revision(); };
  store.is_leader = [this] { return node_->is_leader() && node_->state().replication().primary() && !node_->gated(); };
  store.compact = [this](int64_t revision, std::function<void(const Status&)> done) {
    node_->propose(mvcc::CompactRequest{revision},
                   [done](const Status& status, const mvcc::ApplyResult*) { done(status); });
  };
  compactor_ = std::make_unique<node::AutoCompactor>(world_, settings_.auto_compaction, std::move(store));
}

Status Member::serve_clients() {
  callbacks_.before_serving();
  const Listeners& listeners = settings_.listeners;
  RETURN_IF_ERROR(listen(*client_server_, listeners.client, client_router_, *world_.log).status());
  RETURN_IF_ERROR(listen(*client_server_, listeners.client_http, client_http_router_, *world_.log).status());
  if (is_dedicated()) serve_admin_socket();
  world_.log->info("ready to serve client requests");
  return {};
}

// Uses the peer server, which has the default limits. Discovery works without the socket, so a failure is only logged.
void Member::serve_admin_socket() {
  const std::string address = "unix:" + settings_.node.data_dir + "/" + std::string(kAdminSocketName);
  const Status status = peer_server_->listen(address, admin_router_).status();
  if (status.is_ok()) return world_.log->info("serving the admin socket", {{"address", address}});
  world_.log->error("failed to listen on the admin socket; if its path is too long, use a relative --data-dir",
                    {{"address", address}, {"error", status.message()}});
}

void Member::on_role_changed() {
  api_->on_role_changed();
  api_v2_->end_watches();
  disconnect_if_demoted();
}

// Moving an address does not move open connections. This repeats, because clients may reconnect before it has moved.
// It continues for a while if the cluster follows its successor at once, as it does under the operator.
void Member::disconnect_if_demoted() {
  world_.loop->cancel_timer(std::exchange(disconnect_timer_, 0));
  const state::Replication& replication = node_->state().replication();
  const bool demoted = replication.role == state::ClusterRole::kDemoted;
  if (demoted) disconnect_until_ = world_.loop->now() + 900 * io::kSecond;
  if (replication.primary() || world_.loop->now() >= disconnect_until_) return;
  const io::Nanos pause = (demoted ? 1 : 5) * io::kSecond;
  client_server_->close_connections_gracefully();
  disconnect_timer_ = world_.loop->add_timer(world_.loop->now() + pause, lifetime_.guard([this] {
    disconnect_timer_ = 0;
    disconnect_if_demoted();
  }));
}

// ---- stop

void Member::stop(std::string_view reason) {
  if (phase_ != Phase::kRunning) {
    if (!audit_log_) return finish_stop();
    // A second signal ends the wait for clients, but their acknowledged calls must still reach the audit log.
    if (phase_ == Phase::kFlushing || phase_ == Phase::kStopped) return;
    phase_ = Phase::kDrained;
    client_server_->stop();
    return flush_telemetry();
  }
  phase_ = Phase::kStopping;
  callbacks_.on_stopping(reason);
  if (reason != kReasonRemoved) return node_->prepare_to_stop(lifetime_.guard([this] { drain(kDrainMax); }));
  node_->stop(lifetime_.guard([this] {
    is_node_stopped_ = true;
    drain(kDrainIdle);
  }));
}

// Clients move to other members, while this one completes their requests as a follower.
void Member::drain(io::Nanos limit) {
  if (phase_ != Phase::kStopping) return;
  phase_ = Phase::kDraining;
  client_server_->drain(lifetime_.guard([this] { finish_drain(); }));
  api_->end_endless_calls();
  api_v2_->end_watches();
  if (discovery_service_) limit = std::min(limit, kDrainIdle);  // Its clients wait for other members, and retry.
  check_drain(world_.loop->now() + limit);
}

void Member::check_drain(io::Nanos deadline) {
  world_.loop->add_timer(world_.loop->now() + kDrainIdle, lifetime_.guard([this, deadline] {
    if (phase_ != Phase::kDraining) return;
    api_v2_->end_watches();
    if (world_.loop->now() < deadline && !client_server_->idle()) return check_drain(deadline);
    client_server_->stop();
    finish_drain();
  }));
}

void Member::finish_drain() {
  if (phase_ != Phase::kDraining) return;
  phase_ = Phase::kDrained;
  if (is_node_stopped_) return flush_telemetry();
  world_.loop->post(lifetime_.guard([this] { node_->stop(lifetime_.guard([this] { flush_telemetry(); })); }));
}

// Writes the rest of the audit log and exports the remaining spans, if that is quick.
void Member::flush_telemetry() {
  if (phase_ != Phase::kDrained) return;
  phase_ = Phase::kFlushing;
  auto finish = lifetime_.guard([this] { finish_stop(); });
  auto flush_traces = lifetime_.guard([this, finish] { api_->flush_traces(finish); });
  audit_log_ ? audit_log_->flush(flush_traces) : flush_traces();
  world_.loop->add_timer(world_.loop->now() + kTraceFlushMax, finish);
}

void Member::finish_stop() {
  if (std::exchange(phase_, Phase::kStopped) == Phase::kStopped) return;
  if (audit_log_ && audit_log_->buffered_bytes() > 0)
    world_.log->error("stopping without writing the end of the audit log",
                      {{"lost-bytes", audit_log_->buffered_bytes()}});
  callbacks_.on_stopped();
}

}  // namespace fairlead::server_member
