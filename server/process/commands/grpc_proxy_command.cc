#include "server/process/commands/grpc_proxy_command.h"

#include <unistd.h>

#include <algorithm>
#include <cstdio>
#include <utility>

#include "server/io/real/process_stats.h"
#include "server/net/server.h"
#include "server/process/commands/proxy_process.h"
#include "server/process/settings/tls_setup.h"
#include "server/proxy/common/endpoint_sync.h"
#include "server/proxy/grpc/grpc_proxy.h"
#include "server/proxy/http/http_forward.h"
#include "server/proxy/http/member_metrics.h"
#include "server/tls/net.h"

namespace fairlead::server {
namespace {

constexpr size_t kMessageBytesMin = 4 << 20;  // what a gRPC server takes where nothing else is said

std::string host_name() {
  char name[256] = {};
  return gethostname(name, sizeof name - 1) == 0 ? name : "";
}

Status check(const ProxyOptions& o) {
  if (!o.resolver_prefix.empty() && o.resolver_ttl_seconds < 1)
    return invalid_argument("invalid resolver-ttl " + std::to_string(o.resolver_ttl_seconds));
  if (o.resolver_prefix.empty() && o.resolver_ttl_seconds > 0) return invalid_argument("invalid resolver-prefix \"\"");
  if (!o.resolver_prefix.empty() && o.advertise_client_url.empty())
    return invalid_argument("invalid advertise-client-url \"\"");
  if (o.auto_tls && o.self_signed_cert_validity == 0)
    return invalid_argument("selfSignedCertValidity is invalid,it should be greater than 0");
  auto version = [](const char* flag, const std::string& name) -> Status {
    Result<int> v = tls::tls_version(name);
    return v.is_ok() ? Status()
                     : invalid_argument(std::string(flag) + " is invalid: " + std::string(v.status().message()));
  };
  RETURN_IF_ERROR(version("tls-min-version", o.tls_min_version));
  RETURN_IF_ERROR(version("tls-max-version", o.tls_max_version));
  if (o.max_recv_bytes <= 0) return invalid_argument("--max-recv-bytes must be positive");
  if (o.max_send_bytes <= 0) return invalid_argument("--max-send-bytes must be positive");
  return {};
}

class GrpcProxyProgram {
 public:
  GrpcProxyProgram(ProxyProcess& process, const ProxyOptions& options)
      : process_(process), options_(options), world_(process.world()) {}
  ~GrpcProxyProgram() {
    server_.reset();
    sync_.reset();
    proxy_.reset();
  }

  void start() {
    Status s = set_up();
    if (!s.is_ok()) return process_.fail(s);
    process_.find_endpoints(options_.cacert, [this](Result<ProxyProcess::Endpoints> found) {
      if (!found.is_ok()) return process_.fail(found.status());
      start_proxy(found->urls);
    });
  }
  void stop(std::function<void()> done) {
    if (server_) server_->stop();
    if (proxy_) return proxy_->stop(std::move(done));
    done();
  }

 private:
  Status set_up() {
    RETURN_IF_ERROR(check(options_));
    RETURN_IF_ERROR(set_up_clients_tls());
    tls::Config out;
    out.cert_file = options_.cert;
    out.key_file = options_.key;
    out.trusted_ca_file = options_.cacert;
    out.self_signed = options_.insecure_skip_tls_verify;  // then nothing is verified
    out.forbid_common_name = true;
    secure_ = !out.empty() || !out.trusted_ca_file.empty() || options_.insecure_skip_tls_verify;
    if (options_.insecure_skip_tls_verify)
      world_.log->warn("--insecure-skip-tls-verify: the certificates of members are not verified; for tests only");
    ASSIGN_OR_RETURN(std::shared_ptr<tls::Context> context, tls::Context::create(world_, std::move(out)));
    tls::DialOptions dial{std::move(context), gate_};
    dial_ = dial;
    http_ = std::make_unique<proxy::HttpForward>(
        world_, proxy::HttpForwardOptions{.timeouts = {}, .secure_by_default = secure_, .tls = dial});
    member_metrics_ = std::make_unique<proxy::MemberMetrics>(world_, dial);
    tls_net_ = std::make_unique<tls::Net>(*world_.loop, *world_.net, [dial] { return dial; });
    world_.net = tls_net_.get();
    return {};
  }

