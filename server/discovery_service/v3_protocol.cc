#include "server/discovery_service/v3_protocol.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "proto/serialize.h"
#include "server/discovery_service/v3_keys.h"
#include "server/discovery_service/v3_watch.h"

namespace fairlead::discovery_service {
namespace {

using etcdserverpb::PutRequest;
using etcdserverpb::RangeRequest;

// Encoders write the key first. So a cluster's other requests pass without being parsed twice.
bool may_name_a_token(const Bytes& request) {
  constexpr size_t kFieldHeadBytesMax = 8;
  return request.view().substr(0, kFieldHeadBytesMax + kV3Prefix.size()).find(kV3Prefix) != std::string_view::npos;
}

KeyRange range_of(const RangeRequest& request) { return {request.key(), request.range_end()}; }
KeyRange range_of(const PutRequest& request) { return {request.key(), {}}; }

bool is_plain(const RangeRequest& r) {
  const bool by_key = r.sort_target() == RangeRequest::KEY && r.sort_order() != RangeRequest::DESCEND;
  return by_key && r.revision() <= 0 && r.min_mod_revision() == 0 && r.max_mod_revision() == 0 &&
         r.min_create_revision() == 0 && r.max_create_revision() == 0;
}

bool is_plain(const PutRequest& r) { return r.lease() == 0 && !r.ignore_value() && !r.ignore_lease(); }

}  // namespace

net::UnaryMethod V3Protocol::range_method(net::UnaryMethod fallback) {
  return unary_method(&V3Protocol::range, std::move(fallback));
}

net::UnaryMethod V3Protocol::put_method(net::UnaryMethod fallback) {
  return unary_method(&V3Protocol::put, std::move(fallback));
}

net::StreamMethod V3Protocol::watch_method(net::StreamMethod fallback) {
  return [this, fallback = std::move(fallback)](net::ServerCall&) {
    return make_watch_handler(loop_, node_, registry_, fallback, std::bind_front(&V3Protocol::is_for_service, this));
  };
}

template <typename Request>
net::UnaryMethod V3Protocol::unary_method(Handler<Request> handler, net::UnaryMethod fallback) {
  // The router keeps the method, and with it `fallback`, for as long as there are calls.
  return [this, handler, fallback = std::move(fallback)](net::CallRef call, Bytes bytes) {
    if (fallback && !may_name_a_token(bytes)) return fallback(std::move(call), std::move(bytes));
    Request request;
    if (const Status status = proto::parse(bytes, request); !status.is_ok()) return call->finish(status);
    const std::string token(range_of(request).token());
    if (token.empty() && fallback) return fallback(std::move(call), std::move(bytes));
    // A mistyped token gets the same response as an expired one.
    if (range_of(request).name().empty()) return reject(call, key_outside_token());
    auto answer = [this, handler, &fallback, call, bytes, token, request = std::move(request)] {
      if (call->done()) return;
      if (fallback && !is_for_service(*call, token)) return fallback(call, bytes);
      if (!is_plain(request))
        return reject(call, {Reason::kMalformed, "the request has options that are not part of the protocol"});
      (this->*handler)(call, request);
    };
    registry_.catch_up(std::move(answer), [this, call](const Rejection& rejection) { reject(call, rejection); });
  };
}

// The keyspace would reject a call without credentials. The service's "unknown token" error is more useful.
bool V3Protocol::is_for_service(const net::ServerCall& call, std::string_view token) const {
  if (has_token(registry_.tree(), token)) return true;
  return node_.state().auth().enabled() && call.metadata("token").empty() && call.metadata("authorization").empty() &&
         call.peer_common_name().empty();
}

// An unknown token has no keys. etcd then exits with "size key not found", whereas it would retry an error forever.
void V3Protocol::range(const net::CallRef& call, const RangeRequest& request) {
  const KeyRange range = range_of(request);
  std::vector<mvccpb::KeyValue> found;
  if (const std::optional<Token> token = read_token(registry_.tree(), range.token()))
    found = key_values_in(*token, range);
  else
    registry_.rejections().count(Reason::kUnknownToken);
  std::ranges::sort(found, [](const auto& a, const auto& b) { return a.key() < b.key(); });

  etcdserverpb::RangeResponse response;
  fill_header(node_, *response.mutable_header());
  response.set_count(std::ssize(found));
  if (request.count_only()) found.clear();
  response.set_more(request.limit() > 0 && request.limit() < std::ssize(found));
  if (response.more()) found.resize(static_cast<size_t>(request.limit()));
  for (mvccpb::KeyValue& kv : found) {
    if (request.keys_only()) kv.clear_value();
    *response.add_kvs() = std::move(kv);
  }
  call->reply(proto::serialize(response));
}

void V3Protocol::put(const net::CallRef& call, const PutRequest& request) {
  const std::string token(range_of(request).token());
  if (token.empty()) return reject(call, unknown_token());
  const std::string key = request.key().substr(kV3Prefix.size() + kTokenDigits);
  if (!key.starts_with(kV3Members))
    return reject(call, {Reason::kForbidden, "only members/MEMBERID can be written: /new?size=N creates a token"});
  const Entry entry{token, key.substr(kV3Members.size()), request.value(), Protocol::kV3, call_active(call)};
  auto succeed = [this, call, request](bool existed) {
    etcdserverpb::PutResponse response;
    if (existed && request.prev_kv())
      if (const std::optional<Token> found = read_token(registry_.tree(), range_of(request).token()))
        for (mvccpb::KeyValue& kv : key_values_in(*found, range_of(request)))
          *response.mutable_prev_kv() = std::move(kv);
    fill_header(node_, *response.mutable_header());
    call->reply(proto::serialize(response));
  };
  // A client repeats its Put after an error or a restart.
  auto rejected = [this, call, entry, succeed](const Rejection& rejection) {
    if (rejection.reason != Reason::kDuplicateId) return reject(call, rejection);
    const std::optional<v2::Node> old = registry_.tree().find(entry.path());
    if (old && old->value == entry.value) return succeed(true);
    reject(call, {Reason::kDuplicateId, "member " + entry.member_id + " has registered with another name or peer URL"});
  };
  registry_.add_entry(entry, [succeed](const v2::Event&) { succeed(false); }, rejected);
}

void V3Protocol::reject(const net::CallRef& call, const Rejection& rejection) {
  call->finish(registry_.rejections().count_as_status(rejection));
}

}  // namespace fairlead::discovery_service
