#include "server/api/watch.h"

#include <algorithm>
#include <deque>

#include "base/codec.h"
#include "base/failpoint.h"
#include "base/lifetime.h"
#include "server/api/proto_util.h"
#include "server/mvcc/errors.h"
#include "server/net/grpc_wire.h"

namespace fairlead::api {
namespace {

constexpr size_t kStreamQueueBytesMax = 4 << 20;   // above it the stream's watchers become cursors
constexpr size_t kStreamDrainMarkBytes = 1 << 20;  // below it they go on
constexpr size_t kCopiedBatchBytesMax = 8 << 10;

char* store_field(char* p, int number, uint64_t value) {
  if (value == 0) return p;
  *p++ = static_cast<char>(number << 3);
  return store_varint(p, value);
}

size_t watch_head_bytes_max(size_t header_bytes, const mvcc::WatchMessage& m) {
  return header_bytes + 6 * (1 + kVarintMax) + m.cancel_reason.size();
}

// Encodes the fields of a WatchResponse that precede its events (field 11, the last). `header` is already encoded.
char* store_watch_head(char* p, std::string_view header, const mvcc::WatchMessage& m, bool more_follows = false) {
  p = std::copy(header.begin(), header.end(), p);
  p = store_field(p, 2, static_cast<uint64_t>(m.watch_id));
  p = store_field(p, 3, m.created);
  p = store_field(p, 4, m.canceled);
  p = store_field(p, 5, static_cast<uint64_t>(m.compact_revision));
  if (!m.cancel_reason.empty()) {
    *p++ = static_cast<char>(6 << 3 | 2);
    p = std::copy(m.cancel_reason.begin(), m.cancel_reason.end(), store_varint(p, m.cancel_reason.size()));
  }
  return store_field(p, 7, more_follows);
}

Bytes encode_watch_head(std::string_view header, const mvcc::WatchMessage& m, bool more_follows = false) {
  BytesBuilder builder(watch_head_bytes_max(header.size(), m));
  const auto size = static_cast<size_t>(store_watch_head(builder.data(), header, m, more_follows) - builder.data());
  return std::move(builder).finish(size);
}

// A view of `r`.
mvcc::WatchCreateRequest create_request_of(const etcdserverpb::WatchCreateRequest& r) {
  mvcc::WatchCreateRequest create;
  create.key = r.key();
  create.range_end = r.range_end();
  create.start_revision = r.start_revision();
  create.watch_id = r.watch_id();
  create.prev_kv = r.prev_kv();
  create.progress_notify = r.progress_notify();
  create.fragment = r.fragment();
  for (int filter : r.filters()) {
    create.no_put |= filter == etcdserverpb::WatchCreateRequest::NOPUT;
    create.no_delete |= filter == etcdserverpb::WatchCreateRequest::NODELETE;
  }
  return create;
}

class WatchCall final : public net::CallHandler, public node::WatchSink {
 public:
  WatchCall(const Service& service, CallAudit* audit, WatchCalls& calls, net::ServerCall& call)
      : service_(service), audit_(audit), calls_(calls), call_(&call), stream_(service.node().watches().open(this)) {
    call.set_drain_mark(kStreamDrainMarkBytes);
    calls_.emplace(stream_, &call);
  }
  ~WatchCall() override { leave(); }

  void on_message(net::ServerCall& call, Bytes in) override {
    etcdserverpb::WatchRequest request;
    if (Status s = parse(in, request); !s.is_ok()) {
      leave();
      return call.finish(s);
    }
    waiting_.push_back(std::move(request));
    handle_waiting();
  }

  // A client that will ask for nothing more still gets its events, as from etcd.
  void on_half_close(net::ServerCall&) override {}
  void on_cancel(net::ServerCall&, const Status&) override { leave(); }
  void on_drained(net::ServerCall&) override {
    if (open_) service_.node().watches().set_ready(stream_, true);
  }

  void on_batch(const mvcc::WatchBatch& batch) override {
    FAILPOINT(beforeSendWatchResponse);
    if (send_as_one_buffer(batch)) return;
    Bytes header;
    int64_t header_revision = -1;
    for (const mvcc::WatchMessage& m : batch.messages) {
      if (std::exchange(header_revision, m.revision) != m.revision)
        header = encode_header_only(service_.header(m.revision));
      if (m.may_split && send_fragments(batch, m, header.view())) continue;
      parts_.resize(1 + m.events_end - m.events_begin);
      parts_[0] = encode_watch_head(header.view(), m);
      for (size_t i = 1; i < parts_.size(); ++i) {
        // Consecutive watchers often share an event. Keeping its reference saves two atomic operations.
        const Bytes& event = batch.events[m.events_begin + i - 1];
        if (parts_[i].data() != event.data()) parts_[i] = event;
      }
      call_->send_message(std::span<const Bytes>(parts_));
    }
    parts_.clear();
    if (call_->queued_bytes() > kStreamQueueBytesMax) service_.node().watches().set_ready(stream_, false);
  }

