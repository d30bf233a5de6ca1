// Periodically verifies every byte of the data files in use, so that damage is found while other members still have the
// data. Like all code that reads these files, it records damage in Store::damages().
//
// A pass covers the files that exist when it starts. The scrubber does not hold on to a file between reads, so it never
// prevents disk space from being freed. Files that are deleted during the pass are skipped.
//
// Threads: the event loop; one piece at a time is read by a worker.
#pragma once

#include <deque>
#include <memory>

#include "base/lifetime.h"
#include "server/io/io.h"
#include "server/storage/store.h"

namespace fairlead::storage {

constexpr io::Nanos kFirstScrub = 600 * io::kSecond;  // delay before the first pass, or `interval` if that is shorter

struct ScrubberOptions {
  io::Nanos interval = 0;  // delay between passes; 0 disables scrubbing
  uint64_t bytes_per_second = 8 << 20;
  uint64_t piece_bytes = 256 << 10;  // approximate, because blocks are not split
};

struct ScrubberStats {
  uint64_t passes = 0;  // completed
  uint64_t bytes_read = 0;
  uint64_t bytes_remaining = 0;  // in the current pass
};

class Scrubber {
 public:
  Scrubber(const io::World& world, const Store& store, const ScrubberOptions& options)
      : world_(world), store_(store), options_(options) {}

  void start();
  void stop() { lifetime_.cancel_callbacks(); }
  const ScrubberStats& stats() const { return stats_; }

 private:
  struct File;
  void begin_pass();
  void read_piece();
  void on_piece(uint64_t from);  // called after the read that began at offset `from`
  void after(io::Nanos delay, void (Scrubber::*step)());

  const io::World world_;  // the I/O interfaces
  const Store& store_;
  const ScrubberOptions options_;
  std::deque<std::shared_ptr<File>> files_;  // remaining in this pass; the first is being read
  ScrubberStats stats_;
  Lifetime lifetime_;  // disables pending callbacks on destruction
};

}  // namespace fairlead::storage
