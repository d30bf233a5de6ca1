// Reads records that are not in memory from their segments, on workers, and offers them to the cache.
#pragma once

#include <deque>
#include <memory>
#include <vector>

#include "server/node/replica.h"

namespace fairlead::node {

constexpr size_t kFetchesAtOnceMax = 64;          // workers have other work too
constexpr size_t kFetchesWaitingMax = 32 * 1024;  // behind those
constexpr size_t kScanRecords = 64;               // fetched at once: a list, which pushes nothing out of the cache

class Fetcher {
 public:
  explicit Fetcher(Replica& replica) : replica_(replica) {}

  // `scan`: the records are, or are a part of, at least kScanRecords.
  void fetch(const storage::Pin& pin, std::vector<mvcc::Position> missing, std::shared_ptr<mvcc::ColdRecords> into,
             bool scan, Done done);
  // No fetch so far is answered: its keyspace is replaced.
  void cancel_all();
  size_t waiting() const { return queue_.size(); }

 private:
  struct Fetch {
    storage::Pin pin;
    std::vector<mvcc::Position> missing;
    std::shared_ptr<mvcc::ColdRecords> into;
    bool scan = false;
    Done done;
  };
  void start_fetches();
  void fetched(const Fetch& fetch, Result<storage::Store::Records> records);

  Replica& replica_;
  std::deque<Fetch> queue_;
  size_t running_ = 0;
  uint64_t generation_ = 0;  // raised by cancel_all()
};

}  // namespace fairlead::node
