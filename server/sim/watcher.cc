#include "server/sim/watcher.h"

#include <algorithm>
#include <cstdio>

#include "base/check.h"
#include "proto/rpc.pb.h"

namespace fairlead::sim {
namespace {

// Events are decoded with the Protobuf library, which shares no code with the server's encoder.
void read_kv(const mvccpb::KeyValue& from, Kv& kv) {
  kv.key = from.key();
  kv.create_revision = from.create_revision();
  kv.mod_revision = from.mod_revision();
  kv.version = from.version();
  kv.value = from.value();
  kv.lease = from.lease();
}

// `field`: tag of field 11, length, mvccpb.Event.
bool read_event(std::string_view field, SeenEvent& event) {
  etcdserverpb::WatchResponse response;
  if (!response.ParseFromString(std::string(field)) || response.events_size() != 1) return false;
  const mvccpb::Event& from = response.events(0);
  event.put = from.type() == mvccpb::Event::PUT;
  event.has_prev = from.has_prev_kv();
  read_kv(from.kv(), event.kv);
  if (event.has_prev) read_kv(from.prev_kv(), event.prev);
  response.DiscardUnknownFields();
  return response.ByteSizeLong() == field.size();
}

}  // namespace

// One stream. It outlives neither its watcher nor the node's knowledge of it: closed by the one that goes first.
class Watcher::Sink final : public node::WatchSink {
 public:
  Sink(Watcher* watcher, uint64_t connection) : watcher_(watcher), connection_(connection) {}

  void on_batch(const mvcc::WatchBatch& batch) override {
    for (const mvcc::WatchMessage& m : batch.messages) {
      Message message;
      message.created = m.created;
      message.canceled = m.canceled;
      message.compact_revision = m.compact_revision;
      message.revision = m.revision;
      message.reason = std::string(m.cancel_reason);
      for (size_t i = m.events_begin; i < m.events_end; ++i) {
        SeenEvent event;
        if (!read_event(batch.events[i].view(), event)) watcher_->broken("an event that cannot be decoded");
        message.events.push_back(std::move(event));
      }
      deliver(std::move(message));
    }
  }

  mvcc::StreamId stream = 0;

 private:
  void deliver(Message message) {
    Watcher* w = watcher_;
    if (w->inner_ >= 0) {
      w->on_message(message);
      return;
    }
    io::sim::Scheduler& scheduler = w->cluster_->world().scheduler();
    // One connection keeps its order.
    w->last_delivery_ =
        std::max(w->last_delivery_, scheduler.now() + w->cluster_->prng().delay(300 * io::kMicrosecond));
    scheduler.at(w->last_delivery_, nullptr, "watch.message",
                 [w, connection = connection_, message = std::move(message)] {
                   if (w->connection_ == connection) w->on_message(message);
                 });
  }

