#include "server/console/sampler.h"

#include "server/node/node.h"

namespace fairlead::console {
namespace {

// Summarizes the observations since the last call. Each bucket's bound is twice the previous one.
void summarize(std::span<const uint64_t> buckets, double bound, diagnosis::Metrics::Histogram& previous,
               fairleadpb::SamplesResponse::Operations& out) {
  diagnosis::Metrics::Histogram total;
  for (const uint64_t count : buckets) {
    total.count += static_cast<double>(count);
    total.counts[bound] = total.count;
    bound *= 2;
  }
  const diagnosis::Metrics::Histogram recent = total.since(previous);
  previous = std::move(total);
  out.set_count(static_cast<uint64_t>(recent.count));
  out.set_p50_micros(static_cast<uint64_t>(recent.quantile(0.5) * 1e6));
  out.set_p99_micros(static_cast<uint64_t>(recent.quantile(0.99) * 1e6));
}

}  // namespace

void Sampler::sample() {
  constexpr size_t kRevisionsMax = 60 * io::kSecond / kSampleInterval;
  if (samples_.size() == kSamplesMax) samples_.pop_front();
  auto& added = samples_.emplace_back();
  added.set_unix_ms(loop_.wall_ms());
  summarize(requests_.latency().counts, requests_.latency().first_bound, previous_requests_, *added.mutable_requests());
  summarize(node_.log().stats().sync_buckets, storage::kSyncBucketsSeconds[0], previous_syncs_, *added.mutable_syncs());
  if (revisions_.size() == kRevisionsMax) revisions_.pop_front();
  // A starting member replays old writes, which are not part of the current rate.
  if (node_.published()) revisions_.emplace_back(loop_.now(), node_.keyspace().revision());
  loop_.add_timer(loop_.now() + kSampleInterval, lifetime_.guard([this] { sample(); }));
}

fairleadpb::SamplesResponse Sampler::samples_after(int64_t unix_ms) const {
  fairleadpb::SamplesResponse response;
  for (const auto& one : samples_)
    if (one.unix_ms() > unix_ms) *response.add_samples() = one;
  return response;
}

Sampler::Window Sampler::write_window() const {
  for (const auto& [time, revision] : revisions_)
    if (revision >= node_.keyspace().compact_revision())
      return {revision, static_cast<double>(loop_.now() - time) / 1e9};
  return {};
}

}  // namespace fairlead::console
