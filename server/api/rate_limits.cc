#include "server/api/rate_limits.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <set>
#include <string>

#include "server/api/kv_codec.h"

namespace fairlead::api {
namespace {

bool add_deleted_key(const mvcc::DeleteRangeRequest& request, std::set<std::string_view>& keys) {
  keys.insert(request.key);
  return request.range_end.empty();
}

// Returns false if the transaction has another kind of write.
bool add_deleted_keys(const mvcc::TxnRequest& txn, std::set<std::string_view>& keys) {
  const auto add = [&keys](const mvcc::RequestOp& op) {
    if (const auto* deletion = std::get_if<mvcc::DeleteRangeRequest>(&op.op)) return add_deleted_key(*deletion, keys);
    if (const auto* nested = std::get_if<mvcc::TxnRequest>(&op.op)) return add_deleted_keys(*nested, keys);
    return std::holds_alternative<mvcc::RangeRequest>(op.op);
  };
  return std::ranges::all_of(txn.success, add) && std::ranges::all_of(txn.failure, add);
}

// Returns the key if deleting it is the only write of the request.
std::optional<std::string> only_deleted_key(const net::Router::Route& route, std::string_view request) {
  std::set<std::string_view> keys;
  mvcc::TxnRequest txn;
  mvcc::DeleteRangeRequest deletion;
  const bool only_deletes = route.method == "Txn"
                                ? api::decode(request, txn).is_ok() && add_deleted_keys(txn, keys)
                                : api::decode(request, deletion).is_ok() && add_deleted_key(deletion, keys);
  return only_deletes && keys.size() == 1 ? std::optional(std::string(*keys.begin())) : std::nullopt;
}

}  // namespace

Status CallRates::admit(const net::ServerCall& call, const Method& method) {
  if (!limiter_.has_limits() || method.rate_limit != RateLimit::kApplies) return {};
  return limiter_.admit(access_.caller_name(call));
}

void CallRates::guard(net::Router& router) {
  for (const auto& route : router.routes()) {
    if (method_of(route->path).rate_limit != RateLimit::kUnlessUnlock) continue;
    route->unary = [this, &route = *route, inner = std::move(route->unary)](net::CallRef call, Bytes request) {
      limiter_.has_limits() ? run_unless_limited(route, inner, call, request)
                            : inner(std::move(call), std::move(request));
    };
  }
}

// etcd's Go client unlocks and resigns with plain KV calls. If those failed, its session would keep the lock taken.
void CallRates::run_unless_limited(const net::Router::Route& route, const net::UnaryMethod& inner,
                                   const net::CallRef& call, const Bytes& request) {
  const std::string user = access_.caller_name(*call);
  if (limiter_.take(user)) return inner(call, request);
  const auto exceed = [this, &inner, call, request, user] {
    const Status status = limiter_.exceed(user);
    status.is_ok() ? inner(call, request) : call->finish(status);
  };
  const std::optional<std::string> key = only_deleted_key(route, request.view());
  if (key && is_leased(*key)) return inner(call, request);
  if (!key || !limiter_.enforces(user)) return exceed();
  // The lock may have been acquired through another member, so this one catches up before it rejects the call.
  node_.barrier().wait([this, &inner, call, request, exceed, key = *key](const Status& status) {
    if (call->done()) return;
    if (!status.is_ok()) return call->finish(status);
    is_leased(key) ? inner(call, request) : exceed();
  });
}

bool CallRates::is_leased(const std::string& key) const {
  return !node_.keyspace().unloaded() && node_.keyspace().lease_of(key) != 0;
}

}  // namespace fairlead::api
