// A test fixture on the simulated network: three members, gRPC proxies in front of them, and a client host.
#pragma once

#include <gtest/gtest.h>

#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "base/text.h"
#include "proto/serialize.h"
#include "server/net/server.h"
#include "server/proxy/grpc/grpc_proxy.h"
#include "server/sim/cluster.h"

namespace fairlead::sim {

class ProxyWorld {
 public:
  static constexpr size_t kProxies = 3;
  static constexpr size_t kDirect = kProxies;  // A `target` below kDirect is a proxy; kDirect + N is member N.

  explicit ProxyWorld(uint64_t seed, proxy::GrpcProxyOptions options = {}, const ClusterConfig& config = {})
      : options_(std::move(options)), cluster(seed, config, &counters_) {
    for (size_t p = 0; p < kProxies; ++p) proxies_[p].host = world().add_host(host_name(p));
    clients_host_ = world().add_host("10.0.2.1");
    world().on_process_end = [this, previous_handler = world().on_process_end](io::sim::HostId host, io::sim::End how) {
      previous_handler(host, how);
      if (host == clients_host_) clients_.clear();
      for (Proxy& proxy : proxies_)
        if (proxy.host == host) proxy.process.reset();
    };
    clients_world_ = world().start_process(clients_host_);
    for (size_t m = 0; m < kMembers; ++m) {
      options_.upstream.endpoints.push_back(Cluster::client_address(m));
      cluster.start(m);
    }
    EXPECT_TRUE(wait([&] { return cluster.leader() >= 0; }));
    run_for(io::kSecond);
  }
  ~ProxyWorld() {
    destroying_ = true;
    world().end_process(clients_host_, io::sim::End::kKill);
    for (size_t p = 0; p < kProxies; ++p) kill_proxy(p);
  }

  io::sim::SimWorld& world() { return cluster.world(); }  // the simulator
  io::Nanos now() const { return cluster.now(); }
  void run_for(io::Nanos duration) { world().run_for(duration); }
  bool wait(const std::function<bool()>& condition, io::Nanos limit = 30 * io::kSecond) {
    for (io::Nanos end = now() + limit; !condition() && now() < end;) run_for(io::kMillisecond);
    return condition();
  }

  // ---- proxies

  io::sim::HostId proxy_host(size_t p) const { return proxies_[p].host; }
  void start_proxy(size_t p) {
    if (world().running(proxy_host(p))) return;
    io::World io = world().start_process(proxy_host(p));
    world().post(proxy_host(p), [this, p, io] {
      proxies_[p].process = std::make_unique<Process>(io, options_);
      EXPECT_TRUE(proxies_[p].process->server.listen(address(p), proxies_[p].process->router).is_ok());
    });
    run_for(100 * io::kMillisecond);
  }
  void kill_proxy(size_t p) { world().end_process(proxy_host(p), io::sim::End::kKill); }
  void stop_proxy(size_t p) {
    world().post(proxy_host(p), [this, p] { proxies_[p].process->proxy.stop([this, p] { kill_proxy(p); }); });
    EXPECT_TRUE(wait([&] { return !world().running(proxy_host(p)); }));
  }
  void link_to_members(size_t p, bool up) {
    for (size_t m = 0; m < kMembers; ++m) {
      world().set_link(proxy_host(p), cluster.host(m), up);
      world().set_link(cluster.host(m), proxy_host(p), up);
    }
  }
  // Returns the metric fairlead_proxy_NAME, or 0 if the proxy is not running.
  int64_t metric(size_t p, const std::string& name) {
    if (!proxies_[p].process) return 0;
    std::string text = proxies_[p].process->proxy.own_metrics(), line = "\nfairlead_proxy_" + name + " ";
    size_t at = text.find(line);
    EXPECT_NE(at, std::string::npos) << name;
    return std::stoll(text.substr(at + line.size()));
  }

  // ---- clients

  io::Loop& clients_loop() const { return *clients_world_.loop; }
  void as_client(std::function<void()> action) { world().post(clients_host_, std::move(action)); }
  net::Client& client(size_t target) {  // call only within as_client()
    std::shared_ptr<net::Client>& client = clients_[target];
    if (client && client->broken()) clients_loop().post([old = std::exchange(client, nullptr)] {});
    if (!client)
      client = std::make_shared<net::Client>(clients_loop(), clients_world_.net->connect(address(target)),
                                             net::ClientOptions());
    return *client;
  }