  Status set_up_clients_tls() {
    gate_ = std::make_shared<tls::Gate>(world_.workers);
    const ProxyOptions& o = options_;
    tls::Config in;
    in.cipher_suites = o.listen_cipher_suites;
    in.version_min = o.tls_min_version;
    in.version_max = o.tls_max_version;
    in.cert_file = o.cert_file;
    in.key_file = o.key_file;
    in.trusted_ca_file = o.trusted_ca_file;
    in.crl_file = o.client_crl_file;
    RETURN_IF_ERROR(tls::check_tls_config(in));
    bool given = !o.cert_file.empty() || !o.key_file.empty() || !o.trusted_ca_file.empty();
    if (!given && !o.auto_tls) {
      if (!o.client_crl_file.empty() || !o.listen_cipher_suites.empty())  // etcd starts too
        world_.log->warn(
            "--client-crl-file and --listen-cipher-suites have no effect without --cert-file or --auto-tls");
      return {};
    }
    if (given && (o.cert_file.empty() || o.key_file.empty()))
      return invalid_argument("KeyFile and CertFile must both be present[key: " + o.key_file +
                              ", cert: " + o.cert_file + "]");
    if (!given)
      RETURN_IF_ERROR(use_self_cert(world_, o.data_dir + "/fixtures/proxy", {tls::host_of_address(o.listen_addr)},
                                    o.self_signed_cert_validity, in));
    ASSIGN_OR_RETURN(clients_tls_, tls::Context::create(world_, std::move(in)));
    return {};
  }

  proxy::GrpcProxyOptions proxy_options(const std::vector<std::string>& endpoints) const {
    const ProxyOptions& o = options_;
    proxy::GrpcProxyOptions p;
    p.upstream.endpoints = endpoints;
    p.upstream.secure_by_default = secure_;
    p.upstream.send_bytes_max = static_cast<size_t>(o.max_send_bytes);
    p.upstream.client.message_bytes_max = static_cast<size_t>(o.max_recv_bytes);
    p.upstream.client.ping_interval = o.dial_keepalive_time_ms * io::kMillisecond;
    p.upstream.client.ping_timeout = o.dial_keepalive_timeout_ms * io::kMillisecond;
    p.upstream.client.ping_without_calls = o.permit_without_stream;
    p.upstream.client.ping_with_settings = true;
    p.members = {o.advertise_client_url, o.resolver_prefix, o.resolver_ttl_seconds, host_name()};
    p.name_space = o.name_space;
    p.leasing_prefix = o.leasing_prefix;
    p.ordering = o.serializable_ordering;
    p.log_calls = o.enable_grpc_logging;
    return p;
  }

  net::ServerOptions server_options() const {
    const ProxyOptions& o = options_;
    net::ServerOptions s;
    s.message_bytes_max = std::max(kMessageBytesMin, static_cast<size_t>(o.max_send_bytes));
    s.fit_to_memory(io::memory_max_bytes(), o.max_concurrent_streams);
    s.ping_min_interval = o.grpc_keepalive_min_time_ms * io::kMillisecond;
    s.ping_interval = o.grpc_keepalive_interval_ms * io::kMillisecond;
    s.ping_timeout = o.grpc_keepalive_timeout_ms * io::kMillisecond;
    return s;
  }

  void start_proxy(const std::vector<std::string>& endpoints) {
    if (endpoints.empty()) return process_.fail(invalid_argument("no endpoints found"));
    std::string list;
    for (const std::string& endpoint : endpoints) {
      world_.log->debug("using cluster endpoint",
                        {{"endpoint", endpoint}, {"address", proxy::dial_address(endpoint, secure_)}});
      list += (list.empty() ? "" : ",") + endpoint;
    }
    proxy_ = std::make_unique<proxy::GrpcProxy>(world_, proxy_options(endpoints));
    proxy_->add_routes(router_);
    proxy_->add_pages(router_, [this](net::HttpRequest request, net::HttpReplyPtr reply) {
      if (request.path == "/metrics") return serve_member_metrics(std::move(reply));
      forward_http(std::move(request), std::move(reply));
    });
    proxy_->add_metrics([this](proxy::MetricsText& out) {
      http_->write_metrics(out);
      member_metrics_->write_metrics(out);
      if (sync_) sync_->write_metrics(out);
    });
    http_->set_endpoints(endpoints);
    if (options_.endpoints_auto_sync_interval_ms > 0) follow_members(endpoints);
    proxy_->add_pages(metrics_router_, [this](const net::HttpRequest& request, net::HttpReplyPtr reply) {
      if (request.path == "/metrics") return serve_member_metrics(std::move(reply));
      reply->send(net::page_not_found());
    });
    server_ = std::make_unique<net::Server>(world_, server_options());
    proxy_->start([this, list] {
      Status s = listen(options_.listen_addr, router_, clients_tls_ != nullptr);
      if (s.is_ok()) s = listen_for_metrics();
      if (!s.is_ok()) return process_.fail(s);
      world_.log->info("started gRPC proxy", {{"address", options_.listen_addr}, {"endpoints", list}});
      process_.ready();
    });
  }

