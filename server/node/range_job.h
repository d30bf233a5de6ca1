// A large range under way: page by page at a pinned revision, collected (range()) or handed on (open_range()).
#pragma once

#include <optional>

#include "server/mvcc/range.h"
#include "server/node/reads.h"

namespace fairlead::node {

// What a range and a transaction share: the values that they fetch, and their place in the budget.
struct Reads::Job {
  uint64_t id = 0;
  ClientId client = {};
  bool over = false;
  bool turn_has_come = false;
  bool paged = false;  // it has needed a cursor
  mvcc::ColdRecords cold;
  std::vector<mvcc::Position> unfetched;
  size_t record_bytes = 0;  // the mean in `cold` after the last fetch, or by the index; 0: not known yet

  bool budgeted = false;
  ReadBudget::Reservation reservation;
  size_t cold_bytes = 0;
  size_t paged_bytes = 0;    // of the pages collected so far
  size_t paged_keys = 0;
  size_t refused_bytes = 0;  // not 0: the job has to wait for so much

  void drop_cold() {
    cold.clear();
    cold_bytes = 0;
  }
};

struct Reads::RangeJob : RangeCall, Job {
  mvcc::RangeResult result;
  std::optional<mvcc::RangeCursor> cursor;
  storage::Pin pin;                    // with the cursor: its revision stays on disk
  size_t keys_expected = 0;            // of all pages
  Answering answering;                 // of its first lookup
  std::optional<io::Nanos> looked_up;  // how long all lookups took; none: there was none

  // of a stream
  RangeSink* sink = nullptr;
  size_t chunk_keys = 0;  // of the next chunk
  mvcc::KeyValues held;   // the chunk that is ready; it waits to know whether it is the last
  std::optional<io::Nanos> paused_since;  // while it waits for its sink

  mvcc::RangeBudget budget() const {
    if (!sink || cursor->counting()) return {};
    return {chunk_keys, kStreamChunkBytes * 2};
  }
};

}  // namespace fairlead::node