  Watcher* watcher_;
  uint64_t connection_;
};

Watcher::Watcher(Cluster* cluster, History* history, Counters* counters, std::shared_ptr<WatchLog> log, int inner)
    : cluster_(cluster), history_(history), counters_(counters), log_(std::move(log)), inner_(inner) {}
Watcher::~Watcher() = default;

void Watcher::attach(size_t member) {
  if (member_ >= 0 || !cluster_->running(member)) return;
  member_ = static_cast<int>(member);
  uint64_t connection = ++connection_;
  created_ = false;
  cluster_->in_turn(member, [this, connection](node::Node& node) {
    if (connection_ == connection) open(node, connection);
  });
}

void Watcher::open(node::Node& node, uint64_t connection) {
  sink_ = std::make_unique<Sink>(this, connection);
  sink_->stream = node.watches().open(sink_.get());
  mvcc::WatchCreateRequest request;
  request.key = log_->key;
  request.range_end = log_->range_end;
  request.start_revision = log_->next;
  request.prev_kv = log_->prev_kv;
  request.no_put = log_->no_put;
  request.no_delete = log_->no_delete;
  request.progress_notify = log_->id % 2 == 0;
  node.watches().create(state::Caller::cluster(), sink_->stream, request, [](const Status&) {});
}

void Watcher::detach() {
  if (member_ < 0) return;
  size_t member = static_cast<size_t>(member_);
  member_ = -1;
  ++connection_;
  if (!sink_) return;
  // The server learns of it in a turn of its own; until then the sink must stay.
  auto sink = std::make_shared<std::unique_ptr<Sink>>(std::move(sink_));
  cluster_->in_turn(member, [sink](node::Node& node) { node.watches().close((*sink)->stream); });
}

void Watcher::member_ended(size_t member) {
  if (member_ != static_cast<int>(member)) return;
  member_ = -1;
  ++connection_;
  sink_.reset();
}

void Watcher::broken(const std::string& how) {
  if (log_->broken.empty())
    log_->broken = how + " (from m" + std::to_string(member_ + 1) + ", next " + std::to_string(log_->next) + ")";
}

void Watcher::trace(const Message& message) const {
  std::fprintf(stderr, "%.6f watcher %llu at m%d:%s%s header %lld", static_cast<double>(cluster_->now()) / 1e9,
               static_cast<unsigned long long>(log_->id), member_ + 1, message.created ? " created" : "",
               message.canceled ? " cancelled" : "", static_cast<long long>(message.revision));
  for (const SeenEvent& e : message.events) std::fprintf(stderr, " %s", describe(e.kv).c_str());
  std::fprintf(stderr, "\n");
}

void Watcher::on_message(const Message& message) {
  if (cluster_->trace) trace(message);
  if (message.created && !message.canceled) {
    if (created_) broken("created twice");
    created_ = true;
    if (log_->next == 0) log_->start = log_->next = message.revision + 1;
    return;
  }
  if (message.canceled) {
    if (message.compact_revision > 0) {
      if (message.compact_revision > history_->compact_asked)
        broken("cancelled by a compaction that was never requested");
      if (message.compact_revision <= log_->next)
        broken("cancelled by a compaction of revisions it had already received");
      log_->gaps.push_back({log_->next, message.compact_revision});
      log_->next = std::max(log_->next, message.compact_revision);
    } else if (!message.reason.starts_with("fairlead: history is damaged") || !damaged ||
               !damaged(static_cast<size_t>(member_))) {
      broken("cancelled: " + message.reason);
    }
    detach();  // and goes on at another member, where it was
    return;
  }
  if (!created_) broken("received an event before the watch was created");
  for (const SeenEvent& event : message.events) on_event(event);
  if (message.events.empty()) {
    // Progress: nothing up to here is still to come.
    log_->next = std::max(log_->next, message.revision + 1);
  } else {
    if (message.revision < message.events.back().kv.mod_revision)
      broken("the header revision is older than the events");
    log_->next = std::max(log_->next, message.events.back().kv.mod_revision + 1);
  }
}

void Watcher::on_event(SeenEvent event) {
  if (event.kv.mod_revision < log_->next) {
    broken("event of revision " + std::to_string(event.kv.mod_revision) + " is duplicated or out of order");
  }
  ++counters_->watch_events;
  if (inner_ >= 0) note(event);
  log_->seen.push_back({std::move(event), cluster_->now(), history_->compact_asked});
}

// The first inner watcher to see a revision defines it. It may see one revision in one message only, so a revision that
// is there already and was not begun by this very message is compared by the judge, not extended.
void Watcher::note(const SeenEvent& event) {
  auto [it, fresh] = history_->revisions.try_emplace(event.kv.mod_revision);
  Revision& revision = it->second;
  if (fresh) {
    revision.first_seen = cluster_->now();
    revision.first_by = log_->id;
  } else if (revision.first_by != log_->id) {
    return;
  }
  revision.events.push_back(event);
}

}  // namespace fairlead::sim
