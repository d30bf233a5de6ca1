// Copies the source's change stream into one generation, on its own thread.
#pragma once

#include "ctl/backup/archiver/uploader.h"
#include "ctl/stream/position.h"

namespace fairlead::archive {

class Recorder {
 public:
  // With block 1 as `next`, it begins with a base backup.
  Recorder(Session& session, const std::string& dir, const Header& next, const std::optional<backup::Key>& key);
  ~Recorder();

  const std::string& dir() const { return dir_; }
  const std::string& key_id() const { return key_id_; }
  bool has_base() const { return uploader_.has_base(); }
  void retire() { retiring_ = true; }  // Ends at the next consistent point.
  bool done() const { return done_; }
  // Waits for the end. Returns kDataLoss if the source can no longer continue the generation, and
  // err_source_demoted() once it has copied the last writes of a demoted source.
  Status result();

 private:
  Status run();
  Status stream(replicator::Source& source);
  Status consume(const replicator::Chunk& chunk);
  Status consume_demoted(replicator::Chunk chunk);
  replicator::Position resume_point() const {
    return {position_.revision(), position_.checksum(), position_.applied_index()};
  }
  bool ending() const { return retiring_ || session_.stopping; }

  Session& session_;
  const std::string dir_, key_id_;
  Uploader uploader_;
  ClusterStatus position_;
  bool in_base_;         // No consistent point has been read yet.
  std::string partial_;  // the records of an incomplete revision
  Status end_;           // why the stream must not be retried
  std::atomic<bool> retiring_ = false, done_ = false;
  std::unique_ptr<replicator::Thread> thread_;
};

}  // namespace fairlead::archive
