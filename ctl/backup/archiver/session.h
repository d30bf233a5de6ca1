// What the threads of an archiver share.
#pragma once

#include <atomic>
#include <map>
#include <mutex>

#include "ctl/backup/store/store.h"
#include "ctl/stream/source.h"

namespace fairlead::archive {

constexpr int64_t kIdleUploadMs = 60'000;

// Its functions and `env` must be thread-safe.
struct Session {
  replicator::Environment& env;
  const std::atomic<bool>& stopping;
  std::function<int64_t()> unix_ms = {};
  std::function<std::unique_ptr<backup::Store>()> open_store = {};
  std::function<std::shared_ptr<replicator::Source>()> open_source = {};
  int64_t upload_interval_ms = 0;

  // The store has every write that a primary had confirmed before this monotonic time. The lag counts from here.
  std::atomic<int64_t> safe_at = env.now_ms();
  std::atomic<size_t> queued_bytes = 0;
  std::atomic<uint64_t> errors = 0;
  std::atomic<uint64_t> change_uploads = 0;  // not counting blocks that only extend an idle time
  std::atomic<int64_t> uploaded_ms = 0;      // the Unix time of the last consistent point that was uploaded

  void report(const Status& error);  // Logs it unless it was logged within the last minute.
  std::string recent_error();

  std::mutex mutex = {};
  std::map<std::string, int64_t> reported_at = {};
};

// Source errors get the reason ClusterUnavailable if a retry may help, and otherwise InvalidArgument.
Status source_error(const Status& status);
Status err_source_demoted();
bool is_source_demoted(const Status& status);
bool is_transient(const Status& status);

}  // namespace fairlead::archive
