#include "server/proxy/leasing/leasing_protocol.h"

#include <algorithm>
#include <tuple>

#include "base/text.h"
#include "proto/serialize.h"
#include "server/proxy/common/range_cache.h"

namespace fairlead::proxy {

using etcdserverpb::Compare;
using etcdserverpb::RequestOp;
using etcdserverpb::TxnRequest;
using etcdserverpb::TxnResponse;

namespace {

constexpr std::string_view kOpenEnd("\0", 1);

bool ends_before(std::string_view a, std::string_view b) { return a != kOpenEnd && (b == kOpenEnd || a < b); }

void if_created(TxnRequest& txn, const std::string& key, Compare::CompareResult result, int64_t revision) {
  Compare& compare = *txn.add_compare();
  compare.set_key(key);
  compare.set_target(Compare::CREATE);
  compare.set_result(result);
  compare.set_create_revision(revision);
}

void if_without_lease(TxnRequest& txn, const std::string& key, const std::string& range_end) {
  Compare& compare = *txn.add_compare();
  compare.set_key(key);
  compare.set_range_end(range_end);
  compare.set_target(Compare::LEASE);
  compare.set_result(Compare::EQUAL);
  compare.set_lease(0);
}

// Such a transaction needs no extra nesting level, which would count against --max-txn-ops.
bool is_batch(const RequestOp& op) {
  return op.has_request_txn() && op.request_txn().compare().empty() && op.request_txn().failure().empty();
}

template <typename Response>
Bytes with_header(Response& response, const etcdserverpb::ResponseHeader& header) {
  *response.mutable_header() = header;
  return proto::serialize(response);
}

}  // namespace

LeasingProtocol::LeasingProtocol(const std::string& name_space, const std::string& prefix)
    : name_space_(name_space), begin_(name_space + prefix), end_(prefix_end(begin_)) {}

std::string LeasingProtocol::owner_key(std::string_view key) const {
  return begin_ + std::string(key.substr(name_space_.size()));
}

std::string LeasingProtocol::key_of(std::string_view owner_key) const {
  return name_space_ + std::string(owner_key.substr(begin_.size()));
}

TxnRequest LeasingProtocol::acquire(const std::string& key, int64_t lease) const {
  TxnRequest txn;
  if_created(txn, owner_key(key), Compare::EQUAL, 0);
  if_without_lease(txn, key, "");
  txn.add_success()->mutable_request_range()->set_key(key);
  etcdserverpb::PutRequest& put = *txn.add_success()->mutable_request_put();
  put.set_key(owner_key(key));
  put.set_lease(lease);
  return txn;
}

TxnRequest LeasingProtocol::release(const std::string& key, int64_t revision) const {
  TxnRequest txn;
  if_created(txn, owner_key(key), Compare::EQUAL, revision);
  txn.add_success()->mutable_request_delete_range()->set_key(owner_key(key));
  return txn;
}

TxnRequest LeasingProtocol::revoke(const mvccpb::KeyValue& owner) {
  TxnRequest txn;
  if_created(txn, owner.key(), Compare::EQUAL, owner.create_revision());
  etcdserverpb::PutRequest& put = *txn.add_success()->mutable_request_put();
  put.set_key(owner.key());
  put.set_value(std::string(kRevoke));
  put.set_ignore_lease(true);
  return txn;
}

void LeasingProtocol::add_guards(const RequestOp& op, std::vector<Guard>& out) const {
  if (op.has_request_put()) out.push_back({owner_key(op.request_put().key()), ""});
  if (op.has_request_txn()) {
    for (const RequestOp& inner : op.request_txn().success()) add_guards(inner, out);
    for (const RequestOp& inner : op.request_txn().failure()) add_guards(inner, out);
  }
  if (!op.has_request_delete_range()) return;
  const std::string& key = op.request_delete_range().key();
  const std::string& end = op.request_delete_range().range_end();
  if (end.empty()) return out.push_back({owner_key(key), ""});
  bool open_end = end == kOpenEnd || !end.starts_with(name_space_);
  out.push_back({owner_key(key), open_end ? end_ : owner_key(end)});
  // Owner keys inside the range would be deleted before their owners are notified.
  if (ranges_meet(key, end, begin_, end_)) out.push_back({std::max(key, begin_), ends_before(end, end_) ? end : end_});
}

std::vector<Guard> LeasingProtocol::guards(const RequestOp& op) const {
  std::vector<Guard> out;
  add_guards(op, out);
  auto range = [](const Guard& guard) { return std::tie(guard.key, guard.range_end); };
  std::sort(out.begin(), out.end(), [&](const Guard& a, const Guard& b) { return range(a) < range(b); });
  out.erase(std::unique(out.begin(), out.end(), [&](const Guard& a, const Guard& b) { return range(a) == range(b); }),
            out.end());
  return out;
}

Guard LeasingProtocol::covering(const std::vector<Guard>& guards) {
  Guard all{guards.front().key, guards.front().key + '\0'};
  for (const Guard& guard : guards) {
    all.key = std::min(all.key, guard.key);
    std::string end = guard.range_end.empty() ? guard.key + '\0' : guard.range_end;
    if (ends_before(all.range_end, end)) all.range_end = end;
  }
  return all;
}

TxnRequest LeasingProtocol::guarded(const RequestOp& op, const std::vector<Guard>& guards) {
  TxnRequest txn;
  for (const Guard& guard : guards) {
    // A key under the prefix without a lease has no owner, and would never be deleted.
    if (guard.owner_revision == 0)
      if_without_lease(txn, guard.key, guard.range_end);
    else
      if_created(txn, guard.key, Compare::LESS, guard.owner_revision + 1);
    etcdserverpb::RangeRequest& owners = *txn.add_failure()->mutable_request_range();
    owners.set_key(guard.key);
    owners.set_range_end(guard.range_end);
    owners.set_limit(std::max<int64_t>(kOwnersPerAttemptMax / static_cast<int64_t>(guards.size()), 1));
  }
  if (is_batch(op))
    *txn.mutable_success() = op.request_txn().success();
  else
    *txn.add_success() = op;
  return txn;
}

Result<Bytes> LeasingProtocol::unwrap(const RequestOp& op, TxnResponse& response) {
  if (is_batch(op)) return proto::serialize(response);
  if (response.responses_size() != 1) return internal_error("the endpoint's response does not match the transaction");
  etcdserverpb::ResponseOp& inner = *response.mutable_responses(0);
  if (op.has_request_put()) return with_header(*inner.mutable_response_put(), response.header());
  if (op.has_request_txn()) return with_header(*inner.mutable_response_txn(), response.header());
  return with_header(*inner.mutable_response_delete_range(), response.header());
}

bool is_rejection(const Status& status) {
  switch (status.code()) {
    case Code::kInvalidArgument:
    case Code::kNotFound:
    case Code::kPermissionDenied:
    case Code::kFailedPrecondition:
    case Code::kOutOfRange:
    case Code::kUnauthenticated:
      return true;
    default:
      return false;
  }
}

}  // namespace fairlead::proxy
