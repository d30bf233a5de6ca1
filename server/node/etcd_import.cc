#include "server/node/etcd_import.h"

#include <string>
#include <utility>

namespace fairlead::node {

void EtcdImport::on_log_recovered(const raft::HardState& hard_state) {
  if (replica_.config.import.move_etcd_files) imported_ = hard_state;
}

// Returns whether etcd would break a promise if it started on its own files after this write. A higher term without a
// vote promises nothing.
bool EtcdImport::outdates_etcd(const raft::Ready& ready) const {
  const bool votes = ready.hard_state && ready.hard_state->vote.value != 0 && ready.hard_state != imported_;
  return votes || !ready.to_append.empty() || ready.truncate_from || ready.log_reset;
}

bool EtcdImport::move_etcd_files() {
  if (const Status status = replica_.config.import.move_etcd_files(); !status.is_ok()) {
    replica_.fatal(Status(status.code(), "cannot move etcd's files aside: " + std::string(status.message())));
    return false;
  }
  imported_.reset();
  return true;
}

void EtcdImport::on_hashes_equal() {
  if (!std::exchange(is_recent_, false)) return;
  replica_.logger().info("all members run Fairlead and have equal hashes; the migration from etcd is complete");
  replica_.config.import.on_hashes_equal();
}

}  // namespace fairlead::node
