// The requests that kube-apiserver sends for a given number of nodes, and the limits that a store has to meet.
// bench/kubernetes/README.md lists the sources and assumptions. Rates are per second.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "bench/generator/result.h"

namespace fairlead::bench {

// Resource types are numbered. Those without a name here are watched and listed, but never updated.
constexpr size_t kPods = 0, kNodes = 1, kNodeLeases = 2, kEvents = 3, kResourceTypes = 60;

constexpr uint64_t kWritesPerPod = 7, kEventsPerPod = 5, kEventsPerLease = 1000;
constexpr double kBurstStart = 0.4, kBurstShare = 0.2;  // Both are fractions of a cycle.

struct Workload {
  struct Resource {
    uint64_t objects = 0;
    size_t bytes = 0;
  };
  static Workload for_nodes(uint64_t nodes);

  // `burst_share` is 1 for the peak and kBurstShare for the mean.
  double writes(double burst_share) const;
  double watch_events(double burst_share) const;
  double stored_bytes() const;

  size_t api_servers = 0;
  std::vector<Resource> resources;  // indexed by type
  double lease_updates = 0, node_updates = 0;
  double pod_starts = 0;  // during a burst
  double consistent_lists = 0, lease_expiries = 0;
};

// Evenly spaced arrivals. With a cycle, they occur only during the burst of each cycle. Times are in seconds.
struct Arrivals {
  double time_of(uint64_t number) const;

  double rate = 0;
  double start = 0;
  double cycle = 0;
};

// Measures latencies from the scheduled time of each request. Times are from monotonic_nanos().
class LatencyLimit {
 public:
  explicit LatencyLimit(int64_t limit_ms) : limit_(limit_ms * 1'000'000) {}
  void ignore_scheduled_before(int64_t time) { ignore_before_ = time; }
  void add(int64_t scheduled, int64_t now);
  bool within(int64_t nanos) const { return nanos < limit_; }
  // Returns true once the p99 of `planned` samples can no longer be within the limit.
  bool missed(double planned) const { return static_cast<double>(late_) > planned / 100; }
  double quantile_ms(double q) { return latencies_.quantile_ms(q); }

 private:
  int64_t limit_, ignore_before_ = 0;
  uint64_t late_ = 0;
  Latencies latencies_;
};

// Returns the first acknowledged revision in (after, until] that was not received, or 0. Both lists are sorted.
int64_t first_missing(const std::vector<int64_t>& acknowledged, const std::vector<int64_t>& received, int64_t after,
                      int64_t until);

// What the parts of the generator observe during one run.
struct Observations {
  void fail(const std::string& reason) {
    if (failure.empty()) failure = reason;
  }

  LatencyLimit write_latency{50}, event_delay{100};
  Latencies list_latency;
  uint64_t writes = 0, failed_compares = 0, retries = 0, list_timeouts = 0;
  uint64_t watched_writes = 0, watch_events = 0, watch_bytes = 0, listed_bytes = 0, watches_resumed = 0;
  int64_t revision = 0;  // the highest in any response
  // The latest scheduled time of any completed write, and of any that completed within the limit.
  int64_t newest_write = 0, newest_timely_write = 0;
  bool failover = false;  // The leader is being killed, so connections may break.
  std::string failure;
};

}  // namespace fairlead::bench
