#include "ctl/client/bulk.h"

#include <algorithm>
#include <climits>
#include <cstdio>
#include <map>
#include <utility>

#include "base/units.h"
#include "ctl/cli/exit.h"
#include "ctl/cli/go_format.h"
#include "ctl/cli/print.h"
#include "ctl/cli/progress.h"
#include "ctl/client/client.h"

namespace fairlead::ctl {
namespace {

constexpr size_t kNamedKeysMax = 10;

bool too_many_operations(const grpc::Status& status) {
  return is_etcd_error(status, "too many operations in txn request");
}

bool too_large(const grpc::Status& status) {
  return is_etcd_error(status, "request is too large") ||
         status.error_message().find("message larger than max") != std::string::npos;
}

pb::TxnRequest guarded(std::span<const Change> batch) {
  pb::TxnRequest txn;
  for (const Change& change : batch) {
    pb::Compare& compare = *txn.add_compare();
    compare.set_key(change.key);
    compare.set_target(pb::Compare::MOD);
    compare.set_mod_revision(change.mod_revision);
    if (change.value) {
      pb::PutRequest& put = *txn.add_success()->mutable_request_put();
      put.set_key(change.key);
      put.set_value(*change.value);
      put.set_lease(change.lease);
    } else {
      txn.add_success()->mutable_request_delete_range()->set_key(change.key);
    }
    // This read shows which comparison failed.
    pb::RangeRequest& read = *txn.add_failure()->mutable_request_range();
    read.set_key(change.key);
    read.set_keys_only(true);
  }
  return txn;
}

// Moves the changes that `drop` selects to the front and appends their keys to `keys`. Returns their number.
size_t set_aside(std::span<Change> batch, std::vector<std::string>& keys, const std::function<bool(size_t)>& drop) {
  size_t count = 0;
  for (size_t i = 0; i < batch.size(); ++i) {
    if (!drop(i)) continue;
    keys.push_back(batch[i].key);
    std::rotate(batch.data() + count++, batch.data() + i, batch.data() + i + 1);
  }
  return count;
}

grpc::Status query_lease(Client& client, int64_t lease, bool& alive) {
  pb::LeaseTimeToLiveRequest request;
  request.set_id(lease);
  pb::LeaseTimeToLiveResponse reply;
  grpc::Status status = client.call<pb::Lease>(&pb::Lease::Stub::LeaseTimeToLive, request, &reply, true);
  alive = reply.ttl() >= 0;
  return status;
}

}  // namespace

Client make_bulk_client(Context& context) {
  ClientOptions options = client_options(context);
  if (options.request_bytes_max <= 0) options.request_bytes_max = INT_MAX;
  options.waits_for_rate_limit = true;
  return Client(std::move(options));
}

bool wants_json(Context& context) {
  const Format format = Printer(context).format();
  if (format != Format::kSimple && format != Format::kJson)
    fail(kExitBadFeature, "this command supports only the output formats simple and json");
  return format == Format::kJson;
}

std::string summarize_keys(const std::vector<std::string>& keys) {
  std::string text = format_count(keys.size(), "key");
  for (size_t i = 0; i < std::min(keys.size(), kNamedKeysMax); ++i) text += (i ? ", " : ": ") + go_quote(keys[i]);
  return keys.size() > kNamedKeysMax ? text + ", ..." : text;
}

std::string WriteOutcome::json_fields() const {
  return "\"revision\":" + std::to_string(revision) + ",\"changedMeanwhile\":" + std::to_string(conflicts.size()) +
         ",\"tooLarge\":" + std::to_string(too_large.size());
}

void WriteOutcome::report_failures() const {
  fflush(stdout);
  if (!conflicts.empty())
    fprintf(stderr, "Error: skipped because of concurrent writes by another client: %s\n",
            summarize_keys(conflicts).c_str());
  if (!too_large.empty())
    fprintf(stderr, "Error: too large for a transaction: %s. Raise --max-request-bytes on the members and retry\n",
            summarize_keys(too_large).c_str());
}

std::vector<Bulk::Found> Bulk::read(std::span<const std::string> keys, int64_t revision, const Check& check) {
  std::vector<Found> found;
  while (found.size() < keys.size()) {
    const auto part = keys.subspan(found.size(), std::min(read_keys_, keys.size() - found.size()));
    pb::TxnRequest txn;
    for (const std::string& key : part) {
      pb::RangeRequest& range = *txn.add_success()->mutable_request_range();
      range.set_key(key);
      range.set_revision(revision);
    }
    pb::TxnResponse reply;
    const grpc::Status status = client_.call<pb::KV>(&pb::KV::Stub::Txn, txn, &reply, true);
    if (part.size() > 1 && (too_many_operations(status) || too_large(status))) {
      read_keys_ = part.size() / 2;
      continue;
    }
    if (!status.ok() && check) check(status);
    must(status);
    if (std::cmp_not_equal(reply.responses_size(), part.size()))
      fail(kExitError, "the server returned the wrong number of responses for a transaction");
    for (pb::ResponseOp& op : *reply.mutable_responses()) {
      auto& kvs = *op.mutable_response_range()->mutable_kvs();
      found.push_back(kvs.empty() ? Found() : Found(std::move(kvs[0])));
    }
  }
  return found;
}

bool Bulk::lease_exists(int64_t lease) {
  bool alive = false;
  must(query_lease(client_, lease, alive));
  return alive;
}

WriteOutcome Bulk::write(std::span<Change> changes, const Before& before) {
  Progress progress(changes.size(), keys_text);
  for (std::span<Change> left = changes; !left.empty();) {
    const std::span<Change> batch = left.first(limit_.count(left));
    if (const grpc::Status status = before ? before(batch) : grpc::Status(); !status.ok()) stop(error_text(status));
    left = left.subspan(write_batch(batch));
    progress.show(changes.size() - left.size());
  }
  return std::exchange(outcome_, {});
}

// Returns how many changes at the front of the batch are done. Returns 0 after lowering the limit or dropping a lease.
size_t Bulk::write_batch(std::span<Change> batch) {
  pb::TxnResponse reply;
  const grpc::Status status = client_.call<pb::KV>(&pb::KV::Stub::Txn, guarded(batch), &reply, false);
  if (!status.ok()) return handle_rejection(batch, status);
  if (reply.succeeded()) {
    for (const Change& change : batch) ++(change.value ? outcome_.put : outcome_.deleted);
    outcome_.revision = reply.header().revision();
    return batch.size();
  }
  const size_t changed = set_aside(batch, outcome_.conflicts, [&](size_t i) {
    if (std::cmp_greater_equal(i, reply.responses_size())) return false;
    const auto& kvs = reply.responses(static_cast<int>(i)).response_range().kvs();
    return (kvs.empty() ? 0 : kvs[0].mod_revision()) != batch[i].mod_revision;
  });
  if (changed == 0) stop("a transaction's mod revision comparisons failed although none of its keys has changed");
  return changed;
}

size_t Bulk::handle_rejection(std::span<Change> batch, const grpc::Status& status) {
  if (batch.size() > 1 && (too_many_operations(status) || too_large(status))) {
    limit_.shrink(batch, too_large(status));
    return 0;
  }
  if (too_large(status)) return set_aside(batch, outcome_.too_large, [](size_t) { return true; });
  if (is_etcd_error(status, "requested lease not found")) return handle_missing_lease(batch, status);
  stop(error_text(status));
}

size_t Bulk::handle_missing_lease(std::span<Change> batch, const grpc::Status& rejection) {
  std::map<int64_t, bool> alive = {{0, true}};
  for (const Change& change : batch) {
    if (alive.contains(change.lease)) continue;
    const grpc::Status status = query_lease(client_, change.lease, alive[change.lease]);
    if (!status.ok()) stop(error_text(status));
  }
  if (std::all_of(alive.begin(), alive.end(), [](const auto& lease) { return lease.second; }))
    stop(error_text(rejection));
  if (lease_gone_ == LeaseGone::kSkip)
    return set_aside(batch, outcome_.lease_gone, [&](size_t i) { return !alive[batch[i].lease]; });
  for (Change& change : batch)
    if (!alive[change.lease]) change.lease = 0;
  return 0;
}

// Reports concurrent writes now, because a later run cannot distinguish them from other differences.
void Bulk::stop(const std::string& reason) const {
  outcome_.report_failures();
  fail(kExitError, reason + "\nStopped after " + format_count(outcome_.put + outcome_.deleted, "key") +
                       ". Run the same command again to continue." +
                       (outcome_.conflicts.empty() ? "" : " Doing so may overwrite the concurrent writes."));
}

}  // namespace fairlead::ctl
