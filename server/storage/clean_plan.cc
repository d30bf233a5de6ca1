#include "server/storage/clean_plan.h"

#include <algorithm>

namespace fairlead::storage {

namespace {

using Segments = std::vector<SegmentInfo>;

bool deader(const SegmentInfo& a, const SegmentInfo& b) {
  // a.dead / a.size > b.dead / b.size without division; sizes are below 2^40.
  return static_cast<__uint128_t>(a.dead_bytes) * b.size_bytes > static_cast<__uint128_t>(b.dead_bytes) * a.size_bytes;
}

CleanPlan make(const Segments& all, size_t from, size_t to) {
  CleanPlan plan;
  for (size_t i = from; i < to; ++i) {
    plan.segments.push_back(all[i].number);
    plan.bytes += all[i].size_bytes;
  }
  return plan;
}

// Around the deadest one, as far as what is worth cleaning too fits into the same output.
std::optional<CleanPlan> deadest(const Segments& all, uint64_t output_bytes_max, uint64_t percent,
                                 const auto& eligible) {
  size_t best = all.size();
  for (size_t i = 0; i < all.size(); ++i)
    if (eligible(all[i]) && all[i].dead.count() > 0 && (best == all.size() || deader(all[i], all[best]))) best = i;
  if (best == all.size()) return std::nullopt;
  size_t from = best, to = best + 1;
  uint64_t live = live_uncompressed_bytes(all[best]);
  auto joins = [&](size_t i) {
    const SegmentInfo& s = all[i];
    return s.kind == all[best].kind && eligible(s) && s.dead.count() > 0 &&
           s.dead_bytes * 100 >= percent * s.size_bytes && live + live_uncompressed_bytes(s) <= output_bytes_max;
  };
  for (bool more = true; more;) {
    more = false;
    if (from > 0 && joins(from - 1)) live += live_uncompressed_bytes(all[--from]), more = true;
    if (to < all.size() && joins(to)) live += live_uncompressed_bytes(all[to++]), more = true;
  }
  return make(all, from, to);
}

std::optional<CleanPlan> small_neighbours(const Segments& all, uint64_t output_bytes_max, size_t segments_min,
                                          const auto& eligible) {
  for (size_t to = all.size(); to >= segments_min; --to) {
    uint64_t sum = 0, largest = 0;
    size_t best = to;
    for (size_t from = to; from > 0;) {
      const SegmentInfo& s = all[--from];
      sum += s.uncompressed_bytes();
      largest = std::max(largest, s.uncompressed_bytes());
      if (s.kind != all[to - 1].kind || !eligible(s) || sum > output_bytes_max) break;
      if (to - from >= segments_min && largest <= sum - largest) best = from;
    }
    if (best < to) return make(all, best, to);
  }
  return std::nullopt;
}

// The first eligible segment, and those after it that fit into the same output.
std::optional<CleanPlan> first_run(const Segments& all, uint64_t output_bytes_max, const auto& eligible) {
  const auto from = static_cast<size_t>(std::find_if(all.begin(), all.end(), eligible) - all.begin());
  if (from == all.size()) return std::nullopt;
  size_t to = from + 1;
  for (uint64_t live = live_uncompressed_bytes(all[from]); to < all.size(); ++to) {
    live += live_uncompressed_bytes(all[to]);
    if (all[to].kind != all[from].kind || !eligible(all[to]) || live > output_bytes_max) break;
  }
  return make(all, from, to);
}

}  // namespace

uint64_t live_bytes(const SegmentInfo& s) { return s.size_bytes - std::min(s.dead_bytes, s.size_bytes); }

uint64_t live_uncompressed_bytes(const SegmentInfo& s) {
  if (s.saved_bytes == 0) return live_bytes(s);
  return s.uncompressed_bytes() / s.records * (s.records - s.dead.count());
}

DeadShare dead_share(const SharedManifest& manifest) {
  DeadShare out;
  for (const SegmentInfo& s : manifest.segments) {
    out.bytes += s.size_bytes;
    out.dead_bytes += std::min(s.dead_bytes, s.size_bytes);
  }
  return out;
}

std::optional<CleanPlan> plan_clean(const SharedManifest& manifest, const CleanerOptions& options,
                                    uint64_t output_bytes_max, const std::set<uint64_t>& damaged, uint64_t below,
                                    uint64_t compress_below) {
  auto eligible = [&](const SegmentInfo& s) { return !damaged.count(s.number); };
  auto to_compress = first_run(manifest.segments, output_bytes_max, [&](const SegmentInfo& s) {
    return eligible(s) && s.compressible && s.number < compress_below;
  });
  if (below != 0) {
    auto plan = deadest(manifest.segments, output_bytes_max, 0,
                        [&](const SegmentInfo& s) { return eligible(s) && s.number < below; });
    // Compressing a large store takes long, so newer segments are cleaned as usual in the meantime.
    if (plan || !to_compress) return plan;
  }
  const DeadShare share = dead_share(manifest);
  if (share.dead_bytes >= options.dead_bytes_min && share.at_least(options.dead_percent_min))
    if (auto plan = deadest(manifest.segments, output_bytes_max, options.dead_percent_min, eligible)) return plan;
  if (to_compress) return to_compress;
  return small_neighbours(manifest.segments, output_bytes_max, std::max<size_t>(options.join_segments_min, 2),
                          eligible);
}

}  // namespace fairlead::storage
