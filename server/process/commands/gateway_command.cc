#include "server/process/commands/gateway_command.h"

#include <cstdio>
#include <set>
#include <utility>

#include "base/url.h"
#include "server/io/real/address.h"
#include "server/process/commands/proxy_process.h"
#include "server/proxy/common/endpoint_sync.h"
#include "server/proxy/tcp/tcp_proxy.h"
#include "server/tls/net.h"

namespace fairlead::server {
namespace {

// Members may refuse the gateway's question for good, and log each refusal.
constexpr int kUnansweredIntervalsMax = 20;

// "https://HOST:PORT/x" -> "HOST:PORT": only bytes are passed on, whatever they are.
std::string without_scheme(const std::string& endpoint) {
  Result<Url> url = parse_url(endpoint);
  return url.is_ok() && !url->host.empty() ? url->host_port() : endpoint;
}

class Gateway {
 public:
  Gateway(ProxyProcess& process, const ProxyOptions& options) : process_(process), options_(options) {}

  void start() {
    process_.find_endpoints(options_.trusted_ca_file, [this](Result<ProxyProcess::Endpoints> found) {
      Status s = found.is_ok() ? listen(*found) : found.status();
      if (!s.is_ok()) process_.fail(s);
    });
  }
  void stop() {
    sync_.reset();
    proxy_.reset();
  }

 private:
  Status listen(const ProxyProcess::Endpoints& found) {
    proxy::TcpProxyOptions settings;
    settings.retry_delay = options_.retry_delay_ms * io::kMillisecond;
    std::string list;
    for (size_t i = 0; i < found.urls.size(); ++i) {
      proxy::Endpoint endpoint{without_scheme(found.urls[i])};
      if (!found.records.empty()) {
        endpoint.priority = found.records[i].priority;
        endpoint.weight = found.records[i].weight;
      }
      list += (list.empty() ? "" : ",") + endpoint.address;
      settings.endpoints.push_back(std::move(endpoint));
    }
    RETURN_IF_ERROR(check_addresses(settings.endpoints));
    proxy_ = std::make_unique<proxy::TcpProxy>(process_.world(), std::move(settings));
    if (options_.gateway_sync_interval_ms > 0) {
      RETURN_IF_ERROR(follow_members(found.urls));
    } else if (!options_.cacert.empty() || !options_.cert.empty() || !options_.key.empty()) {
      process_.world().log->warn("--cacert, --cert and --key have no effect with --endpoints-auto-sync-interval=0");
    }
    ASSIGN_OR_RETURN(std::string address, proxy_->listen(options_.listen_addr));
    process_.world().log->info("ready to proxy client requests", {{"address", address}, {"endpoints", list}});
    process_.ready();
    return {};
  }

  Status follow_members(const std::vector<std::string>& given) {
    io::World world = process_.world();
    tls::Config config;
    config.cert_file = options_.cert;
    config.key_file = options_.key;
    config.trusted_ca_file = options_.cacert.empty() ? options_.trusted_ca_file : options_.cacert;
    const bool secure = !options_.cert.empty() || !options_.cacert.empty();
    Result<std::shared_ptr<tls::Context>> context = tls::Context::create(world, std::move(config));
    if (!context.is_ok() && (secure || !options_.key.empty())) return context.status();
    if (!context.is_ok()) {  // without SRV records nothing else needs --trusted-ca-file
      world.log->warn("endpoint auto-sync is disabled", {{"error", context.status().message()}});
      return {};
    }
    tls::DialOptions dial{*context, std::make_shared<tls::Gate>(world.workers)};
    tls_net_ = std::make_unique<tls::Net>(*world.loop, *world.net, [dial] { return dial; });
    world.net = tls_net_.get();
    proxy::EndpointSyncOptions sync;
    sync.given = given;
    sync.prefer_given = true;
    sync.interval = options_.gateway_sync_interval_ms * io::kMillisecond;
    sync.initial_pause_max = kUnansweredIntervalsMax * sync.interval;
    sync_ = std::make_unique<proxy::EndpointSync>(world, std::move(sync), proxy::member_list_fetcher(world, secure),
                                                  [this](const proxy::Membership& members) {
                                                    std::vector<std::string> addresses;
                                                    // Servers with default flags all advertise localhost, and all have the same cluster ID.
                                                    for (const std::string& url : members.client_urls)
                                                      if (url != "http://localhost:2379")
                                                        addresses.push_back(without_scheme(url));
                                                    proxy_->set_fallbacks(addresses);
                                                  });
    return {};
  }

  // Every name resolves, and no endpoint is the gateway itself.
  Status check_addresses(const std::vector<proxy::Endpoint>& endpoints) {
    Result<io::HostPort> own = io::split_host_port(options_.listen_addr);
    if (!own.is_ok()) return invalid_argument("failed to validate listen address: " + options_.listen_addr);
    auto addresses = process_.resolver().addresses(own->host, own->port);
    if (own->host.empty() || !addresses.is_ok()) return invalid_argument("failed to resolve listen host: " + own->host);
    std::set<std::string> ours(addresses->begin(), addresses->end());
    if (ours.contains("0.0.0.0:" + own->port) || ours.contains("[::]:" + own->port))
      ours.insert({"127.0.0.1:" + own->port, "[::1]:" + own->port});
    for (const proxy::Endpoint& endpoint : endpoints) {
      Result<io::HostPort> parts = io::split_host_port(endpoint.address);
      if (!parts.is_ok() || parts->port == "0")
        return invalid_argument("error parsing endpoint \"" + endpoint.address + "\"");
      auto theirs = process_.resolver().addresses(parts->host, parts->port);
      if (!theirs.is_ok()) return invalid_argument("failed to resolve endpoint host: " + parts->host);
      for (const std::string& address : *theirs)
        if (ours.contains(address))
          return invalid_argument("SRV or endpoint (" + endpoint.address + "->" + address +
                                  ") should not resolve to the gateway listen addr (" + options_.listen_addr + ")");
    }
    if (endpoints.empty()) return invalid_argument("no endpoints found");
    return {};
  }

  ProxyProcess& process_;
  const ProxyOptions& options_;
  std::unique_ptr<proxy::TcpProxy> proxy_;
  std::unique_ptr<tls::Net> tls_net_;
  std::unique_ptr<proxy::EndpointSync> sync_;
};

}  // namespace

int run_gateway(const ProxyOptions& options) {
  Result<std::unique_ptr<ProxyProcess>> process = ProxyProcess::create(options, io::LogLevel::kInfo);
  if (!process.is_ok()) return fprintf(stderr, "fairlead: %s\n", std::string(process.status().message()).c_str()), 1;
  Gateway gateway(**process, options);
  gateway.start();
  return (*process)->run([&gateway](const std::function<void()>& done) {
    gateway.stop();
    done();
  });
}

}  // namespace fairlead::server
