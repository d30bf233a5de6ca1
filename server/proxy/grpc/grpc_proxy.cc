#include "server/proxy/grpc/grpc_proxy.h"

#include <utility>

#include "proto/serialize.h"
#include "server/net/router.h"
#include "server/proxy/common/forward.h"

namespace fairlead::proxy {

namespace {

constexpr const char* kTimeToLive = "/etcdserverpb.Lease/LeaseTimeToLive";

}  // namespace

// A line for each call that has ended. What was in it stays out: values and passwords are nobody else's business.
class GrpcProxy::CallLog final : public net::CallObserver {
 public:
  explicit CallLog(const io::World& world) : world_(world) {}
  void on_start(net::ServerCall& call, const net::Router::Route&) override { call.note().began = world_.loop->now(); }
  void on_request(net::ServerCall& call, const net::Router::Route&, const Bytes& request) override {
    request_bytes(call) += request.size();
  }
  void on_end(net::ServerCall& call, const net::Router::Route& route, const Status& status,
              std::span<const Bytes> reply) override {
    size_t reply_bytes = 0;
    for (const Bytes& part : reply) reply_bytes += part.size();
    world_.log->info("finished call", {{"grpc.service", route.service},
                                       {"grpc.method", route.method},
                                       {"peer.address", std::string(call.peer_address())},
                                       {"grpc.code", code_name(status.code())},
                                       {"grpc.error", std::string(status.message())},
                                       {"grpc.request.bytes", request_bytes(call)},
                                       {"grpc.response.bytes", reply_bytes},
                                       {"grpc.time_ms", (world_.loop->now() - call.note().began) / io::kMillisecond}});
  }