  template <typename Response, typename Request>
  void send(size_t target, const std::string& method, const Request& request, const net::Metadata& metadata,
            io::Nanos timeout, std::function<void(Result<Response>)> done) {
    as_client([=, this] {
      auto parse = [this, done](const Status& status, const Bytes& bytes) {
        if (destroying_) return;
        if (!status.is_ok()) return done(status);
        Response response;
        EXPECT_TRUE(proto::parse(bytes, response).is_ok());
        done(std::move(response));
      };
      client(target).unary("/etcdserverpb." + method, proto::serialize(request), parse, {timeout, &metadata});
    });
  }
  template <typename Response, typename Request>
  Result<Response> call(size_t target, const std::string& method, const Request& request,
                        const net::Metadata& metadata = {}, io::Nanos timeout = 120 * io::kSecond) {
    std::optional<Result<Response>> out;
    send<Response>(target, method, request, metadata, timeout, [&out](Result<Response> r) { out = std::move(r); });
    wait([&] { return out.has_value(); }, 2 * timeout);
    return std::move(out).value();
  }
  template <typename Request>
  Status run(size_t target, const std::string& method, const Request& request, const net::Metadata& metadata = {}) {
    // Any response can be parsed as AuthEnableResponse, which has only a header.
    return call<etcdserverpb::AuthEnableResponse>(target, method, request, metadata).status();
  }

  Status put(size_t target, const std::string& key, const std::string& value, int64_t lease = 0,
             const net::Metadata& metadata = {}) {
    etcdserverpb::PutRequest request;
    request.set_key(key);
    request.set_value(value);
    request.set_lease(lease);
    return run(target, "KV/Put", request, metadata);
  }
  int64_t grant(int64_t ttl) {
    etcdserverpb::LeaseGrantRequest request;
    request.set_ttl(ttl);
    return call<etcdserverpb::LeaseGrantResponse>(kDirect, "Lease/LeaseGrant", request)->id();
  }

  // Adds a user, and a role of the same name that may read and write the prefixes. The password is the name.
  void add_user(const std::string& name, std::initializer_list<std::string> prefixes) {
    etcdserverpb::AuthUserAddRequest user;
    user.set_name(name);
    user.set_password(name);
    EXPECT_TRUE(run(kDirect, "Auth/UserAdd", user).is_ok());
    etcdserverpb::AuthRoleAddRequest role;
    role.set_name(name);
    EXPECT_TRUE(run(kDirect, "Auth/RoleAdd", role).is_ok());
    for (const std::string& prefix : prefixes) {
      etcdserverpb::AuthRoleGrantPermissionRequest permission;
      permission.set_name(name);
      permission.mutable_perm()->set_permtype(authpb::Permission::READWRITE);
      permission.mutable_perm()->set_key(prefix);
      permission.mutable_perm()->set_range_end(prefix_end(prefix));
      EXPECT_TRUE(run(kDirect, "Auth/RoleGrantPermission", permission).is_ok());
    }
    etcdserverpb::AuthUserGrantRoleRequest grant;
    grant.set_user(name);
    grant.set_role(name);
    EXPECT_TRUE(run(kDirect, "Auth/UserGrantRole", grant).is_ok());
  }
  void enable_auth(size_t target) {
    add_user("root", {});
    EXPECT_TRUE(run(target, "Auth/AuthEnable", etcdserverpb::AuthEnableRequest()).is_ok());
  }
  net::Metadata log_in(const std::string& name) {
    etcdserverpb::AuthenticateRequest request;
    request.set_name(name);
    request.set_password(name);
    return {{"token", call<etcdserverpb::AuthenticateResponse>(kDirect, "Auth/Authenticate", request)->token()}};
  }

 private:
  struct Process {
    Process(const io::World& io, const proxy::GrpcProxyOptions& options)
        : world(io), proxy(world, options), server(world, {}) {
      proxy.add_routes(router);
    }
    io::World world;
    proxy::GrpcProxy proxy;
    net::Router router;
    net::Server server;
  };
  struct Proxy {
    io::sim::HostId host = 0;
    std::unique_ptr<Process> process;
  };
  static std::string host_name(size_t p) { return "10.0.1." + std::to_string(p + 1); }
  static std::string address(size_t target) {
    return target < kDirect ? host_name(target) + ":23790" : Cluster::client_address(target - kDirect);
  }

  proxy::GrpcProxyOptions options_;
  Counters counters_;
  std::array<Proxy, kProxies> proxies_;
  io::sim::HostId clients_host_ = 0;
  io::World clients_world_;  // the I/O interfaces of the client process
  std::map<size_t, std::shared_ptr<net::Client>> clients_;
  bool destroying_ = false;

 public:
  Cluster cluster;  // declared last, because stopping its processes uses the fields above
};

}  // namespace fairlead::sim
