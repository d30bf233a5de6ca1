#include "bench/kubernetes/kubernetes_workload.h"

#include <algorithm>
#include <cmath>

namespace fairlead::bench {

Workload Workload::for_nodes(uint64_t nodes) {
  const auto n = static_cast<double>(nodes);
  // The arguments are the values for 5,000, 100,000 and 1,000,000 nodes.
  const auto interpolate = [n](double small, double medium, double large) {
    if (n <= 100'000) return std::lerp(small, medium, std::max(0.0, (n - 5'000) / 95'000));
    return std::lerp(medium, large, std::min(1.0, (n - 100'000) / 900'000));
  };
  const auto whole = [](double value) { return static_cast<uint64_t>(std::llround(value)); };
  const double scale = std::min(1.0, n / 5'000);
  Workload w;
  w.api_servers = whole(interpolate(3, 6, 5));
  w.resources.assign(kResourceTypes, {10, 1'000});
  w.resources[kPods] = {whole(scale * interpolate(150'000, 900'000, 1'000'000)),
                        whole(interpolate(10'000, 10'000, 4'000))};
  w.resources[kNodes] = {nodes, 5'000};
  w.resources[kNodeLeases] = {nodes, 500};
  w.resources[kEvents] = {whole(scale * interpolate(100'000, 1'700'000, 123'000)), 700};
  w.lease_updates = n / 10;
  w.node_updates = n / 300;
  w.pod_starts = scale * interpolate(100, 500, 1'000);
  w.consistent_lists = scale * 50;
  w.lease_expiries = scale;
  return w;
}

double Workload::writes(double burst_share) const {
  return lease_updates + node_updates + burst_share * pod_starts * (kWritesPerPod + kEventsPerPod);
}

double Workload::watch_events(double burst_share) const {
  return (lease_updates + node_updates + burst_share * pod_starts * kWritesPerPod) * static_cast<double>(api_servers);
}

double Workload::stored_bytes() const {
  uint64_t total = 0;
  for (const Resource& resource : resources) total += resource.objects * resource.bytes;
  return static_cast<double>(total);
}

double Arrivals::time_of(uint64_t number) const {
  const double active = (static_cast<double>(number) + 0.5) / rate;
  if (cycle == 0) return start + active;
  const double bursts = std::floor(active / (cycle * kBurstShare));
  return start + active + cycle * (kBurstStart + bursts * (1 - kBurstShare));
}

void LatencyLimit::add(int64_t scheduled, int64_t now) {
  if (scheduled < ignore_before_) return;
  latencies_.add(now - scheduled);
  if (!within(now - scheduled)) ++late_;
}

int64_t first_missing(const std::vector<int64_t>& acknowledged, const std::vector<int64_t>& received, int64_t after,
                      int64_t until) {
  auto next = received.begin();
  for (int64_t revision : acknowledged) {
    if (revision <= after || revision > until) continue;
    while (next != received.end() && *next < revision) ++next;
    if (next == received.end() || *next != revision) return revision;
  }
  return 0;
}

}  // namespace fairlead::bench
