// Presents an archive as a source of replication, for a standby that has no network path to its primary.
#pragma once

#include "ctl/archive/replay.h"
#include "server/replicator/source.h"

namespace fairlead::archive {

class ArchiveSource final : public replicator::Source {
 public:
  struct Options {
    std::string dir, name;
    std::optional<backup::Key> key;
    std::function<int64_t()> unix_ms;
  };

  ArchiveSource(replicator::Environment& env, backup::Store& store, Options options)
      : env_(env), catalog_(store), options_(std::move(options)) {}

  Result<ClusterStatus> status() override;
  Status stream(const ClusterStatus& source, const ClusterStatus& target, int64_t from,
                const replicator::Consumer& consumer) override;
  Result<ClusterStatus> change_role(const replicator::RoleRequest&) override { return needs_cluster(); }
  Result<int64_t> compare_keys(replicator::Connection&) override { return needs_cluster(); }
  Status compare(replicator::Connection&, int64_t) override { return needs_cluster(); }
  bool isolated() override { return false; }

 private:
  static Status needs_cluster() {
    return failed_precondition("this needs a connection to the primary, not its archive");
  }
  Status refresh();
  Result<Cursor> start(const ClusterStatus& target, int64_t from);
  Status wait_for_files(Cursor& cursor, const replicator::Consumer& consumer);

  replicator::Environment& env_;
  Catalog catalog_;
  const Options options_;
  std::vector<Generation> generations_;  // those with a base backup; not empty after refresh()
  std::string damaged_;                  // the directory of the last generation that could not be read
};

}  // namespace fairlead::archive
