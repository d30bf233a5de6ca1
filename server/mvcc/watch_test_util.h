// A test fixture for WatchHub, which delivers events to watchers and requests disk reads for those that lag.
#pragma once

#include "base/codec.h"
#include "server/mvcc/test_util.h"
#include "server/mvcc/watch.h"

namespace fairlead::mvcc::test {

// Store is a test keyspace with a fake disk, which maps each Position (revision and sub-revision) to a key version. The
// test decides when disk reads complete. ColdRecords holds the key versions that were read from disk.
struct WatchFixture {
  explicit WatchFixture(KeyspaceOptions options = {}, WatchLimits limits = {})
      : owned(std::make_unique<Store>(options)), hub(&owned->keyspace, limits) {
    stream = hub.open_stream();
  }
  Store& store() { return *owned; }
  ApplyResult apply(const Command& command) {
    ApplyResult r = store().apply(command);
    hub.applied(r);
    return r;
  }
  void complete_read(const HistoryRead& read) {
    if (!read.scan) {
      ColdRecords values;
      for (Position p : read.positions) {
        if (!store().disk.contains(p)) return hub.feed_failed(read.id);
        EXPECT_TRUE(values.add(p, Bytes::copy(store().disk[p])).is_ok());
      }
      return hub.feed_records(read.id, values);
    }
    std::vector<ColdRecords::Entry> records;
    Position next = read.to;
    size_t bytes = 0;
    for (auto it = store().disk.lower_bound(read.from); it != store().disk.end() && it->first < read.to; ++it) {
      if (bytes > 0 && bytes + it->second.size() > read.bytes_max) {
        next = it->first;
        break;
      }
      bytes += it->second.size();
      ColdRecords one;
      EXPECT_TRUE(one.add(it->first, Bytes::copy(it->second)).is_ok());
      records.push_back(one.begin()->second);
    }
    hub.feed_scan(read.id, records, next);
  }
  void catch_up() {
    for (int i = 0; i < 10'000; ++i) {
      auto reads = hub.catch_up(100);
      for (const auto& read : reads) complete_read(read);
      if (reads.empty() && !hub.catching_up()) return;
    }
    FAIL() << "catching up does not end";
  }
  // Returns all messages since the last call as text.
  std::string take_messages() {
    std::string out;
    for (WatchBatch& batch : hub.take()) {
      for (const WatchMessage& m : batch.messages) {
        if (!out.empty()) out += "; ";
        out += std::to_string(m.watch_id) + "@" + std::to_string(m.revision);
        if (m.created) out += " created";
        if (m.canceled) out += " canceled";
        if (m.compact_revision) out += " compacted " + std::to_string(m.compact_revision);
        if (!m.cancel_reason.empty()) out += " (" + std::string(m.cancel_reason) + ")";
        for (size_t i = m.events_begin; i < m.events_end; ++i) out += " " + format_event(batch.events[i].view());
      }
    }
    return out;
  }
  // Formats an event as key=value, or key! for a delete, followed by [previous value].
  static std::string format_event(std::string_view field) {
    EXPECT_EQ(field[0], 0x5a);
    Reader r(field.substr(1));
    std::string_view event = r.lengthed();
    EXPECT_TRUE(r.at_end());
    bool del = event[0] == 8;
    if (del) event.remove_prefix(2);
    auto kv = [&] {
      Reader outer(event.substr(1));
      std::string_view body = outer.lengthed();
      event = outer.rest();
      std::string key, value;
      for (Reader f(body); !f.at_end();) {
        uint64_t tag = f.varint();
        if ((tag & 7) == 2) {
          (tag >> 3 == 1 ? key : value) = std::string(f.lengthed());
        } else {
          f.varint();
        }
      }
      return std::pair{key, value};
    };
    auto [key, value] = kv();
    std::string out = del ? key + "!" : key + "=" + value;
    if (!event.empty()) out += "[" + kv().second + "]";
    return out;
  }
  void watch(std::string_view key, std::string_view end = {}, int64_t start = 0, bool prev = false, int64_t id = 0) {
    WatchCreateRequest r;
    r.key = key;
    r.range_end = end;
    r.start_revision = start;
    r.prev_kv = prev;
    r.watch_id = id;
    hub.create(stream, r);
  }

  std::unique_ptr<Store> owned;
  WatchHub hub;
  StreamId stream = 0;
};

}  // namespace fairlead::mvcc::test
