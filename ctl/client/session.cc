#include "ctl/client/session.h"

#include <algorithm>
#include <thread>

#include "base/text.h"
#include "ctl/cli/print.h"
#include "ctl/client/client.h"

namespace fairlead::ctl {
namespace {

constexpr std::chrono::milliseconds kWaiterPoll{10};
constexpr std::chrono::seconds kQueueRecheck{5};  // in case the watch is on a member that hangs

void compare_create_revision(pb::TxnRequest& request, const std::string& key, int64_t revision) {
  pb::Compare& compare = *request.add_compare();
  compare.set_key(key);
  compare.set_target(pb::Compare::CREATE);
  compare.set_create_revision(revision);
}

}  // namespace

std::chrono::nanoseconds lease_duration(int64_t ttl_seconds) {
  constexpr int64_t kSecondsMax = 1'000'000'000;  // the largest TTLs would overflow a clock
  return std::chrono::seconds(std::min(ttl_seconds, kSecondsMax));
}

grpc::Status renew_lease(Client& client, int64_t id, Deadline until, Renewal& renewal) {
  return client.retry(until, [&](const std::shared_ptr<grpc::Channel>& channel, grpc::ClientContext* context) {
    context->AddMetadata("hasleader", "true");
    renewal.sent = Deadline::clock::now();
    const auto stream = pb::Lease::NewStub(channel)->LeaseKeepAlive(context);
    pb::LeaseKeepAliveRequest request;
    request.set_id(id);
    const bool answered = stream->Write(request) && stream->Read(&renewal.response);
    stream->WritesDone();
    if (answered) return grpc::Status();
    const grpc::Status status = stream->Finish();
    return status.ok() ? grpc::Status(grpc::StatusCode::UNAVAILABLE, "the server closed the lease stream") : status;
  });
}

pb::RangeRequest owner_request(const std::string& name) {
  pb::RangeRequest request;
  request.set_key(name + "/");
  request.set_range_end(prefix_end(request.key()));
  request.set_sort_target(pb::RangeRequest::CREATE);
  request.set_sort_order(pb::RangeRequest::ASCEND);
  request.set_limit(1);
  return request;
}

Session::Session(Client& client, int64_t ttl_seconds) : client_(client) {
  pb::LeaseGrantRequest request;
  request.set_ttl(ttl_seconds);
  pb::LeaseGrantResponse response;
  Deadline sent;
  // A repeated grant only leaves a lease without keys, which expires.
  must(client.noted(client.retry(client.command_deadline(false), [&](const auto& channel, auto* context) {
    sent = Deadline::clock::now();
    return pb::Lease::NewStub(channel)->LeaseGrant(context, request, &response);
  })));
  lease_ = response.id();
  ttl_ = lease_duration(response.ttl());
  // A grant that waited for a leader may have used up most of the time that it guarantees.
  Renewal renewal;
  if (const Deadline now = Deadline::clock::now();
      now > sent + ttl_ / 3 && renew_lease(client, lease_, now + ttl_, renewal).ok() && renewal.response.ttl() > 0)
    sent = renewal.sent;
  expiry_ = sent + ttl_;
  std::thread([this] { renew_forever(); }).detach();
}

void Session::renew_forever() {
  while (!lost()) {
    std::this_thread::sleep_until(expiry() - ttl_ * 2 / 3);
    Renewal renewal;
    const grpc::Status status = client_.noted(renew_lease(client_, lease_, expiry(), renewal));
    if (!status.ok()) {
      if (!is_transient(status)) fprintf(stderr, "cannot renew the lease: %s\n", error_text(status).c_str());
      std::this_thread::sleep_for(ttl_ / 10);
    } else if (renewal.response.ttl() <= 0) {
      revoked_ = true;
    } else if (!lost()) {
      expiry_ = renewal.sent + lease_duration(renewal.response.ttl());
    }
  }
}

// Repeats the request through outages. Returns false if the session is lost or canceled first.
bool Session::transact(const pb::TxnRequest& request, pb::TxnResponse& response,
                       const std::function<bool()>& canceled) {
  while (!lost() && !canceled()) {
    const grpc::Status status = client_.retry(client_.command_deadline(), [&](const auto& channel, auto* context) {
      return pb::KV::NewStub(channel)->Txn(context, request, &response);
    });
    if (status.ok()) return true;
    if (!is_transient(status)) must(status);
  }
  return false;
}

void Session::watch_deletion(const std::string& key, int64_t revision, std::atomic<bool>& deleted) {
  pb::WatchCreateRequest request;
  request.set_key(key);
  request.set_start_revision(revision);
  watches_.add(request, [this, key, &deleted](const pb::WatchResponse& response) {
    // The next renewal or the next check of the queue finds what the compaction hid.
    if (response.compact_revision() != 0) watch_deletion(key, response.compact_revision(), deleted);
    if (std::ranges::count(response.events(), mvccpb::Event::DELETE, &mvccpb::Event::type) == 0) return true;
    deleted = true;
    return false;
  });
}

std::optional<pb::RangeResponse> Session::acquire(const std::string& name, const std::string& value,
                                                  const std::function<bool()>& canceled) {
  key_ = name + "/" + hex(static_cast<uint64_t>(lease_));
  pb::TxnRequest enqueue;
  compare_create_revision(enqueue, key_, 0);
  pb::PutRequest& write = *enqueue.add_success()->mutable_request_put();
  write.set_key(key_);
  write.set_value(value);
  write.set_lease(lease_);
  enqueue.add_failure()->mutable_request_range()->set_key(key_);
  pb::TxnResponse response;
  if (!transact(enqueue, response, canceled)) return {};
  const int64_t created = response.succeeded() ? response.header().revision()
                                               : response.responses(0).response_range().kvs(0).create_revision();
  watch_deletion(key_, created + 1, revoked_);
  std::thread([this] { (void)watches_.run(); }).detach();

  pb::TxnRequest inspect;
  compare_create_revision(inspect, key_, created);
  pb::RangeRequest& older = *inspect.add_success()->mutable_request_range();
  older = owner_request(name);
  older.set_sort_order(pb::RangeRequest::DESCEND);
  older.set_max_create_revision(created - 1);
  inspect.add_success()->mutable_request_range()->set_key(key_);
  for (int64_t watched = 0; transact(inspect, response, canceled) && response.succeeded() && !lost();) {
    const pb::RangeResponse& before = response.responses(0).response_range();
    if (before.kvs().empty()) {
      pb::RangeResponse own = response.responses(1).response_range();
      *own.mutable_header() = response.header();
      return own;
    }
    if (const mvccpb::KeyValue& predecessor = before.kvs(0); watched != predecessor.create_revision()) {
      watched = predecessor.create_revision();
      watch_deletion(predecessor.key(), response.header().revision() + 1, predecessor_deleted_);
    }
    const Deadline recheck = Deadline::clock::now() + kQueueRecheck;
    while (!predecessor_deleted_.exchange(false) && !lost() && !canceled() && Deadline::clock::now() < recheck)
      std::this_thread::sleep_for(kWaiterPoll);
  }
  return {};
}

grpc::Status Session::release() {
  pb::DeleteRangeRequest request;
  request.set_key(key_);
  pb::DeleteRangeResponse response;
  const Deadline until = std::min(client_.command_deadline(false), std::max(expiry(), client_.command_deadline()));
  return client_.noted(client_.retry(until, [&](const auto& channel, auto* context) {
    return pb::KV::NewStub(channel)->DeleteRange(context, request, &response);
  }));
}

}  // namespace fairlead::ctl
