#include "server/node/fetcher.h"

#include "base/planted.h"

namespace fairlead::node {

void Fetcher::cancel_all() {
  ++generation_;
  queue_ = {};
  scans_ = {};
}

void Fetcher::fetch(const storage::Pin& pin, std::vector<mvcc::Position> missing,
                    std::shared_ptr<mvcc::ColdRecords> into, bool scan, Done done, const ClientId& client) {
  if (waiting() >= kFetchesWaitingMax) {
    replica_.post([done = std::move(done)] { done(err_too_many_requests()); });
    return;
  }
  const size_t cost = missing.size();
  (scan ? scans_ : queue_).push(client, cost, {pin, std::move(missing), std::move(into), scan, std::move(done)});
  start_fetches();
}

void Fetcher::start_fetches() {
  while (running_ < kFetchesAtOnceMax) {
    const bool scan = !scans_.empty() && running_scans_ < kScansAtOnceMax;
    if (!scan && queue_.empty()) return;
    Fetch next = (scan ? scans_ : queue_).pop();
    running_scans_ += scan;
    ++running_;
    replica_.stats.cold_reads += next.missing.size();
    storage::Pin pin = std::move(next.pin);
    std::vector<mvcc::Position> positions = next.missing;
    replica_.store->read(
        std::move(pin), std::move(positions),
        [this, next = std::move(next), generation = generation_](Result<storage::Store::Records> records) {
          if (!PLANTED(kFetchSlotLeaks)) --running_;
          running_scans_ -= next.scan;
          if (generation == generation_) fetched(next, std::move(records));
          start_fetches();
        });
  }
}

void Fetcher::fetched(const Fetch& fetch, Result<storage::Store::Records> records) {
  if (!records.is_ok()) {
    replica_.logger().error("cannot read a value from disk", {{"error", records.status().message()}});
    return fetch.done(records.status());
  }
  for (size_t i = 0; i < fetch.missing.size(); ++i)
    if (Status s = fetch.into->add(fetch.missing[i], std::move((*records)[i])); !s.is_ok()) return fetch.done(s);
  for (mvcc::Position position : fetch.missing)
    if (!fetch.scan || replica_.keyspace().cache_has_room())
      replica_.keyspace().cache(position, *fetch.into->find(position));
  fetch.done(Status());
}

}  // namespace fairlead::node
