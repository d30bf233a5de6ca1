// Reads uncached key-value records from the data files on worker threads. The cache may then keep the records.
#pragma once

#include <memory>
#include <vector>

#include "server/node/fair_queue.h"
#include "server/node/replica.h"

namespace fairlead::node {

constexpr size_t kFetchesAtOnceMax = 64;        // leaves worker capacity for other jobs
constexpr size_t kScansAtOnceMax = 4;           // so that a single value does not wait behind many scans
constexpr size_t kFetchesWaitingMax = 150'000;  // queued in addition to the running fetches
constexpr size_t kScanRecords = 64;             // a fetch this large is a scan, and evicts nothing from the cache

class Fetcher {
 public:
  explicit Fetcher(Replica& replica) : replica_(replica) {}

  // Loads the records whose revisions are listed in `missing` and adds them to `into`. `pin` keeps the files from being
  // deleted. Set `scan` if the records are part of a read of at least kScanRecords.
  void fetch(const storage::Pin& pin, std::vector<mvcc::Position> missing, std::shared_ptr<mvcc::ColdRecords> into,
             bool scan, Done done, const ClientId& client = {});
  // Drops the callbacks of all pending fetches. Called when the keyspace is replaced.
  void cancel_all();
  size_t waiting() const { return queue_.size() + scans_.size(); }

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
  FairQueue<Fetch> queue_, scans_;
  size_t running_ = 0, running_scans_ = 0;
  uint64_t generation_ = 0;  // incremented by cancel_all()
};

}  // namespace fairlead::node
