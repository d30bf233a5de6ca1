#include "server/process/commands/proxy_mode.h"

#include <algorithm>
#include <set>
#include <utility>

#include "base/url.h"
#include "server/import/import.h"
#include "server/net/websocket.h"
#include "server/process/commands/proxy_directory.h"
#include "server/proxy/grpc/grpc_proxy.h"
#include "server/proxy/grpc/read_only.h"
#include "server/proxy/http/http_forward.h"
#include "server/storage/store.h"

namespace fairlead::server {
namespace {

constexpr io::Nanos kRetryMaxWithoutEndpoints = io::kSecond;  // as etcd

bool counts_in_a_proxy(std::string_view flag) {
  for (std::string_view prefix : {"proxy", "discovery", "fairlead-discovery-srv-", "log", "enable-log-",
                                  "listen-client-", "listen-metrics-", "cert-", "key-", "client-", "trusted-",
                                  "auto-tls", "peer-", "self-signed-", "cipher-", "tls-", "grpc-keepalive-"})
    if (flag.starts_with(prefix)) return true;
  for (std::string_view name : {"name", "data-dir", "config-file", "initial-cluster", "advertise-client-urls",
                                "max-request-bytes", "max-concurrent-streams", "socket-reuse-port", "memory-mlock"})
    if (flag == name) return true;
  return false;
}

std::vector<std::string> peer_urls_of(const discovery::PeerMap& members) {
  std::vector<std::string> out;
  for (const auto& [name, urls] : members) out.insert(out.end(), urls.begin(), urls.end());
  std::ranges::sort(out);
  return out;
}

Result<proxy::Membership> membership_of(const Result<net::HttpResponse>& answer) {
  RETURN_IF_ERROR(answer.status());
  if (answer->status != 200)
    return unavailable("/members returned status " + std::to_string(answer->status) + ": is this a peer URL?");
  const std::string cluster = net::header_of(*answer, "x-etcd-cluster-id");
  ASSIGN_OR_RETURN(const node::Config::Join page, read_members_page(answer->body.view(), cluster));
  proxy::Membership out;
  out.cluster_id = page.cluster.value;
  for (const auto& [id, member] : page.members) {
    out.peer_urls.insert(out.peer_urls.end(), member.peer_urls.begin(), member.peer_urls.end());
    if (member.is_learner) continue;
    out.client_urls.insert(out.client_urls.end(), member.client_urls.begin(), member.client_urls.end());
    out.complete &= !member.client_urls.empty();
  }
  return out;
}

}  // namespace

Result<bool> starts_as_proxy(const io::World& world, const Options& o) {
  const std::string file = ProxyDirectory::file_in(o.data_dir);
  const bool was_proxy = world.disk->exists(file);
  if (!was_proxy && o.proxy == "off") return false;
  if (o.fairlead_discovery_service)
    return failed_precondition(o.data_dir +
                               " is the data directory of a proxy; give the discovery service another --data-dir");
  io::World peeked = world;
  ASSIGN_OR_RETURN(const std::optional<storage::Identity> member, storage::Store::peek(peeked, o.data_dir));
  if (member || import::is_etcd_directory(*world.disk, o.data_dir))
    return failed_precondition(
        was_proxy ? "invalid datadir; both a member's data and " + file + " exist: remove the one that is not needed"
                  : "--proxy: " + o.data_dir + " has the data of a member; give the proxy another --data-dir");
  if (o.proxy == "off")
    world.log->warn(
        "starting as a proxy: the data directory has a proxy's saved member list; delete that file to start as a "
        "member",
        {{"path", file}});
  return true;
}

class ProxyMode::Impl {
 public:
  Impl(const io::World& world, const Options& options, TlsSetup& tls) : world_(world), options_(options), tls_(tls) {}

  Status start(const server_member::Listeners& listeners, const net::ServerOptions& server_options) {
    warn_of_idle_flags();
    ASSIGN_OR_RETURN(directory_, ProxyDirectory::open(world_, options_.data_dir));
    RETURN_IF_ERROR(make_proxies(server_options));
    add_routes();
    server_ = std::make_unique<net::Server>(world_, server_options);
    const bool http_apart = !listeners.client_http.endpoints.empty();
    if (!http_apart) grpc_router_.set_http(http_router_.http());
    RETURN_IF_ERROR(listen(listeners.client, grpc_router_));
    RETURN_IF_ERROR(listen(listeners.client_http, http_router_));
    RETURN_IF_ERROR(listen(listeners.metrics, metrics_router_));
    world_.log->info("proxy started listening on client requests", {{"listen-client-urls", options_.listen_client_urls},
                                                                    {"read-only", options_.proxy == "readonly"}});
    return {};
  }

