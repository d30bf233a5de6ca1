#include "server/discovery_service/v3_watch.h"

#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "proto/serialize.h"
#include "server/discovery_service/v3_keys.h"

namespace fairlead::discovery_service {
namespace {

using etcdserverpb::WatchCreateRequest;
using etcdserverpb::WatchRequest;
using etcdserverpb::WatchResponse;

constexpr int64_t kNoWatchId = -1;

KeyRange range_of(const WatchCreateRequest& request) { return {request.key(), request.range_end()}; }

class WatchHandler final : public net::CallHandler {
 public:
  WatchHandler(io::Loop& loop, node::Node& node, Registry& registry, const net::StreamMethod& fallback,
               IsForService is_for_service)
      : loop_(loop),
        node_(node),
        registry_(registry),
        fallback_(fallback),
        is_for_service_(std::move(is_for_service)),
        undecided_(fallback != nullptr) {}
  ~WatchHandler() override { leave(); }

  void on_message(net::ServerCall& call, Bytes bytes) override {
    call_ = &call;
    if (keyspace_) {
      deliver_held();
      return keyspace_->on_message(call, std::move(bytes));
    }
    WatchRequest request;
    if (const Status status = proto::parse(bytes, request); !status.is_ok()) return finish(status);
    const std::string token(range_of(request.create_request()).token());
    if (undecided_ && token.empty()) return hand_over(std::move(bytes));
    if (request.has_cancel_request()) return cancel(request.cancel_request().watch_id());
    if (request.has_progress_request()) return send(response_for(kNoWatchId));
    if (!request.has_create_request()) return;
    if (token.empty()) return reject_create(key_outside_token());

    call.pause_input(true);
    auto caught_up = [this, bytes, token, asked = request.create_request()] {
      if (call_->done()) return;
      if (undecided_ && !is_for_service_(*call_, token)) return hand_over(bytes);
      undecided_ = false;
      if (!has_token(registry_.tree(), token)) return reject_unknown_token_later();
      create(asked);
      call_->pause_input(false);
    };
    registry_.catch_up(lifetime_.guard(std::move(caught_up)),
                       lifetime_.guard([this](const Rejection& rejection) { finish(rejection); }));
  }

  // Neither kind of stream ends when the client has no more requests.
  void on_half_close(net::ServerCall&) override {}
  void on_cancel(net::ServerCall& call, const Status& why) override {
    leave();
    if (keyspace_) keyspace_->on_cancel(call, why);
  }
  void on_drained(net::ServerCall& call) override {
    if (keyspace_) keyspace_->on_drained(call);
  }

 private:
  // The input resumes before the first request is delivered, because the keyspace's handler may pause it again.
  void hand_over(Bytes first) {
    keyspace_ = fallback_(*call_);
    if (!keyspace_) return;
    held_ = std::move(first);
    call_->pause_input(false);
    deliver_held();
  }

  void deliver_held() {
    if (std::optional<Bytes> first = std::exchange(held_, std::nullopt))
      keyspace_->on_message(*call_, *std::move(first));
  }

  void create(const WatchCreateRequest& request) {
    const KeyRange range = range_of(request);
    if (request.filters_size() != 0) return reject_create({Reason::kMalformed, "filters are not part of the protocol"});
    if (request.watch_id() < 0 || (request.watch_id() != 0 && watches_.contains(request.watch_id())))
      return reject_create({Reason::kMalformed, "the watch ID is negative or in use"});
    if (const std::optional<Rejection> rejection = registry_.waits().check_capacity(range.token()))
      return finish(*rejection);
    while (watches_.contains(next_id_)) ++next_id_;
    const int64_t id = request.watch_id() != 0 ? request.watch_id() : next_id_++;

    WatchResponse created = response_for(id);
    created.set_created(true);
    const int64_t next = created.header().revision() + 1;
    const int64_t start = request.start_revision() > 0 ? request.start_revision() : next;
    auto on_event = [this, id, range, from = std::max(start, next)](const v2::Event& event) {
      std::optional<mvccpb::KeyValue> kv = v2::removes(event.action) ? std::nullopt : key_value_of(event.node);
      if (kv && range.contains(kv->key())) send_events(id, {*std::move(kv)}, from);
    };
    // After kUnavailable a client resumes its watches where they were.
    watches_[id] = registry_.waits().add(
        range.token(), {on_event, [this] { finish(unavailable("discovery service: the wait has ended: ask again")); }});
    send(created);
    send_events(id, key_values_in(*read_token(registry_.tree(), range.token()), range), start);
  }

  void cancel(int64_t id) {
    const auto watch = watches_.extract(id);
    if (!watch) return;
    registry_.waits().remove(watch.mapped());
    WatchResponse response = response_for(id);
    response.set_canceled(true);
    send(response);
  }

  void reject_create(const Rejection& rejection) {
    WatchResponse response = response_for(kNoWatchId);
    response.set_created(true);
    response.set_canceled(true);
    response.set_cancel_reason(std::string(registry_.rejections().count_as_status(rejection).message()));
    send(response);
  }

  void reject_unknown_token_later() {
    timer_ = loop_.add_timer(loop_.now() + kUnknownTokenPause, [this] {
      reject_create(unknown_token());
      call_->pause_input(false);
    });
  }

  void send_events(int64_t id, std::vector<mvccpb::KeyValue> kvs, int64_t from) {
    WatchResponse response = response_for(id);
    for (mvccpb::KeyValue& kv : kvs)
      if (kv.mod_revision() >= from) *response.add_events()->mutable_kv() = std::move(kv);
    if (response.events_size() != 0) send(response);
  }

  WatchResponse response_for(int64_t id) const {
    WatchResponse response;
    fill_header(node_, *response.mutable_header());
    response.set_watch_id(id);
    return response;
  }

  void send(const WatchResponse& response) {
    if (call_->queued_bytes() > kWatchQueueBytesMax)
      return finish(Rejection{Reason::kWaitsLimit, "the client is not reading the responses of this stream"});
    call_->send_message(proto::serialize(response));
  }

  void finish(const Rejection& rejection) { finish(registry_.rejections().count_as_status(rejection)); }
  void finish(const Status& status) {
    leave();
    call_->finish(status);
  }

  void leave() {
    lifetime_.cancel_callbacks();
    if (timer_ != 0) loop_.cancel_timer(std::exchange(timer_, 0));
    for (const auto& [id, wait] : std::exchange(watches_, {})) registry_.waits().remove(wait);
  }

  io::Loop& loop_;
  node::Node& node_;
  Registry& registry_;
  const net::StreamMethod& fallback_;
  IsForService is_for_service_;
  net::ServerCall* call_ = nullptr;  // set by the first request
  bool undecided_;                   // The stream may still be handed to the regular handler.
  std::unique_ptr<net::CallHandler> keyspace_;
  std::optional<Bytes> held_;  // the first request, held during that handover
  std::map<int64_t, Waits::Id> watches_;
  int64_t next_id_ = 0;
  io::TimerId timer_ = 0;
  Lifetime lifetime_;
};

}  // namespace

std::unique_ptr<net::CallHandler> make_watch_handler(io::Loop& loop, node::Node& node, Registry& registry,
                                                     const net::StreamMethod& fallback, IsForService is_for_service) {
  return std::make_unique<WatchHandler>(loop, node, registry, fallback, std::move(is_for_service));
}

}  // namespace fairlead::discovery_service