  void serve_member_metrics(net::HttpReplyPtr reply) {
    std::vector<std::string> addresses;
    for (const std::string& endpoint : proxy_->upstream().endpoints())
      addresses.push_back(proxy::dial_address(endpoint, secure_));
    member_metrics_->serve(std::move(addresses), std::move(reply));
  }

  // Namespace and leasing act on gRPC calls. An HTTP request must be no way around them.
  void forward_http(net::HttpRequest request, net::HttpReplyPtr reply) {
    const std::string& path = request.path;
    const bool without_keys = path == "/version" || path == "/livez" || path == "/readyz";
    if (!without_keys && !options_.name_space.empty())
      return reply->send(proxy::proxy_error(403, "with --namespace this path is not forwarded: use gRPC"));
    if (!without_keys && !options_.leasing_prefix.empty() && !path.starts_with("/v2/"))
      return reply->send(
          proxy::proxy_error(403, "with --experimental-leasing-prefix this path is not forwarded: use gRPC"));
    http_->handle(std::move(request), std::move(reply));
  }

  void follow_members(const std::vector<std::string>& given) {
    proxy::EndpointSyncOptions sync;
    sync.given = given;
    sync.interval = options_.endpoints_auto_sync_interval_ms * io::kMillisecond;
    sync_ = std::make_unique<proxy::EndpointSync>(world_, std::move(sync), proxy::member_list_fetcher(world_, secure_),
                                                  [this, given](const proxy::Membership& members) {
                                                    const std::vector<std::string>& endpoints =
                                                        members.client_urls.empty() ? given : members.client_urls;
                                                    proxy_->upstream().set_endpoints(endpoints);
                                                    http_->set_endpoints(endpoints);
                                                  });
  }

  Status listen(const std::string& address, net::Router& router, bool tls) {
    tls::ListenOptions how;
    how.context = clients_tls_;
    how.gate = gate_;
    Result<std::string> taken = tls ? server_->listen(address, router, how) : server_->listen(address, router);
    if (!taken.is_ok()) return taken.status();
    world_.log->info("listening for gRPC proxy client requests", {{"address", *taken}, {"tls", tls}});
    return {};
  }

  Status listen_for_metrics() {
    if (options_.metrics_addr.empty()) return {};
    ASSIGN_OR_RETURN(std::vector<ListenAt> list, listen_at("metrics-addr", options_.metrics_addr));
    for (const ListenAt& at : list) {
      if (at.tls && !clients_tls_)
        return invalid_argument("cannot listen on TLS for " + at.address + ": KeyFile and CertFile are not presented");
      RETURN_IF_ERROR(listen(at.address, metrics_router_, at.tls));
    }
    return {};
  }

  ProxyProcess& process_;
  const ProxyOptions& options_;
  io::World world_;
  bool secure_ = false;
  std::shared_ptr<tls::Gate> gate_;
  tls::DialOptions dial_;
  std::shared_ptr<tls::Context> clients_tls_;
  std::unique_ptr<tls::Net> tls_net_;
  std::unique_ptr<proxy::GrpcProxy> proxy_;
  std::unique_ptr<proxy::HttpForward> http_;
  std::unique_ptr<proxy::MemberMetrics> member_metrics_;
  std::unique_ptr<proxy::EndpointSync> sync_;
  net::Router router_, metrics_router_;
  std::unique_ptr<net::Server> server_;
};

}  // namespace

int run_grpc_proxy(const ProxyOptions& options) {
  io::LogLevel level = options.debug ? io::LogLevel::kDebug : io::LogLevel::kInfo;
  Result<std::unique_ptr<ProxyProcess>> process = ProxyProcess::create(options, level);
  if (!process.is_ok()) return fprintf(stderr, "fairlead: %s\n", std::string(process.status().message()).c_str()), 1;
  GrpcProxyProgram program(**process, options);
  program.start();
  return (*process)->run([&program](std::function<void()> done) { program.stop(std::move(done)); });
}

}  // namespace fairlead::server