  void find_members(Bootstrap& bootstrap, std::function<void(const Status&)> on_fatal) {
    if (!directory_->stored().peer_urls.empty()) {
      world_.log->info("proxy using peer URLs from cluster file; discovery is ignored",
                       {{"path", ProxyDirectory::file_in(options_.data_dir)}});
      Result<discovery::PeerMap> given = parse_initial_cluster(options_.initial_cluster);
      const bool use = given.is_ok() && options_.given.contains("initial-cluster");
      return follow(use ? peer_urls_of(*given) : std::vector<std::string>());
    }
    // Deferred, because a discovery fallback calls this from inside a bootstrap callback.
    world_.loop->post(lifetime_.guard([this, &bootstrap, on_fatal = std::move(on_fatal)] {
      bootstrap.find_members(lifetime_.guard([this, on_fatal](const Result<discovery::PeerMap>& found) {
        if (!found.is_ok()) return on_fatal(found.status());
        follow(peer_urls_of(*found));
      }));
    }));
  }

 private:
  void warn_of_idle_flags() {
    std::string idle;
    for (const auto& [flag, from] : options_.given)
      if (!counts_in_a_proxy(flag)) idle += (idle.empty() ? "--" : ", --") + flag;
    if (!idle.empty()) world_.log->warn("member flags have no effect in a proxy", {{"flags", idle}});
  }

  Status make_proxies(const net::ServerOptions& server_options) {
    ASSIGN_OR_RETURN(http_tls_, tls_.dial_client_urls(options_));
    tls_net_ = std::make_unique<tls::Net>(*world_.loop, *world_.net, [this]() -> Result<tls::DialOptions> {
      RETURN_IF_ERROR(load_grpc_certificate());
      return tls::DialOptions{grpc_tls_, http_tls_.gate};
    });
    io::World with_tls = world_;
    with_tls.net = tls_net_.get();
    proxy::GrpcProxyOptions grpc;
    grpc.upstream.send_bytes_max = server_options.message_bytes_max;
    grpc.upstream.client.message_bytes_max = INT32_MAX;
    // Pings detect a frozen member. Members disconnect clients that ping more often than every 5 s or without a call.
    grpc.upstream.client.ping_interval = 10 * io::kSecond;
    grpc.upstream.client.ping_timeout = 5 * io::kSecond;
    grpc.upstream.client.ping_without_calls = false;
    // With --discovery-fallback, the advertised URLs were meant for a member, but they still reach this process.
    if (options_.given.contains("advertise-client-urls"))
      grpc.members.advertise_client_url = split_items(options_.advertise_client_urls).at(0);
    grpc.members.host_name = options_.name;
    grpc_ = std::make_unique<proxy::GrpcProxy>(with_tls, std::move(grpc));
    proxy::HttpForwardOptions http;
    http.timeouts = {options_.proxy_dial_timeout_ms * io::kMillisecond,
                     options_.proxy_write_timeout_ms * io::kMillisecond,
                     options_.proxy_read_timeout_ms * io::kMillisecond};
    http.failure_wait = options_.proxy_failure_wait_ms * io::kMillisecond;
    http.tls = http_tls_;
    http_ = std::make_unique<proxy::HttpForward>(world_, std::move(http));
    grpc_->start([] {});
    return {};
  }

  // As in etcd's v2 proxy, the certificate for HTTP may have a common name. The one for gRPC must not, because all
  // clients would be authenticated as that user.
  Status load_grpc_certificate() {
    if (grpc_tls_) return {};
    tls::Config config = http_tls_.context->config();
    config.forbid_common_name = true;
    ASSIGN_OR_RETURN(grpc_tls_, tls::Context::create(world_, std::move(config)));
    return {};
  }

  void add_routes() {
    grpc_->add_routes(grpc_router_);
    grpc_router_.set_guard(
        [this](net::ServerCall& call, const net::Router::Route& route, const Bytes* request) -> Status {
          RETURN_IF_ERROR(grpc_->check_loop(call));
          return admit(route.method, request);
        });
    grpc_->add_pages(grpc_http_handler_);
    grpc_->add_metrics([this](proxy::MetricsText& out) {
      http_->write_metrics(out);
      if (sync_) sync_->write_metrics(out);
    });
    http_router_.set_http(
        [this](net::HttpRequest request, net::HttpReplyPtr reply) { serve(std::move(request), std::move(reply)); });
    metrics_router_.set_http([this](net::HttpRequest request, net::HttpReplyPtr reply) {
      for (std::string_view path : {"/metrics", "/health", "/livez", "/readyz"})
        if (request.path == path) return serve(std::move(request), std::move(reply));
      reply->send(net::page_not_found());
    });
  }

  Status admit(std::string_view method, const Bytes* request) const {
    if (certificate_.code() == Code::kFailedPrecondition)
      return {Code::kFailedPrecondition,
              "this proxy cannot forward gRPC: set --client-cert-file to a certificate without a common name, because "
              "members would authenticate all clients of the proxy as that user: " +
                  std::string(certificate_.message())};
    if (!certificate_.is_ok())
      return unavailable("this proxy cannot load its TLS files: " + std::string(certificate_.message()));
    return options_.proxy == "readonly" ? proxy::check_read_only(method, request) : Status();
  }

