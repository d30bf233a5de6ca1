// Caches the JSON lines of watch responses, so that each event is converted once for all watchers of a member.
//
// An event is recognized by the address of its shared bytes. Watchers whose responses are equal share the entire line.
// Another watch ID, or another selection of events, costs a copy of the events' text. A line is never sent in parts: a
// WebSocket message is one piece, and clients such as etcd3gw parse each HTTP chunk as one JSON value.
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
  // `has_space` returns whether that many bytes of new lines fit in memory in one iteration of the loop.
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
    std::vector<Bytes> sources;  // Keeps the addresses in cache keys from being reused by other events.
    size_t bytes = 0;
    io::Nanos created_at = 0;
  };
  Bytes encode_line(const Bytes& head, std::span<const Bytes> events);
  Bytes event_text(const Bytes& event);
  void keep(Table& table, const std::string& key, std::span<const Bytes> sources, const Bytes& text);  // Caches text.

  io::Loop& loop_;
  std::function<bool(size_t)> has_space_;
  io::Nanos iteration_ = 0;  // the time of the loop iteration that iteration_bytes_ belongs to
  size_t iteration_bytes_ = 0;  // the size of the lines created in that iteration
  Table events_, lines_;  // separate, so that the lines of many watch IDs do not evict the events
  uint64_t events_encoded_ = 0;
  bool expiry_scheduled_ = false;
  Lifetime lifetime_;  // disables pending callbacks on destruction
};

}  // namespace fairlead::gateway
