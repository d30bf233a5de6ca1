// Implements --fairlead-limits-file: applies the file to a member, and reads it again every second.
//
// Threads: event loop only. The file is read and parsed on `workers`.
#pragma once

#include <string>

#include "base/lifetime.h"
#include "server/limits/rate_limiter.h"
#include "server/telemetry/metrics_page.h"

namespace fairlead::limits {

class LimitsFile {
 public:
  struct Options {
    std::string path;
    bool compacts_automatically = false;
  };

  LimitsFile(const io::World& world, io::Workers& workers, node::Node& node, RateLimiter& rates, Options options)
      : world_(world), workers_(workers), node_(node), rates_(rates), options_(std::move(options)) {}

  // Blocks until the limits are in force. Unlike later reads, it fails if the file is missing or invalid.
  Status open();
  void add_metrics(telemetry::Page& page) const;

 private:
  void schedule_read();
  void on_read(const Result<std::string>& text);
  void apply(const Result<Limits>& limits);
  void check_compaction();
  void add_quota_metrics(telemetry::Page& page) const;

  io::World world_;
  io::Workers& workers_;
  node::Node& node_;
  RateLimiter& rates_;
  const Options options_;
  std::string handled_;    // the contents or the read error that were applied or reported last
  std::string last_read_;  // the same for the last read
  uint32_t hash_ = 0;
  bool is_valid_ = true;
  int64_t compact_revision_ = 0;
  io::Nanos compacted_at_ = 0;
  bool lacks_compaction_ = false;
  Lifetime lifetime_;
};

// Blocks. It lets a process check the file before it changes its data directory.
Result<Limits> read_limits_file(io::Disk& disk, const std::string& path);

}  // namespace fairlead::limits