 private:
  // Copying small messages is cheaper than queueing each by reference. A client that reads slowly holds one copy at
  // most, because a stream with a queue shares the events with all others. Returns false if nothing was sent.
  bool send_as_one_buffer(const mvcc::WatchBatch& batch) {
    if (batch.messages.size() < 2 || batch.bytes > kCopiedBatchBytesMax) return false;
    if (call_->queued_bytes() > 0 || !call_->takes_framed_messages()) return false;
    const int64_t revision = batch.messages.front().revision;
    const Bytes header = encode_header_only(service_.header(revision));
    size_t capacity = batch.bytes;
    for (const mvcc::WatchMessage& m : batch.messages) {
      if (m.revision != revision || (m.may_split && m.events_end - m.events_begin > 1)) return false;
      capacity += net::kMessageHeaderBytes + watch_head_bytes_max(header.size(), m);
    }
    if (capacity > kCopiedBatchBytesMax) return false;
    BytesBuilder builder(capacity);
    char* end = builder.data();
    for (const mvcc::WatchMessage& m : batch.messages) {
      char* body = end + net::kMessageHeaderBytes;
      end = store_watch_head(body, header.view(), m);
      for (size_t i = m.events_begin; i < m.events_end; ++i)
        end = std::copy_n(batch.events[i].data(), batch.events[i].size(), end);
      net::store_message_header(body - net::kMessageHeaderBytes, static_cast<size_t>(end - body));
    }
    const auto size = static_cast<size_t>(end - builder.data());
    call_->send_framed_messages(std::move(builder).finish(size), batch.messages.size());
    return true;
  }

  // A create may wait for its token or its permission. What comes meanwhile waits too, so that answers keep their order.
  void handle_waiting() {
    while (!creating_ && !waiting_.empty()) {
      etcdserverpb::WatchRequest request = std::move(waiting_.front());
      waiting_.pop_front();
      node::Watches& watches = service_.node().watches();
      // A request without content is ignored, as in etcd.
      if (request.has_cancel_request()) watches.cancel(stream_, request.cancel_request().watch_id());
      if (request.has_progress_request()) watches.request_progress(stream_);
      if (request.has_create_request()) create(std::move(*request.mutable_create_request()));
    }
    if (creating_ && !std::exchange(paused_, true)) call_->pause_input(true);
  }
  void create(etcdserverpb::WatchCreateRequest request) {
    creating_ = true;
    if (audit_) audited_range_ = {request.key(), request.range_end()};
    const bool invalid = request.start_revision() < 0;  // etcd says so to anybody
    auto as = [this, request = std::move(request)](const Result<state::Caller>& who) {
      if (!open_) return;
      if (!who.is_ok()) return created(who.status());
      service_.node().watches().create(*who, stream_, create_request_of(request),
                                       [this](const Status& status) { created(status); });
    };
    if (invalid) return as(state::Caller());
    service_.access().with_caller(call_->ref(), lifetime_.guard(std::move(as)));
  }
  void created(const Status& status) {
    if (audit_) audit_->on_watch(*call_, audited_range_.first, audited_range_.second, status);
    audited_range_ = {};
    // These say nothing about the caller's rights. After UNAVAILABLE, clients create their watches again.
    if (status.code() == Code::kUnavailable || status.code() == Code::kResourceExhausted) {
      leave();
      return call_->finish(unavailable(std::string(status.message())));
    }
    if (!status.is_ok()) service_.node().watches().refuse(stream_, refusal(status));
    creating_ = false;
    if (!std::exchange(paused_, false)) return;  // inside handle_waiting()
    handle_waiting();
    if (!paused_) call_->pause_input(false);  // what it held back may come at once
  }
  // etcd's words here are those of a gRPC error printed whole.
  static std::string_view refusal(const Status& why) {
    if (why == mvcc::err_invalid_auth_token())
      return "rpc error: code = Unauthenticated desc = etcdserver: invalid auth token";
    if (why == mvcc::err_auth_old_revision())
      return "rpc error: code = InvalidArgument desc = etcdserver: revision of auth store is old";
    if (why == mvcc::err_user_empty()) return "rpc error: code = InvalidArgument desc = etcdserver: user name is empty";
    return "rpc error: code = PermissionDenied desc = etcdserver: permission denied";
  }
  // The events of a message that is too large for a client's limit, in several: all but the last say that more follows.
  // False: it is not too large.
  bool send_fragments(const mvcc::WatchBatch& batch, const mvcc::WatchMessage& m, std::string_view header) {
    size_t limit = service_.node().config().request_bytes_max + kGrpcOverheadBytes;
    size_t total = 0;
    for (size_t i = m.events_begin; i < m.events_end; ++i) total += batch.events[i].size();
    if (total < limit || m.events_end - m.events_begin < 2) return false;
    for (size_t i = m.events_begin; i < m.events_end;) {
      parts_.assign(1, encode_watch_head(header, m, true));
      size_t size = parts_[0].size();
      do {
        size += batch.events[i].size();
        parts_.push_back(batch.events[i++]);
      } while (i < m.events_end && size + batch.events[i].size() < limit);
      if (i == m.events_end) parts_[0] = encode_watch_head(header, m);
      call_->send_message(std::span<const Bytes>(parts_));
    }
    return true;
  }

  void leave() {
    if (!std::exchange(open_, false)) return;
    calls_.erase(stream_);
    service_.node().watches().close(stream_);
  }

  const Service& service_;
  CallAudit* audit_;
  std::pair<std::string, std::string> audited_range_;  // of the watch that is being created
  WatchCalls& calls_;
  net::ServerCall* call_;
  mvcc::StreamId stream_;
  bool open_ = true;
  bool creating_ = false;
  bool paused_ = false;  // the input, while a create waits
  std::deque<etcdserverpb::WatchRequest> waiting_;
  Lifetime lifetime_;
  std::vector<Bytes> parts_;
};

}  // namespace

void WatchService::add_routes(net::Router& router) {
  router.add_stream("/etcdserverpb.Watch/Watch", net::MethodKind::kBidi,
                    [this](net::ServerCall& call) -> std::unique_ptr<net::CallHandler> {
                      return std::make_unique<WatchCall>(*this, audit_, calls_, call);
                    });
}

}  // namespace fairlead::api
