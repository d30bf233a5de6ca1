// Caches watch responses as JSON lines for the HTTP gateway, so that a member converts each event only once.
//
// All watchers share an event's protobuf buffer, so its address is the cache key. Equal responses share one line. A
// response with another watch ID or set of events is assembled from the events' cached JSON. A line is always sent
// whole, as one WebSocket message or HTTP chunk, because clients such as etcd3gw parse each as one JSON value.
//
// Runs on the event loop. Events and lines each use at most kWatchTableBytesMax and expire after kWatchLinesTtl.
#pragma once

#include <functional>
#include <span>
#include <string>
#include <unordered_map>
#include <vector>

#include "base/bytes.h"
#include "base/lifetime.h"
#include "server/io/io.h"

namespace fairlead::gateway {

constexpr size_t kWatchTableBytesMax = 8 << 20;
constexpr io::Nanos kWatchLinesTtl = 100 * io::kMillisecond;

class WatchLines {
 public:
  // `has_space` receives the size of the lines created in this loop iteration, and returns false if memory is short.
  explicit WatchLines(io::Loop& loop, std::function<bool(size_t)> has_space = nullptr)
      : loop_(loop), has_space_(std::move(has_space)) {}

  // Returns {"result":...} and a newline, or nothing if memory is short. `head` is an encoded WatchResponse without
  // events, and each of `events` is one complete `events` field (number 11).
  Bytes line(const Bytes& head, std::span<const Bytes> events);

  uint64_t events_encoded() const { return events_encoded_; }
  size_t held_bytes() const { return events_.bytes + lines_.bytes; }

 private:
  struct Table {
    std::unordered_map<std::string, Bytes> texts;
    std::vector<Bytes> sources;  // Holds the event buffers, so that no other event can reuse their addresses.
    size_t bytes = 0;
    io::Nanos created_at = 0;
  };
  Bytes encode_line(const Bytes& head, std::span<const Bytes> events);
  Bytes event_text(const Bytes& event);
  void keep(Table& table, const std::string& key, std::span<const Bytes> sources, const Bytes& text);  // Caches text.

  io::Loop& loop_;
  std::function<bool(size_t)> has_space_;
  io::Nanos iteration_ = 0;     // the time of the loop iteration that iteration_bytes_ belongs to
  size_t iteration_bytes_ = 0;  // the size of the lines created in that iteration
  Table events_, lines_;        // separate, so that the lines of many watch IDs do not evict the events
  uint64_t events_encoded_ = 0;
  bool expiry_scheduled_ = false;
  Lifetime lifetime_;  // disables pending callbacks on destruction
};

}  // namespace fairlead::gateway