  // As in etcd's v2 proxy, /metrics describes the proxy, and /health is forwarded to a member.
  void serve(net::HttpRequest request, net::HttpReplyPtr reply) {
    if (request.path == "/metrics" || request.path == "/proxy/metrics") {
      request.path = "/proxy/metrics";
      return grpc_http_handler_.http()(std::move(request), std::move(reply));
    }
    const bool reads = (request.method == "GET" || request.method == "HEAD") && !net::wants_websocket(request);
    if (options_.proxy == "readonly" && !reads)
      return reply->send(proxy::proxy_error(501, "this proxy is read-only (--proxy readonly)"));
    http_->handle(std::move(request), std::move(reply));
  }

  Status listen(const server_member::Listener& listener, net::Router& router) {
    return server_member::listen(*server_, listener, router, *world_.log).status();
  }

  void follow(std::vector<std::string> given) {
    proxy::EndpointSyncOptions sync;
    sync.given = std::move(given);
    sync.known = directory_->stored();
    sync.use_peer_urls = true;
    sync.interval = options_.proxy_refresh_interval_ms * io::kMillisecond;
    sync.initial_pause_max = std::min(sync.interval, kRetryMaxWithoutEndpoints);
    sync_ = std::make_unique<proxy::EndpointSync>(
        world_, std::move(sync),
        [this](const std::string& url, proxy::MembersDone done) { return ask(url, std::move(done)); },
        [this](const proxy::Membership& members) { use(members); });
  }

  std::shared_ptr<void> ask(const std::string& url, proxy::MembersDone done) {
    auto page = request_members(
        world_, [this] { return tls_.dial(); }, url, proxy::kSyncRequestTimeout,
        [done](const Result<net::HttpResponse>& answer) { done(membership_of(answer)); });
    if (page.is_ok()) return *std::move(page);
    world_.loop->post(lifetime_.guard([done, why = page.status()] { done(why); }));
    return nullptr;
  }

  void use(const proxy::Membership& members) {
    directory_->save(members);
    std::vector<std::string> urls;
    const std::set<std::string> warned = std::exchange(own_urls_, {});
    bool secure = false;
    for (const std::string& url : members.client_urls) {
      const Result<Url> parts = parse_url(url);
      if (parts.is_ok() && is_own(*parts)) {
        own_urls_.insert(url);
        if (warned.contains(url)) continue;
        world_.log->warn(
            "ignoring a member that advertises an address of this proxy; check its --advertise-client-urls",
            {{"url", url}});
        continue;
      }
      secure |= parts.is_ok() && parts->secure();
      urls.push_back(url);
    }
    if (urls.empty()) return;
    certificate_ = secure ? load_grpc_certificate() : Status();
    grpc_->upstream().set_endpoints(certificate_.is_ok() ? urls : std::vector<std::string>());
    http_->set_endpoints(urls);
  }

  // Compares the text only, because a name may take seconds to resolve.
  bool is_own(const Url& url) const {
    auto same_host = [&url](const std::string& own) {
      auto among = [](const std::string& host, std::initializer_list<const char*> hosts) {
        return std::ranges::find(hosts, host) != hosts.end();
      };
      if (among(own, {"0.0.0.0", "::"})) return among(url.host, {"localhost", "127.0.0.1", "::1", "0.0.0.0", "::"});
      return own == url.host ||
             (among(own, {"localhost", "127.0.0.1"}) && among(url.host, {"localhost", "127.0.0.1", "0.0.0.0"}));
    };
    return std::ranges::any_of(split_items(options_.listen_client_urls), [&](const std::string& text) {
      const Result<Url> own = parse_url(text);
      return own.is_ok() &&
             (url.is_socket() ? own->address() == url.address() : own->port == url.port && same_host(own->host));
    });
  }

  io::World world_;
  const Options& options_;
  TlsSetup& tls_;
  tls::DialOptions http_tls_;
  std::shared_ptr<tls::Context> grpc_tls_;  // null until a member uses TLS
  Status certificate_;                      // why gRPC is not forwarded
  std::set<std::string> own_urls_;          // URLs of this proxy that members advertised at the last refresh
  // Each uses those above it, and so is destroyed before them.
  std::unique_ptr<ProxyDirectory> directory_;
  std::unique_ptr<tls::Net> tls_net_;
  std::unique_ptr<proxy::GrpcProxy> grpc_;
  std::unique_ptr<proxy::HttpForward> http_;
  std::unique_ptr<proxy::EndpointSync> sync_;
  net::Router grpc_router_, grpc_http_handler_, http_router_, metrics_router_;
  std::unique_ptr<net::Server> server_;
  Lifetime lifetime_;
};

ProxyMode::ProxyMode(const io::World& world, const Options& options, TlsSetup& tls)
    : impl_(std::make_unique<Impl>(world, options, tls)) {}

ProxyMode::~ProxyMode() = default;

Status ProxyMode::start(const server_member::Listeners& listeners, const net::ServerOptions& server_options,
                        Bootstrap& bootstrap, std::function<void(const Status&)> on_fatal) {
  RETURN_IF_ERROR(impl_->start(listeners, server_options));
  impl_->find_members(bootstrap, std::move(on_fatal));
  return {};
}

}  // namespace fairlead::server
