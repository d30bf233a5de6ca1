#include "server/api/lock.h"

#include "proto/lock.pb.h"
#include "server/api/proto_util.h"
#include "server/api/waiter.h"

namespace fairlead::api {

void LockService::add_routes(net::Router& router) {
  router.add_unary("/v3lockpb.Lock/Lock", [this](net::CallRef call, Bytes in) {
    v3lockpb::LockRequest request;
    if (Status s = parse(in, request); !s.is_ok()) return call->finish(s);
    Result<state::Caller> who = caller(call);
    if (!who.is_ok()) return call->finish(who.status());
    auto waiter = std::make_shared<Waiter>(*this, *who, Waiter::Kind::kLock, request.name(), request.lease(), "");
    run_waiter(call, std::move(waiter), [this](const Waiter& owner, int64_t revision) {
      v3lockpb::LockResponse reply;
      fill(reply.mutable_header(), header(revision));
      reply.set_key(owner.key());
      return serialize(reply);
    });
  });
  router.add_unary("/v3lockpb.Lock/Unlock", [this](net::CallRef call, Bytes in) {
    v3lockpb::UnlockRequest request;
    if (Status s = parse(in, request); !s.is_ok()) return call->finish(s);
    Result<state::Caller> who = caller(call);
    if (!who.is_ok()) return call->finish(who.status());
    mvcc::DeleteRangeRequest gone;
    gone.key = request.key();
    if (Status s = mvcc::check(gone); !s.is_ok()) return call->finish({Code::kUnknown, std::string(s.message())});
    node_.propose(*who, gone, [this, call](const Status& status, const mvcc::ApplyResult* result) {
      if (!status.is_ok()) return call->finish({Code::kUnknown, std::string(status.message())});
      note_revision(*call, *result);
      v3lockpb::UnlockResponse reply;
      fill(reply.mutable_header(), header(result->revision));
      call->reply(serialize(reply));
    }, call_active(call));
  });
}

}  // namespace fairlead::api
