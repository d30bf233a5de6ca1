#include "server/api/lease.h"

#include <deque>
#include <optional>

#include "base/lifetime.h"
#include "server/api/admit.h"
#include "server/api/kv_codec.h"
#include "server/api/proto_util.h"

namespace fairlead::api {
namespace {

using namespace etcdserverpb;

// Answers come in the order of the requests, as etcd's do. What a client has sent at once is asked at once: one barrier
// serves it all.
class KeepAliveCall final : public net::CallHandler {
 public:
  explicit KeepAliveCall(const Service& service) : service_(service) {}

  void on_message(net::ServerCall& call, Bytes in) override {
    LeaseKeepAliveRequest request;
    if (Status s = parse(in, request); !s.is_ok()) return call.finish(s);
    waiting_.push_back({request.id(), {}, std::nullopt});
    if (waiting_.size() >= kKeepAlivesInFlightMax) call.pause_input(paused_ = true);
    ask(call.ref(), first_ + waiting_.size() - 1, request.id());
  }
  void on_half_close(net::ServerCall& call) override {
    closed_ = true;
    if (waiting_.empty()) call.finish(Status());
  }

 private:
  struct Request {
    int64_t id = 0;
    Status status;
    std::optional<int64_t> ttl;  // the answer; of no meaning with an error
  };

  void ask(net::CallRef call, uint64_t number, int64_t id) {
    auto renew = [this, call, number, id](const Result<state::Caller>& who) {
      if (call->done()) return;
      if (!who.is_ok()) return answer(call, number, who.status(), 0);
      auto renewed = [this, call, number](const Status& status, int64_t ttl) {
        if (!call->done()) answer(call, number, status, ttl);
      };
      service_.node().lessor().keep_alive(*who, id, lifetime_.guard(std::move(renewed)));
    };
    if (!service_.node().state().auth().enabled()) return renew(state::Caller());  // without an allocation
    service_.access().with_caller(call, lifetime_.guard(std::move(renew)));
  }
  // Those in front of it may still wait.
  void answer(const net::CallRef& call, uint64_t number, const Status& status, int64_t ttl) {
    Request& request = waiting_[number - first_];
    request.status = status;
    request.ttl = ttl;
    for (; !waiting_.empty() && waiting_.front().ttl; waiting_.pop_front(), ++first_) {
      const Request& front = waiting_.front();
      if (!front.status.is_ok()) return call->finish(retryable_if_stopping(service_.node(), front.status));
      call->send_message(encode_keep_alive_response(service_.header(), front.id, *front.ttl));
    }
    if (paused_ && waiting_.size() < kKeepAlivesInFlightMax) call->pause_input(paused_ = false);
    if (waiting_.empty() && closed_ && !call->done()) call->finish(Status());
  }

  const Service& service_;
  std::deque<Request> waiting_;
  uint64_t first_ = 0;  // the number of the one in front
  bool paused_ = false, closed_ = false;
  Lifetime lifetime_;
};

Status err_list_too_large() {
  return {Code::kResourceExhausted, "fairlead: the lease response does not fit into the member's memory"};
}

// The keys are copied twice before they are encoded.
bool keys_fit(node::Node& node, int64_t lease) {
  constexpr size_t kBytesPerKey = 32;
  if (node.keyspace().unloaded()) return true;
  const uint64_t room = node.reads().response_memory_available().bytes_max / 2;
  uint64_t bytes = 0;
  node.keyspace().for_each_lease_key(
      lease, [&](std::string_view key) { return (bytes += key.size() + kBytesPerKey) <= room; });
  return bytes <= room;
}

}  // namespace

void LeaseService::add_routes(net::Router& router) {
  router.add_unary("/etcdserverpb.Lease/LeaseGrant", [this](net::CallRef call, Bytes in) {
    LeaseGrantRequest request;
    if (Status s = parse(in, request); !s.is_ok()) return call->finish(s);
    node_.lessor().grant(request.id(), request.ttl(),
                         [this, call](const Status& status, const mvcc::ApplyResult* result) {
                           if (!status.is_ok()) return call->finish(status);
                           const auto& granted = std::get<mvcc::LeaseGrantResult>(result->reply);
                           LeaseGrantResponse reply;
                           fill(reply.mutable_header(), header(result->revision));
                           reply.set_id(granted.id);
                           reply.set_ttl(granted.ttl);
                           call->reply(serialize(reply));
                         },
                         call_active(call));
  });
  auto revoke = [this](net::CallRef call, Bytes in) {
    LeaseRevokeRequest request;
    if (Status s = parse(in, request); !s.is_ok()) return call->finish(s);
    Result<state::Caller> who = caller(call);
    if (!who.is_ok()) return call->finish(who.status());
    node_.propose(*who, mvcc::LeaseRevokeRequest{request.id()},
                  [this, call](const Status& status, const mvcc::ApplyResult* result) {
                    if (!status.is_ok()) return call->finish(status);
                    note_revision(*call, *result);
                    call->reply(encode_header_only(header(result->revision)));
                  },
                  call_active(call));
  };
  router.add_unary("/etcdserverpb.Lease/LeaseRevoke", revoke, net::never_long);
  router.add_stream(
      "/etcdserverpb.Lease/LeaseKeepAlive", net::MethodKind::kBidi,
      [this](net::ServerCall&) -> std::unique_ptr<net::CallHandler> { return std::make_unique<KeepAliveCall>(*this); });
  router.add_unary("/etcdserverpb.Lease/LeaseTimeToLive", [this](net::CallRef call, Bytes in) {
    LeaseTimeToLiveRequest request;
    if (Status s = parse(in, request); !s.is_ok()) return call->finish(s);
    Result<state::Caller> who = caller(call);
    if (!who.is_ok()) return call->finish(who.status());
    if (request.keys() && !keys_fit(node_, request.id())) return call->finish(err_list_too_large());
    node_.lessor().time_to_live(*who, request.id(), request.keys(),
                                [this, call](const Status& status, const node::LeaseTimeToLive* ttl) {
                                  if (!status.is_ok()) return call->finish(status);
                                  // Other responses may have taken the room meanwhile.
                                  if (!ttl->keys.empty() && !keys_fit(node_, ttl->id))
                                    return call->finish(err_list_too_large());
                                  LeaseTimeToLiveResponse reply;
                                  fill(reply.mutable_header(), header());
                                  reply.set_id(ttl->id);
                                  reply.set_ttl(ttl->ttl);
                                  reply.set_grantedttl(ttl->granted_ttl);
                                  for (const std::string& key : ttl->keys) reply.add_keys(key);
                                  call->reply(serialize(reply));
                                });
  });
  router.add_unary("/etcdserverpb.Lease/LeaseLeases", [this](net::CallRef call, Bytes) {
    Result<state::Caller> who = caller(call);
    if (!who.is_ok()) return call->finish(who.status());
    node_.lessor().list(*who, [this, call](const Status& status, const std::vector<int64_t>* ids) {
      if (!status.is_ok()) return call->finish(status);
      constexpr size_t kBytesPerLease = 24;
      if (ids->size() * kBytesPerLease > node_.reads().response_memory_available().bytes_max)
        return call->finish(err_list_too_large());
      LeaseLeasesResponse reply;
      fill(reply.mutable_header(), header());
      for (int64_t id : *ids) reply.add_leases()->set_id(id);
      call->reply(serialize(reply));
    });
  });
}

}  // namespace fairlead::api
