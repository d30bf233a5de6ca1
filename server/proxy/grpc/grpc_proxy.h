// `grpc-proxy start`: etcd's services between clients and a cluster, and its pages.
//
// What a flag or the service asks for is done here (namespace, cache, leasing, one watch and one keep-alive for many,
// the list of proxies); every other message passes through as it came. Pages: /health (a read in the cluster),
// /proxy/metrics (ours), /proxy/health (a read, and a watch through this proxy).
// Threads: the loop. The routers' servers must be gone before this is.
#pragma once

#include <memory>
#include <string>

#include "server/net/router.h"
#include "server/proxy/common/metrics_text.h"
#include "server/proxy/common/upstream.h"
#include "server/proxy/grpc/keep_alive_proxy.h"
#include "server/proxy/grpc/kv_proxy.h"
#include "server/proxy/grpc/member_list.h"
#include "server/proxy/grpc/name_space.h"
#include "server/proxy/grpc/watch_proxy.h"

namespace fairlead::proxy {

constexpr io::Nanos kHealthReadTimeout = io::kSecond;
constexpr io::Nanos kHealthWatchTimeout = 3 * io::kSecond;
constexpr io::Nanos kOrderingRetry = io::kSecond;

struct GrpcProxyOptions {
  UpstreamOptions upstream;
  MemberListOptions members;
  std::string name_space;
  std::string leasing_prefix;  // empty: no leasing
  LeasingLimits leasing_limits;
  size_t keep_alive_waiters_max = kKeepAliveWaitersMax;
  bool ordering = false;
  bool log_calls = false;  // --experimental-enable-grpc-logging
};

class GrpcProxy {
 public:
  GrpcProxy(const io::World& world, GrpcProxyOptions options);
  ~GrpcProxy();
  // `done` runs on the loop when calls may be served: with ordering, when the cluster has told its revision.
  void start(std::function<void()> done);
  // Gives up the keys that leasing owns, so that writers need not wait for their expiry. `done` runs on the loop, within
  // kSessionRevokeTimeout.
  void stop(std::function<void()> done);
  void add_routes(net::Router& router);  // services
  // The guard that add_routes() sets. Whoever replaces it calls this.
  Status check_loop(const net::ServerCall& call) const;
  // Pages; `other` gets the paths that are none of them (null: 404). Metrics of calls are of add_routes()'s router.
  void add_pages(net::Router& router, net::HttpHandler other = nullptr);
  void add_metrics(std::function<void(MetricsText&)> write) { more_metrics_ = std::move(write); }
  std::string own_metrics() const;  // /proxy/metrics
  Upstream& upstream() { return upstream_; }

 private:
  class CallLog;

  void pass_on(net::Router& router, const std::string& service, std::initializer_list<const char*> methods,
               bool repeatable);
  void pass_stream(net::Router& router, const std::string& path, net::MethodKind kind);
  void add_lease(net::Router& router);
  void recover_order(std::function<void()> done);
  void page(net::HttpRequest request, net::HttpReplyPtr reply, const net::HttpHandler& other);
  void health(bool of_proxy, net::HttpReplyPtr reply);
  void watch_health(net::HttpReplyPtr reply);

  const io::World world_;
  const GrpcProxyOptions options_;
  const Namespace name_space_;
  Upstream upstream_;
  WatchProxy watches_;
  KeepAliveProxy keep_alives_;
  std::unique_ptr<Leasing> leasing_;  // null: off
  KvProxy kv_;
  MemberList members_;
  std::unique_ptr<CallLog> call_log_;
  const net::Router* router_ = nullptr;
  std::function<void(MetricsText&)> more_metrics_;
  uint64_t health_good_ = 0, health_bad_ = 0;
  std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);
};

}  // namespace fairlead::proxy
