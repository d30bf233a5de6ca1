// Presents an archive as a source of replication, for a standby that has no network path to its primary.
#pragma once

#include "ctl/backup/contents/contents.h"
#include "ctl/backup/format/replay.h"
#include "ctl/stream/source.h"

namespace fairlead::archive {

class ArchiveSource final : public replicator::Source {
 public:
  struct Options {
    std::string dir, name;
    std::function<std::optional<backup::Key>()> read_key;  // It is called again when the archive has another key.
    std::function<int64_t()> unix_ms;
    uint64_t timeline = 0;  // for a target that is not a standby yet, if several histories are current
  };

  ArchiveSource(replicator::Environment& env, backup::Store& store, Options options)
      : env_(env), catalog_(store), options_(std::move(options)) {}

  void set_target(const ClusterStatus& target) override;
  Result<ClusterStatus> status() override;
  Status stream(const ClusterStatus& source, const ClusterStatus& target, int64_t from,
                const replicator::Consumer& consumer) override;
  Result<ClusterStatus> change_role(const replicator::RoleRequest&) override { return needs_cluster(); }
  Result<int64_t> compare_keys(replicator::Connection&) override { return needs_cluster(); }
  Status compare(replicator::Connection&, int64_t) override { return needs_cluster(); }

 private:
  static Status needs_cluster() {
    return failed_precondition("this needs a connection to the primary, not its archive");
  }
  Status refresh();
  Result<Stage> choose(const history::Inventory& inventory);
  Result<std::optional<backup::Key>> key_for(const std::string& id);
  Result<Cursor> start(const ClusterStatus& target, int64_t from);
  Status wait_for_files(Cursor& cursor, const replicator::Consumer& consumer);

  replicator::Environment& env_;
  Catalog catalog_;
  const Options options_;
  Ancestry target_;                          // empty until the target has followed a source
  std::map<std::string, backup::Key> keys_;  // all that the key file has had, by ID
  bool has_read_ = false;
  int64_t changed_at_ = env_.now_ms();  // when the last change was read; idle points do not count
  uint64_t warned_of_end_ = 0;
  std::vector<Generation> generations_;  // of the chosen timeline, with a base backup; not empty after refresh()
  std::string damaged_;                  // the directory of the last generation that could not be read
};

}  // namespace fairlead::archive
