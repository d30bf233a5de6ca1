// Maintains the files of an archive while it is recorded: merges small ones, reads them back to find damage, and removes
// what is no longer needed.
#pragma once

#include "ctl/backup/archiver/generation_policy.h"
#include "ctl/backup/archiver/reporter.h"

namespace fairlead::archive {

class Maintenance {
 public:
  // What the archiver is writing to. A directory is empty if there is no such recorder.
  struct InUse {
    uint64_t timeline = 0;
    std::string current, next;

    bool has(const Generation& g) const { return g.dir == current || g.dir == next; }
  };

  // A `window_ms` of 0 keeps everything.
  Maintenance(Session& session, Catalog& catalog, GenerationPolicy& policy, Reporter& reporter, std::string root,
              int64_t window_ms)
      : session_(session),
        catalog_(catalog),
        policy_(policy),
        reporter_(reporter),
        root_(std::move(root)),
        window_ms_(window_ms) {}

  // Reports its errors to the session. The steps are independent: a store may be too full to merge files, or may deny
  // deletions.
  void run(const Contents& contents, const InUse& in_use);

 private:
  Status scrub(const Generation& generation);
  Status remove_unneeded(const Contents& contents, const InUse& in_use);
  Status remove_expired(const Contents& contents, const InUse& in_use);
  void on_damage(const Generation& generation);
  int64_t now() const { return session_.env.now_ms(); }

  Session& session_;
  Catalog& catalog_;
  GenerationPolicy& policy_;
  Reporter& reporter_;
  const std::string root_;
  const int64_t window_ms_;
  int64_t removal_at_ = 0, scrub_at_ = 0, sweep_at_ = 0;
  Backoff<int64_t> removal_backoff_{60'000, 6 * 3'600'000};
  std::unique_ptr<Cursor> scrubber_;
};

}  // namespace fairlead::archive
