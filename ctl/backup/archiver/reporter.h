// Summarizes an archive for the archiver's metrics and status page.
#pragma once

#include "ctl/backup/archiver/session.h"
#include "ctl/backup/contents/contents.h"

namespace fairlead::archive {

struct Report {
  int64_t first_ms = 0, last_ms = 0, last_gap_ms = 0;
  int64_t gaps = 0;
  int64_t other_histories = 0;  // current timelines in the archive besides the source's
  uint64_t bytes = 0;
};

class Reporter {
 public:
  explicit Reporter(Session& session) : session_(session) {}

  // `timeline` is the source's, or 0 if it has not responded yet.
  void update(const Contents& contents, uint64_t timeline, const std::optional<backup::Key>& key);
  void note_damage();
  Report report();  // thread-safe

 private:
  Session& session_;
  std::mutex mutex_;
  Report report_;
};

}  // namespace fairlead::archive