 private:
  static uint64_t& request_bytes(net::ServerCall& call) { return call.note().trace; }
  const io::World world_;
};

GrpcProxy::GrpcProxy(const io::World& world, GrpcProxyOptions options)
    : world_(world),
      options_(std::move(options)),
      name_space_(options_.name_space),
      upstream_(world_, options_.upstream),
      watches_(world_, upstream_, name_space_),
      keep_alives_(world_, upstream_, options_.keep_alive_waiters_max),
      leasing_(options_.leasing_prefix.empty()
                   ? nullptr
                   : std::make_unique<Leasing>(world_, upstream_, options_.name_space, options_.leasing_prefix,
                                               options_.leasing_limits)),
      kv_(*world_.loop, upstream_, name_space_, options_.ordering, leasing_.get()),
      members_(world_, upstream_, watches_, name_space_, options_.members) {
  if (options_.log_calls) call_log_ = std::make_unique<CallLog>(world_);
}

GrpcProxy::~GrpcProxy() { *alive_ = false; }

void GrpcProxy::start(std::function<void()> done) {
  if (options_.ordering) return recover_order(std::move(done));
  world_.loop->post(std::move(done));
}

void GrpcProxy::stop(std::function<void()> done) {
  if (leasing_) return leasing_->stop(std::move(done));
  world_.loop->post(std::move(done));
}

// What a client has read through another proxy must not be newer than what it reads here.
void GrpcProxy::recover_order(std::function<void()> done) {
  etcdserverpb::RangeRequest request;
  request.set_key("_");
  request.set_keys_only(true);
  UpstreamCall call{"/etcdserverpb.KV/Range", proto::serialize(request)};
  call.repeatable = true;
  upstream_.unary(std::move(call), [this, alive = alive_, done = std::move(done)](const Status& status, Bytes bytes) {
    if (!*alive) return;
    etcdserverpb::RangeResponse reply;
    if (status.is_ok() && proto::parse(bytes, reply).is_ok()) {
      kv_.seen_revision(reply.header().revision());
      return done();
    }
    world_.log->warn("cannot read the cluster's revision, which keeps reads from going back in time; retrying in 1s",
                     {{"error", status.message()}});
    world_.loop->add_timer(world_.loop->now() + kOrderingRetry, [this, alive, done] {
      if (*alive) recover_order(done);
    });
  });
}

void GrpcProxy::pass_on(net::Router& router, const std::string& service, std::initializer_list<const char*> methods,
                        bool repeatable) {
  for (const char* method : methods) {
    std::string path = "/" + service + "/" + method;
    // What users and leases may do changes answers that were kept.
    bool changes = !repeatable && (service == "etcdserverpb.Auth" || service == "etcdserverpb.Lease");
    bool ends_sessions = leasing_ && !repeatable && service == "etcdserverpb.Auth";
    auto pass = [this, path, repeatable, changes, ends_sessions](net::CallRef call, Bytes in) {
      if (call->done()) return;
      forward(upstream_, call, upstream_call(*call, path, std::move(in), repeatable),
              [this, changes, ends_sessions](net::ServerCall& c, const Status& status, Bytes reply) {
                if (changes) kv_.cache().clear();
                if (ends_sessions) leasing_->release_all(nullptr);
                answer_as_is(c, status, std::move(reply));
              });
    };
    if (!ends_sessions) {
      router.add_unary(path, pass);
      continue;
    }
    // Also before: after the change a session may lack the permission to revoke its lease.
    router.add_unary(path, [this, pass](net::CallRef call, Bytes in) {
      leasing_->release_all([pass, call, in] { pass(call, in); });
    });
  }
}

void GrpcProxy::pass_stream(net::Router& router, const std::string& path, net::MethodKind kind) {
  router.add_stream(path, kind, [this](net::ServerCall& call) { return make_pipe(upstream_, call); });
}

void GrpcProxy::add_lease(net::Router& router) {
  pass_on(router, "etcdserverpb.Lease", {"LeaseGrant", "LeaseRevoke"}, false);
  pass_on(router, "etcdserverpb.Lease", {"LeaseLeases"}, true);
  keep_alives_.add_routes(router);
  router.add_unary(kTimeToLive, [this](net::CallRef call, Bytes in) {
    forward(upstream_, call, upstream_call(*call, kTimeToLive, std::move(in), true),
            [this](net::ServerCall& c, Status status, Bytes reply) {
              etcdserverpb::LeaseTimeToLiveResponse message;
              if (status.is_ok() && !name_space_.empty()) {
                status = proto::parse(reply, message);
                name_space_.response(message);
                reply = proto::serialize(message);
              }
              answer_as_is(c, status, std::move(reply));
            });
  });
}

// The probe finds an endpoint that is this proxy. The hops end a loop through several proxies.
Status GrpcProxy::check_loop(const net::ServerCall& call) const {
  constexpr size_t kHopsMax = 8;
  const bool loops =
      call.metadata(kProbeMetadata) == upstream_.probe_id() || call.metadata(kHopsMetadata).size() >= kHopsMax;
  return loops ? err_proxy_loop() : Status();
}

void GrpcProxy::add_routes(net::Router& router) {
  router.set_guard([this](net::ServerCall& call, const net::Router::Route&, const Bytes*) { return check_loop(call); });
  router_ = &router;
  kv_.add_routes(router);
  watches_.add_routes(router);
  add_lease(router);
  members_.add_routes(router);
  pass_on(router, "etcdserverpb.Maintenance", {"Alarm", "Defragment", "MoveLeader", "Downgrade"}, false);
  pass_on(router, "etcdserverpb.Maintenance", {"Status", "Hash", "HashKV"}, true);
  pass_stream(router, "/etcdserverpb.Maintenance/Snapshot", net::MethodKind::kServerStream);
  pass_on(router, "etcdserverpb.Auth",
          {"AuthEnable", "AuthDisable", "UserAdd", "UserDelete", "UserChangePassword", "UserGrantRole",
           "UserRevokeRole", "RoleAdd", "RoleDelete", "RoleGrantPermission", "RoleRevokePermission"},
          false);
  pass_on(router, "etcdserverpb.Auth", {"AuthStatus", "Authenticate", "UserGet", "UserList", "RoleGet", "RoleList"},
          true);
  pass_on(router, "v3lockpb.Lock", {"Lock", "Unlock"}, false);
  pass_on(router, "v3electionpb.Election", {"Campaign", "Proclaim", "Resign"}, false);
  pass_on(router, "v3electionpb.Election", {"Leader"}, true);
  pass_stream(router, "/v3electionpb.Election/Observe", net::MethodKind::kServerStream);
  if (call_log_) router.set_observer(call_log_.get());
}

}  // namespace fairlead::proxy
