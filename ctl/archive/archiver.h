// Keeps an archive current: continues its newest generation, starts a new one when needed, and maintains the files. The
// store has all of its state.
#pragma once

#include <list>

#include "ctl/archive/recorder.h"

namespace fairlead::archive {

class Archiver {
 public:
  struct Options {
    std::string root;  // PREFIX/NAME/
    int64_t base_interval_ms = 0;
    int64_t window_ms = 0;  // 0 keeps everything
  };
  struct Report {
    int64_t first_ms = 0, last_ms = 0, last_gap_ms = 0;
    int64_t gaps = 0;
    uint64_t bytes = 0;
  };

  Archiver(Session& session, Options options) : session_(session), options_(std::move(options)) {}

  Status run();     // Returns when the session stops, or after an error in the settings.
  Report report();  // thread-safe

 private:
  Status collect_recorders();
  Status check();
  Status attach(const std::vector<Generation>& all);
  Result<ClusterStatus> source_status();
  bool other_archiver_is_active(const Generation& generation, int64_t source_revision);
  bool needs_base(const Generation& generation);
  Status start_base(const std::vector<Generation>& all);
  Status maintain(const std::vector<Generation>& all);
  Status scrub(const Generation& generation);
  void publish(const std::vector<Generation>& all);
  int64_t now() const { return session_.env.now_ms(); }

  Session& session_;
  const Options options_;
  const std::unique_ptr<backup::Store> store_ = session_.open_store();
  const std::shared_ptr<replicator::Source> source_ = session_.open_source();
  Catalog catalog_{*store_};
  // `current_` keeps recording while `next_` takes a base backup, so their windows overlap.
  std::unique_ptr<Recorder> current_, next_;
  std::list<std::unique_ptr<Recorder>> retired_;
  std::string unusable_;  // the directory of a generation that must not be continued
  bool attached_before_ = false;
  uint64_t timeline_ = 0;  // the source's, once it has responded
  int64_t check_at_ = 0, base_at_ = 0, base_pause_ms_ = 0, scrub_at_ = 0, sweep_at_ = 0;
  std::unique_ptr<Cursor> scrubber_;

  // Set after another archiver has written to the same generation.
  struct Rival {
    std::string last_file;
    int64_t active_until = 0;
  };
  std::optional<Rival> rival_;

  std::mutex mutex_;
  Report report_;
};

}  // namespace fairlead::archive
