// Records this member's requests, log syncs and revision every five seconds, and keeps the last hour in memory.
#pragma once

#include <deque>

#include "base/lifetime.h"
#include "proto/console.pb.h"
#include "server/diagnosis/metrics.h"
#include "server/telemetry/request_log.h"

namespace fairlead::console {

constexpr io::Nanos kSampleInterval = 5 * io::kSecond;
constexpr size_t kSamplesMax = 720;

class Sampler {
 public:
  struct Window {
    int64_t revision = INT64_MAX;  // the revision at its start
    double seconds = 0;
  };

  Sampler(io::Loop& loop, const node::Node& node, const telemetry::RequestLog& requests)
      : loop_(loop), node_(node), requests_(requests) {
    sample();
  }

  fairleadpb::SamplesResponse samples_after(int64_t unix_ms) const;
  // Returns the part of the last minute whose writes are not compacted.
  Window write_window() const;

 private:
  void sample();

  io::Loop& loop_;
  const node::Node& node_;
  const telemetry::RequestLog& requests_;
  diagnosis::Metrics::Histogram previous_requests_, previous_syncs_;
  std::deque<fairleadpb::SamplesResponse::Sample> samples_;
  std::deque<std::pair<io::Nanos, int64_t>> revisions_;
  Lifetime lifetime_;
};

}  // namespace fairlead::console
