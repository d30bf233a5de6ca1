// Keeps an archive current, as a state machine: it continues the newest generation of its source's timeline, starts a new
// one when needed, and maintains the files. The store has all of its state.
//
//   kAttaching -> kFirstBase -> kRecording <-> kRenewing
//
// kAttaching goes straight to kRecording if a generation can be continued. When a recorder ends, its phase ends too.
#pragma once

#include <list>

#include "base/backoff.h"
#include "ctl/backup/contents/contents.h"
#include "ctl/backup/archiver/recorder.h"

namespace fairlead::archive {

class Archiver {
 public:
  struct Options {
    std::string root;  // PREFIX/NAME/
    int64_t base_interval_ms = 0;
    int64_t window_ms = 0;  // 0 keeps everything
    // Returns the encryption key. It is called again and again, and a new key starts a generation.
    std::function<std::optional<backup::Key>()> read_key = {};
    bool unencrypted = false;  // An encrypted archive may be continued without a key.
  };
  struct Report {
    int64_t first_ms = 0, last_ms = 0, last_gap_ms = 0;
    int64_t gaps = 0;
    int64_t other_histories = 0;  // current timelines in the archive besides the source's
    uint64_t bytes = 0;
  };

  Archiver(Session& session, Options options) : session_(session), options_(std::move(options)) {}

  void read_lag();  // Takes the lag from the store, so that a restart does not reset it. Call it before run().
  Status run();     // Returns when the session stops, or after an error in the settings.
  Report report();  // thread-safe

 private:
  enum class Phase : uint8_t {
    kAttaching,  // looks for a generation to continue
    kFirstBase,  // `next_` takes a base backup, and nothing records changes yet
    kRecording,  // `current_` records changes
    kRenewing,   // `current_` keeps recording while `next_` takes a base backup, so that their windows overlap
  };

  void enter(Phase phase);
  bool has_news() const;
  bool check_is_due();
  Status collect_recorders();
  Status check();
  Status attach(const Contents& contents);
  Status supervise(const Contents& contents);
  Result<ClusterStatus> source_status();
  Status record_timeline(const ClusterStatus& source);
  Status check_encryption(const std::vector<Generation>& all) const;
  bool other_archiver_is_active(const Generation& generation, int64_t source_revision);
  bool needs_base(const Generation& generation);
  Status start_base(const std::vector<Generation>& all);
  void maintain(const Contents& contents);
  Status remove_files(const Contents& contents);
  Status scrub(const Generation& generation);
  void on_damage(const Generation& generation);
  void publish(const Contents& contents);
  int64_t now() const { return session_.env.now_ms(); }
  std::string key_id() const { return key_ ? key_->id() : ""; }

  Session& session_;
  const Options options_;
  const std::unique_ptr<backup::Store> store_ = session_.open_store();
  const std::shared_ptr<replicator::Source> source_ = session_.open_source();
  Catalog catalog_{*store_};
  Phase phase_ = Phase::kAttaching;
  std::unique_ptr<Recorder> current_, next_;
  std::list<std::unique_ptr<Recorder>> retired_;
  std::optional<backup::Key> key_;
  std::string unusable_;  // the directory of a generation that must not be continued
  bool attached_before_ = false;
  std::string diverged_;              // the generation whose last revision the source no longer has
  bool replaced_unreadable_ = false;  // If the new generation cannot be read either, another one would not help.
  uint64_t timeline_ = 0;             // the source's, once it has responded
  uint64_t recorded_timeline_ = 0;    // the last one that is known to have a record in the store
  std::vector<TimelineRecord> records_;

  // Monotonic times.
  int64_t checked_at_ = 0, check_at_ = 0, base_at_ = 0, removal_at_ = 0, scrub_at_ = 0, sweep_at_ = 0, records_at_ = 0;
  uint64_t activity_ = 0;  // the session's uploads of changes and errors, as of the last check
  int quiet_checks_ = 0;
  Backoff<int64_t> base_backoff_{1000, 300'000}, removal_backoff_{60'000, 6 * 3'600'000};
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
