#include "server/proxy/leasing/leasing_writes.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "base/backoff.h"
#include "proto/serialize.h"
#include "server/proxy/common/range_cache.h"

namespace fairlead::proxy {

struct LeasingWrites::Write {
  uint64_t id = 0;
  net::CallRef call;
  etcdserverpb::RequestOp op;
  Answer then;
  std::vector<Guard> guards;
  io::Nanos give_up_at = 0;
  Status cannot_revoke;
  // The state between attempts.
  std::string awaited_key;
  int64_t awaited_revision = 0;
  Backoff<io::Nanos> backoff{kWritePauseMin, kWritePauseMax};
  io::TimerId timer = 0;
};

void LeasingWrites::run(net::CallRef call, etcdserverpb::RequestOp op, Answer then) {
  auto write = std::make_shared<Write>();
  write->guards = protocol_.guards(op);
  if (write->guards.empty())
    return forward(upstream_, call, upstream_call(*call, kTxnPath, proto::serialize(op.request_txn()), false),
                   std::move(then));
  write->id = ++last_id_;
  write->call = std::move(call);
  write->op = std::move(op);
  write->then = std::move(then);
  write->give_up_at = world_.loop->now() + limits_.wait;
  attempt(write);
}

// An attempt that has been sent continues if its client disconnects, because canceling it would make its outcome unknown.
void LeasingWrites::attempt(const WritePtr& write) {
  for (Guard& guard : write->guards)
    if (guard.range_end.empty()) guard.owner_revision = keys_.begin_write(protocol_.key_of(guard.key));
  Bytes request = proto::serialize(LeasingProtocol::guarded(write->op, write->guards));
  UpstreamCall call = upstream_call(*write->call, kTxnPath, std::move(request), false);
  call.active = call_active(write->call);
  io::Nanos latest = world_.loop->now() + kWriteAttemptTimeout;
  call.deadline = call.deadline > 0 ? std::min(call.deadline, latest) : latest;
  upstream_.unary(std::move(call), lifetime_.guard([this, write](const Status& status, const Bytes& bytes) {
    on_attempt(write, status, bytes);
  }));
}

void LeasingWrites::on_attempt(const WritePtr& write, Status status, const Bytes& bytes) {
  for (const Guard& guard : write->guards)
    if (guard.owner_revision > 0)
      keys_.end_write(protocol_.key_of(guard.key), guard.owner_revision, status.is_ok() || is_rejection(status));
  if (write->call->done()) return finish(write, status);
  if (status.message() == "etcdserver: too many operations in txn request" && write->guards.size() > 1) {
    write->guards = {LeasingProtocol::covering(write->guards)};  // the guards count as operations
    return attempt(write);
  }
  etcdserverpb::TxnResponse response;
  if (status.is_ok()) status = proto::parse(bytes, response);
  if (!status.is_ok()) return finish(write, status);
  if (!response.succeeded()) return wait(write, response);
  Result<Bytes> own = LeasingProtocol::unwrap(write->op, response);
  finish(write, own.status(), own.is_ok() ? *own : Bytes());
}

void LeasingWrites::wait(const WritePtr& write, const etcdserverpb::TxnResponse& owners) {
  io::Nanos now = world_.loop->now();
  bool full = !waiting_.contains(write->id) && waiting_.size() >= limits_.waiting;
  stats_.refused += full || now >= write->give_up_at;
  if (full) return finish(write, {Code::kResourceExhausted, "etcdserver: too many requests"});
  if (now >= write->give_up_at)
    return finish(write,
                  unavailable("the write was not applied: a caching proxy still locks a key; see the locks under " +
                              protocol_.begin()));
  waiting_[write->id] = write;
  int64_t awaited_before = write->awaited_revision;
  for (size_t i = 0; i < std::min<size_t>(write->guards.size(), owners.responses_size()); ++i) {
    const Guard& guard = write->guards[i];
    if (!guard.range_end.empty()) waiting_for_ranges_[write->id] = write;
    for (const mvccpb::KeyValue& owner : owners.responses(static_cast<int>(i)).response_range().kvs()) {
      if (owner.create_revision() <= guard.owner_revision || !protocol_.is_owner_key(owner.key())) continue;
      if (owner.lease() == 0 && guard.owner_revision == 0) continue;
      if (owner.lease() == 0) {  // it has replaced the owner key of this proxy
        keys_.lost(protocol_.key_of(owner.key()), owner.create_revision());
        continue;
      }
      revoke(write, owner);
      write->awaited_key = owner.key();  // The last key revoked is probably the last to be released.
      write->awaited_revision = owner.create_revision();
    }
  }
  bool progress = write->awaited_revision != awaited_before;
  if (progress) write->backoff.reset();
  sleeping_.emplace(write->awaited_key, write->id);
  write->timer = world_.loop->add_timer(now + write->backoff.next(),
                                        lifetime_.guard([this, id = write->id] { wake(WritePtr(waiting_.at(id))); }));
}

void LeasingWrites::revoke(const WritePtr& write, const mvccpb::KeyValue& owner) {
  std::string key = protocol_.key_of(owner.key());
  keys_.pause(key, world_.loop->now() + kRevokedPause);
  if (keys_.release_if_owned(key, owner.create_revision())) return;
  // Revoke again after a long wait, because etcd's proxy misses a revocation that arrives while it retries an
  // acquisition.
  if (owner.value() == kRevoke && write->backoff.last() < kWritePauseMax) return;
  if (revoking_.size() >= limits_.revocations || !revoking_.insert(owner.key()).second) return;
  ++stats_.revocations;
  UpstreamCall call = upstream_call(*write->call, kTxnPath, proto::serialize(LeasingProtocol::revoke(owner)), true);
  call.deadline = world_.loop->now() + kRevocationTimeout;
  upstream_.unary(std::move(call),
                  lifetime_.guard([this, write, owner_key = owner.key()](const Status& status, const Bytes&) {
                    revoking_.erase(owner_key);
                    if (is_rejection(status) || status.code() == Code::kResourceExhausted)
                      write->cannot_revoke = status;
                  }));
}

void LeasingWrites::on_released(const std::string& owner_key) {
  for (;;) {
    auto at = sleeping_.lower_bound({owner_key, 0});
    if (at == sleeping_.end() || at->first != owner_key) return;
    wake(WritePtr(waiting_.at(at->second)));
  }
}

void LeasingWrites::wake(const WritePtr& write) {
  world_.loop->cancel_timer(write->timer);
  sleeping_.erase({write->awaited_key, write->id});
  if (write->call->done() || !write->cannot_revoke.is_ok()) return finish(write, write->cannot_revoke);
  attempt(write);
}

void LeasingWrites::finish(const WritePtr& write, const Status& status, Bytes response) {
  waiting_.erase(write->id);
  waiting_for_ranges_.erase(write->id);
  if (!write->call->done()) write->then(*write->call, status, std::move(response));
}

bool LeasingWrites::waits_for(const std::string& key) const {
  std::string owner_key = protocol_.owner_key(key);
  for (const auto& [id, write] : waiting_for_ranges_)
    for (const Guard& guard : write->guards)
      if (ranges_meet(guard.key, guard.range_end, owner_key, "")) return true;
  return false;
}

}  // namespace fairlead::proxy
