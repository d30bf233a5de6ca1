// Tracks a member whose data was imported from etcd's directory (docs/decisions/0044-replacing-etcd-in-place.md). etcd can
// start on its files again until this member writes a vote, an entry or a snapshot.
#pragma once

#include <optional>

#include "server/node/replica.h"

namespace fairlead::node {

class EtcdImport {
 public:
  explicit EtcdImport(Replica& replica) : replica_(replica) {}

  void on_log_recovered(const raft::HardState& hard_state);
  bool etcd_can_start() const { return imported_.has_value(); }
  // Both move etcd's files aside if the write would outdate them, and return false after a fatal error.
  bool before_write(const raft::Ready& ready) { return !imported_ || !outdates_etcd(ready) || move_etcd_files(); }
  bool before_snapshot() { return !imported_ || move_etcd_files(); }

  // The import is recent until this member has seen equal hashes on all members.
  bool is_recent() const { return is_recent_; }
  void on_hashes_equal();

 private:
  bool outdates_etcd(const raft::Ready& ready) const;
  bool move_etcd_files();

  Replica& replica_;
  std::optional<raft::HardState> imported_;  // the term and vote that this process started with
  bool is_recent_ = replica_.config.import.is_recent;
};

}  // namespace fairlead::node
