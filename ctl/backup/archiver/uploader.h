// Collects a generation's entries in blocks, and uploads them on its own thread, so that a slow store does not interrupt
// the consistent points.
#pragma once

#include <atomic>
#include <deque>
#include <mutex>

#include "ctl/backup/archiver/session.h"
#include "ctl/backup/format/catalog.h"

namespace fairlead::archive {

class Uploader {
 public:
  Uploader(Session& session, std::string dir, Header next, std::optional<backup::Key> key);
  ~Uploader() { std::ignore = finish(); }

  // Blocks while the queue is full. Returns kAlreadyExists if another program has changed the generation.
  Status add(const state::Batch& batch, const ClusterStatus& position);
  void flush();     // Starts uploading what was added.
  Status finish();  // Waits for that. It retries until the session stops.
  bool has_base() const { return has_base_; }

 private:
  struct Pending {
    Header header;
    std::string entries;
    int64_t due_at = 0;
    int64_t safe_at = 0;  // the value for the session while this block is the oldest
    bool sealed = false;
    bool has_changes = false;
  };

  void append(const Entry& entry, bool continues);
  void append_idle_point();
  void wait(int64_t ms, const std::function<bool()>& condition);  // evaluates it under the lock
  void run();
  Status upload(backup::Store& store, Pending& block);

  Session& session_;
  const std::string dir_;
  const std::optional<backup::Key> key_;
  Header next_;  // Only the thread uses it.
  std::atomic<bool> has_base_;

  std::mutex mutex_;
  std::deque<Pending> queue_;
  size_t queued_bytes_ = 0;
  ClusterStatus position_;
  int64_t point_ms_ = 0, point_at_ = 0;          // the Unix and monotonic time of the newest consistent point
  int64_t stored_ms_ = 0, stored_revision_ = 0;  // the newest one that is in a block
  bool finishing_ = false;
  Status failure_;
  std::unique_ptr<replicator::Thread> thread_;
};

}  // namespace fairlead::archive
