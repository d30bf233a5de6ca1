#include "server/api/waiter.h"

#include <utility>

#include "base/text.h"

namespace fairlead::api {
namespace {

constexpr int64_t kSessionTtlSeconds = 60;  // for a lease that the server grants, as in etcd

mvcc::Compare has_revision(std::string_view key, mvcc::CompareTarget target, int64_t revision) {
  mvcc::Compare c;
  c.target = target;
  c.key = key;
  c.number = revision;
  return c;
}

// Abandons a waiter when its call is cancelled. The call owns it.
class WaiterCall final : public net::CallHandler {
 public:
  explicit WaiterCall(std::shared_ptr<Waiter> waiter) : waiter_(std::move(waiter)) {}
  ~WaiterCall() override { waiter_->detach(); }
  void on_cancel(net::ServerCall&, const Status&) override { waiter_->abandon(); }
  void stop_waiting() { waiter_->stop_waiting(); }

 private:
  std::shared_ptr<Waiter> waiter_;
};

}  // namespace

// Prints a negative number with a minus sign, as Go's %x does.
std::string lease_text(int64_t lease) {
  return lease < 0 ? "-" + hex(0 - static_cast<uint64_t>(lease)) : hex(static_cast<uint64_t>(lease));
}

Waiter::Waiter(const Service& service, state::Caller caller, Kind kind, std::string name, int64_t lease,
               std::string value)
    : service_(service),
      caller_(std::move(caller)),
      kind_(kind),
      prefix_(std::move(name) + "/"),
      prefix_end_(prefix_end(prefix_)),
      value_(std::move(value)),
      lease_(lease) {}

Waiter::~Waiter() {
  if (stream_ != 0) service_.node().watches().close(stream_);
}

void Waiter::acquire(net::CallRef call, Done done) {
  call_ = std::move(call);
  done_ = std::move(done);
  auto self = shared_from_this();
  if (lease_ != 0) {
    service_.node().lessor().keep_alive(lease_, [](const Status&, int64_t) {});
    return enter(IfExists::kRead);
  }
  service_.node().lessor().grant(
      0, kSessionTtlSeconds,
      [self](const Status& status, const mvcc::ApplyResult* result) {
        if (self->over_) return;
        if (!status.is_ok()) return self->finish(status, 0);
        self->lease_ = std::get<mvcc::LeaseGrantResult>(result->reply).id;
        self->enter(IfExists::kRead);
      },
      [this] { return !over_; });
}

// Creates the key if it does not exist, and reads the current owner. An existing key keeps its place in the queue.
void Waiter::enter(IfExists if_exists) {
  key_ = prefix_ + lease_text(lease_);
  mvcc::RangeRequest mine, owner;
  mine.key = key_;
  owner.key = prefix_;
  owner.range_end = prefix_end_;
  owner.sort_order = mvcc::SortOrder::kAscend;
  owner.sort_target = mvcc::SortTarget::kCreate;
  owner.limit = 1;
  mvcc::PutRequest put;
  put.key = key_;
  put.value = value_;
  put.lease = lease_;
  mvcc::TxnRequest txn;
  txn.compares.push_back(has_revision(key_, mvcc::CompareTarget::kCreate, 0));
  txn.success = {mvcc::RequestOp{put}, mvcc::RequestOp{owner}};
  txn.failure = {mvcc::RequestOp{mine}, mvcc::RequestOp{owner}};
  put.ignore_value = if_exists == IfExists::kRewrite;
  if (put.ignore_value) put.value = {};
  if (if_exists != IfExists::kRead) txn.failure.push_back(mvcc::RequestOp{put});
  service_.node().propose(
      caller_, txn,
      [self = shared_from_this(), if_exists](const Status& status, const mvcc::ApplyResult* result) {
        if (!status.is_ok()) return self->finish(status, 0);
        self->entered(*result, if_exists);
      },
      [this] { return !over_; });
}

void Waiter::entered(const mvcc::ApplyResult& applied, IfExists if_exists) {
  const auto& result = std::get<mvcc::TxnResult>(applied.reply);
  const bool created = result.succeeded;
  if (created || if_exists == IfExists::kRead) header_revision_ = result.revision;
  // An existing key is written in a second step, so that a call which arrives with its cancellation changes nothing.
  if (!created && if_exists == IfExists::kRead) {
    if (!over_) enter(kind_ == Kind::kLock ? IfExists::kRewrite : IfExists::kSetValue);
    return;
  }
  if (applied.response_omitted && !created) return finish(node::err_too_many_requests(), 0);
  if (call_) note_revision(*call_, applied);
  written_revision_ = result.revision;
  create_revision_ =
      created ? result.revision : std::get<mvcc::RangeResult>(result.results[0].result).kvs.items.at(0).create_revision;
  // If the response was omitted, an empty list does not mean that there is no owner.
  const auto& owner = std::get<mvcc::RangeResult>(result.results[1].result).kvs.items;
  const bool is_owner = !owner.empty() && owner[0].create_revision == create_revision_;
  may_delete_ = created || !is_owner;
  if (over_) return leave();  // canceled while the write was in flight
  is_owner ? finish(Status(), header_revision_) : wait_for_earlier();
}

void Waiter::wait_for_earlier() {
  mvcc::RangeRequest earlier;
  earlier.key = prefix_;
  earlier.range_end = prefix_end_;
  earlier.sort_order = mvcc::SortOrder::kDescend;
  earlier.sort_target = mvcc::SortTarget::kCreate;
  earlier.limit = 1;
  earlier.max_create_revision = create_revision_ - 1;
  service_.node().reads().range(caller_, Bytes(), earlier,
                                [self = shared_from_this()](const Status& status, const mvcc::RangeResult* result) {
                                  if (self->over_) return;
                                  if (!status.is_ok()) {
                                    if (self->kind_ == Kind::kLock) self->leave();
                                    return self->finish(status, 0);
                                  }
                                  if (!result->kvs.items.empty())
                                    return self->watch(std::string(result->kvs.items[0].key), result->revision);
                                  self->check_still_there();
                                });
}

void Waiter::watch(std::string key, int64_t revision) {
  if (!may_wait_) return leave_and_fail();
  watched_ = std::move(key);
  self_ = shared_from_this();
  stream_ = service_.node().watches().open(this);
  mvcc::WatchCreateRequest create;
  create.key = watched_;
  create.start_revision = revision;
  create.no_put = true;
  service_.node().watches().create(caller_, stream_, create, [this](const Status& status) {
    if (!status.is_ok()) watch_over();  // the next read reports the refusal
  });
}

void Waiter::on_batch(const mvcc::WatchBatch& batch) {
  for (const mvcc::WatchMessage& m : batch.messages) {
    if (m.created && m.canceled) {  // rejected; a retry would fail too
      leave();
      finish({Code::kResourceExhausted, std::string(m.cancel_reason)}, 0);
    }
    if (m.canceled || m.events_end > m.events_begin) return watch_over();
  }
}

// Checks again after the key was deleted or the watch failed. The check is deferred until delivery has finished.
void Waiter::watch_over() {
  if (stream_ == 0) return;
  mvcc::StreamId stream = std::exchange(stream_, 0);
  service_.world().loop->post([self = std::exchange(self_, nullptr), stream] {
    self->service_.node().watches().close(stream);
    if (!self->over_) self->wait_for_earlier();
  });
}

// The lease may have expired during the wait.
void Waiter::check_still_there() {
  mvcc::RangeRequest mine;
  mine.key = key_;
  service_.node().reads().range(caller_, Bytes(), mine,
                                [self = shared_from_this()](const Status& status, const mvcc::RangeResult* result) {
                                  if (self->over_) return;
                                  const bool is_lock = self->kind_ == Kind::kLock;
                                  if (!status.is_ok()) {
                                    if (is_lock) self->leave();
                                    return self->finish(status, 0);
                                  }
                                  // A key that was deleted and created again has lost its place in the queue.
                                  const auto& found = result->kvs.items;
                                  if (found.empty() || found[0].create_revision != self->create_revision_) {
                                    const std::string recipe = is_lock ? "mutex" : "election";
                                    return self->finish({Code::kUnknown, recipe + ": session is expired"}, 0);
                                  }
                                  // Another call has written the key since, and could still delete it.
                                  if (found[0].mod_revision != self->written_revision_)
                                    return self->enter(IfExists::kRewrite);
                                  self->finish(Status(), is_lock ? result->revision : self->header_revision_);
                                });
}

void Waiter::leave(std::function<void()> done) {
  if (keeps_key_ || !std::exchange(may_delete_, false)) return done();
  mvcc::TxnRequest txn;
  txn.compares.push_back(has_revision(key_, mvcc::CompareTarget::kMod, written_revision_));
  mvcc::DeleteRangeRequest gone;
  gone.key = key_;
  txn.success.push_back(mvcc::RequestOp{gone});
  service_.node().propose(
      caller_, txn,
      [self = shared_from_this(), done = std::move(done)](const Status&, const mvcc::ApplyResult*) { done(); });
}

// The error follows the deletion, so that the member does not exit before it has removed the key.
void Waiter::leave_and_fail() {
  leave([this] { finish(node::err_stopped(), 0); });
}

void Waiter::stop_waiting() {
  may_wait_ = false;
  if (stream_ == 0) return;  // The current step either ends the call or reaches watch().
  service_.node().watches().close(std::exchange(stream_, 0));
  const std::shared_ptr<Waiter> self = std::move(self_);
  leave_and_fail();
}

void Waiter::abandon() {
  if (std::exchange(over_, true)) return;
  if (stream_ != 0) service_.node().watches().close(std::exchange(stream_, 0));
  leave();
  done_ = nullptr;
  call_ = {};
  std::shared_ptr<Waiter> last = std::move(self_);
}

void Waiter::detach() {
  if (over_) return;
  keeps_key_ = true;
  abandon();
}

void Waiter::finish(const Status& status, int64_t revision) {
  if (std::exchange(over_, true)) return;
  call_ = {};
  std::exchange(done_, nullptr)(status, revision);
}

void stop_waiter(net::ServerCall& call) {
  if (call.done()) return;
  auto* handler = dynamic_cast<WaiterCall*>(call.handler());
  handler ? handler->stop_waiting() : call.finish(node::err_stopped());
}

void run_waiter(net::CallRef call, std::shared_ptr<Waiter> waiter,
                std::function<Bytes(const Waiter& waiter, int64_t revision)> reply) {
  call->set_handler(std::make_unique<WaiterCall>(waiter));
  Waiter* owner = waiter.get();  // alive during its callback
  waiter->acquire(call, [call, owner, reply = std::move(reply)](const Status& status, int64_t revision) {
    // Errors have the messages of etcd's concurrency package, and no specific status code.
    if (state::is_role_rejection(status) || status == node::err_stopped()) return call->finish(status);
    if (!status.is_ok()) return call->finish({Code::kUnknown, std::string(status.message())});
    call->reply(reply(*owner, revision));
  });
}

}  // namespace fairlead::api
