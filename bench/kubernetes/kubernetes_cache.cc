#include "bench/kubernetes/kubernetes_cache.h"

#include <algorithm>
#include <string>
#include <utility>

#include "base/proto_message.h"
#include "bench/generator/messages.h"
#include "bench/kubernetes/kubernetes_objects.h"

namespace fairlead::bench {

namespace {

constexpr io::Nanos kProgressInterval = 100 * io::kMillisecond;
constexpr io::Nanos kListTimeout = 3 * io::kSecond;  // as in kube-apiserver
constexpr io::Nanos kListReadAhead = 50 * io::kMillisecond;
constexpr std::string_view kProgressRequest{"\x1a\x00", 2};

}  // namespace

void WatchCache::start(int64_t revision) {
  start_revision_ = revision_ = revision;
  state_ = State::kCatchingUp;
  watch();
}

void WatchCache::fill(uint64_t objects_min) {
  state_ = State::kListing;
  objects_min_ = objects_min;
  connections_.get_revision(server_, type_, [this](int64_t revision) {
    start_revision_ = revision;
    std::string request = resource_range(type_);
    put_proto_number(request, 4, static_cast<uint64_t>(revision));
    call_ = &connections_.client(server_, type_).open("/etcdserverpb.KV/RangeStream", this);
    call_->send_message(Bytes::take(std::move(request)));
    call_->half_close();
  });
}

void WatchCache::stop() {
  state_ = State::kStopped;
  if (call_) std::exchange(call_, nullptr)->cancel();
}

void WatchCache::watch() {
  std::string create = resource_range(type_), request;
  put_proto_number(create, 3, static_cast<uint64_t>(revision_ + 1));
  put_proto_number(create, 4, 1);  // progress_notify
  put_proto_number(create, 6, 1);  // prev_kv
  put_proto_bytes(request, 1, create);
  const net::Metadata require_leader = {{"hasleader", "true"}};
  call_ = &connections_.client(server_, type_).open("/etcdserverpb.Watch/Watch", this, {.metadata = &require_leader});
  call_->send_message(Bytes::take(std::move(request)));
}

void WatchCache::consistent_list(int64_t scheduled) {
  connections_.get_revision(server_, type_, [this, scheduled](int64_t revision) {
    lists_.push_back({revision, scheduled});
    finish_lists(monotonic_nanos());
  });
}

void WatchCache::finish_lists(int64_t now) {
  for (; !lists_.empty() && lists_.front().revision <= revision_; lists_.pop_front()) {
    if (!seen_.failover) seen_.list_latency.add(now - lists_.front().scheduled);
  }
}

void WatchCache::maintain(int64_t now) {
  if (state_ == State::kStopped) return;
  if (!seen_.failover && !lists_.empty() && now - lists_.front().scheduled > kListTimeout) {
    ++seen_.list_timeouts;
    lists_.pop_front();
  }
  if (state_ == State::kListing) {
    if (call_) call_->pause_input(decoded_at_ > now + kListReadAhead);
  } else if (!call_) {
    ++seen_.watches_resumed;
    watch();
  } else if ((!lists_.empty() || state_ == State::kCatchingUp) && now >= next_progress_request_) {
    next_progress_request_ = now + kProgressInterval;
    call_->send_message(Bytes::literal(kProgressRequest));
  }
}

void WatchCache::on_message(net::ClientCall&, Bytes message) {
  const int64_t now = monotonic_nanos();
  if (state_ == State::kListing) {
    seen_.listed_bytes += message.size();
    listed_objects_ += parse_range_stream(message.view()).keys;
    const double seconds = static_cast<double>(message.size()) / kListBytesPerSecond;
    decoded_at_ = std::max(decoded_at_, now) + static_cast<int64_t>(seconds * 1e9);
    return;
  }
  seen_.watch_bytes += message.size();
  std::string_view header;
  bool created = false, canceled = false, has_events = false;
  const bool valid = for_each_field(message.view(), [&](const ProtoField& field) {
    if (field.number == 1) header = field.bytes;
    if (field.number == 3) created = field.varint != 0;
    if (field.number == 4) canceled = field.varint != 0;
    if (field.number != 11) return;
    has_events = true;
    on_event(field.bytes, now);
  });
  if (!valid) return fail("received a malformed response");
  if (canceled) return fail("was canceled");
  if (!has_events) {
    const int64_t revision = number_field(header, 3);
    if (!created) revision_ = std::max(revision_, revision);  // This is a progress notification.
    if (revision_ >= revision) state_ = State::kReady;
  }
  finish_lists(now);
}

void WatchCache::on_event(std::string_view event, int64_t now) {
  std::string_view kv, value;
  bool has_previous = false;
  for_each_field(event, [&](const ProtoField& field) {
    if (field.number == 2) kv = field.bytes;
    if (field.number == 3) has_previous = true;
  });
  int64_t created = 0, modified = 0;
  for_each_field(kv, [&](const ProtoField& field) {
    if (field.number == 2) created = static_cast<int64_t>(field.varint);
    if (field.number == 3) modified = static_cast<int64_t>(field.varint);
    if (field.number == 5) value = field.bytes;
  });
  if (modified <= revision_) return fail("received an event twice or out of order");
  if (created != modified && !has_previous) return fail("received an event without prev_kv");
  revision_ = modified;
  received_.push_back(modified);
  ++seen_.watch_events;
  if (value.empty()) return;  // A deletion has no value that could carry its time.
  const int64_t scheduled = scheduled_time(value);
  if (seen_.event_delay.within(now - scheduled)) state_ = State::kReady;
  if (ready()) seen_.event_delay.add(scheduled, now);
}

void WatchCache::on_end(net::ClientCall&, const Status& status) {
  call_ = nullptr;
  if (state_ != State::kListing) {
    if (!seen_.failover) fail("ended: " + status.to_string());
  } else if (!status.is_ok()) {
    fail("could not start, because the list failed: " + status.to_string());
  } else if (listed_objects_ < objects_min_) {
    fail("could not start, because the list had only " + std::to_string(listed_objects_) + " objects");
  } else {
    start(start_revision_);
  }
}

void WatchCache::check_for_gaps(const std::vector<int64_t>& acknowledged) {
  const int64_t missing = first_missing(acknowledged, received_, start_revision_, revision_);
  if (missing != 0) fail("skipped revision " + std::to_string(missing));
}

void WatchCache::fail(std::string_view what) {
  seen_.fail("the watch of " + resource_prefix(type_) + " " + std::string(what));
}

}  // namespace fairlead::bench
