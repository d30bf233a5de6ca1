// The audit log of a member. It collects lines in memory, and a worker appends them to the files, or writes them
// to standard output.
//
// If the disk is full or stalls, the lines wait. Above kBufferBytesMax, new lines are dropped and counted, and a line
// with their number marks the gap. A strict log reports is_failing() much earlier, so that no new work is accepted.
//
// Waiting lines are lost if the member stops. Their number is kept as the size of the lock file, which needs no space
// on a full disk, so that the next process marks the gap.
//
// Threads: event loop only.
#pragma once

#include <functional>
#include <memory>
#include <string>

#include "base/lifetime.h"
#include "server/audit/files.h"
#include "server/audit/line.h"
#include "server/audit/repeats.h"
#include "server/io/io.h"

namespace fairlead::audit {

constexpr size_t kBufferBytesMax = 8 << 20;
constexpr size_t kStrictBufferBytesMax = 4 * kBufferBytesMax;  // has room for the calls that are in progress
constexpr io::Nanos kStallTime = 5 * io::kSecond;
constexpr size_t kSearchesMax = 4;
constexpr io::Nanos kSearchTime = 2 * io::kSecond;
constexpr io::Nanos kSummaryInterval = 10 * io::kSecond;

struct Options {
  std::string path;  // empty: there is no audit log
  uint64_t bytes_max = 256 << 20;
  Events events = kDefaultEvents;
  bool strict = false;
  // If it is set, it receives the lines instead of the files. It runs on a worker, and removes what it has written.
  std::function<Status(std::string_view& lines)> write_to_stream = {};
};

class Log {
 public:
  struct Stats {
    uint64_t lines = 0, dropped_lines = 0, summarized_calls = 0, write_errors = 0, searches_rejected = 0;
  };

  // A job on `workers` may block for any time.
  Log(const io::World& world, io::Workers& workers, Options options);

  Status open();  // blocks, and fails if the file cannot be written
  void append(std::string_view line);
  // For a call that had no effect. `group` is the same for the retries of a client (repeats.h).
  void append_rejection(std::string_view group, std::string_view line);
  void flush(std::function<void()> done);  // `done` runs once all lines are written, or a write has failed
  // `visit` runs on a worker. `done` may run synchronously, and does not run while the disk is stalled. Its status says
  // why lines may have been missed.
  void search(VisitLine visit, io::Nanos time_limit, std::function<void(const Status&)> done);

  // Returns whether the last write failed, the current one is stalled, or the buffer is full.
  bool is_failing() const;
  size_t buffered_bytes() const { return buffer_.size() + (batch_ ? batch_->lines.size() : 0); }
  const std::string& oldest_time() const {
    return oldest_time_;
  }  // as of the last write or search; empty without lines in files
  const Options& options() const { return options_; }
  const Stats& stats() const { return stats_; }

 private:
  struct Batch {
    std::string lines;  // unchanged while a worker has the batch
    size_t written = 0;
    int64_t gap_lines = 0;
    std::string gap_marker;          // follows the lines
    std::shared_ptr<io::File> lock;  // The worker may replace it.
    Status status, warning;
    std::string oldest_time;

    Status write_with(const std::function<Status(std::string_view&)>& write);
    void write_to(const Files& files, bool had_failed);
  };
  void write_summaries();
  void schedule_write(io::Nanos delay);
  void write();
  void on_written();

  io::World world_;
  io::Workers& workers_;
  const Options options_;
  const Files files_;
  std::shared_ptr<io::File> lock_;
  std::string buffer_;
  std::shared_ptr<Batch> batch_;  // null unless a write is in progress
  io::Nanos batch_started_ = 0;
  bool is_scheduled_ = false;
  bool has_failed_ = false;
  int64_t gap_lines_ = 0;  // dropped since the last line that marked a gap
  Repeats repeats_;
  bool has_summary_timer_ = false;
  std::string oldest_time_;
  size_t searches_ = 0;
  std::function<void()> on_flushed_;
  Stats stats_;
  Lifetime lifetime_;
};

}  // namespace fairlead::audit
