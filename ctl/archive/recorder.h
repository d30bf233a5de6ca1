// Copies the source's change stream into one generation, on its own thread.
#pragma once

#include "ctl/archive/uploader.h"

namespace fairlead::archive {

// Source errors get the reason ClusterUnavailable if a retry may help, and otherwise InvalidArgument.
Status source_error(const Status& status);

class Recorder {
 public:
  // With block 1 as `next`, it begins with a base backup.
  Recorder(Session& session, const std::string& dir, const Header& next);
  ~Recorder();

  const std::string& dir() const { return dir_; }
  bool has_base() const { return uploader_.has_base(); }
  void retire() { retiring_ = true; }  // Ends at the next consistent point.
  bool done() const { return done_; }
  // Waits for the end. Returns kDataLoss if the source can no longer continue the generation.
  Status result();

 private:
  Status run();
  Status stream(replicator::Source& source);
  Status consume(const replicator::Chunk& chunk);
  bool ending() const { return retiring_ || session_.stopping; }

  Session& session_;
  const std::string dir_;
  Uploader uploader_;
  ClusterStatus position_;
  std::string partial_;  // the records of an incomplete revision
  Status end_;           // why the stream must not be retried
  std::atomic<bool> retiring_ = false, done_ = false;
  std::thread thread_;
};

}  // namespace fairlead::archive
