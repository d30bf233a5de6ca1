// A standby, as seen by the one replicator that may currently write to it.
#pragma once

#include <functional>
#include <unordered_map>

#include "ctl/stream/cluster.h"
#include "server/state/batch.h"

namespace fairlead::replicator {

// The mod revisions of keys, by a 64-bit hash of the key.
using KeyRevisions = std::unordered_map<size_t, int64_t>;
inline size_t hash_of(std::string_view key) { return std::hash<std::string_view>()(key); }

class Target {
 public:
  Target(Connection& connection, uint64_t replicator) : connection_(connection), replicator_(replicator) {}

  uint64_t replicator() const { return replicator_; }
  const ClusterStatus& status() const { return status_; }  // as of the last successful call
  Status refresh() { return update(status_of(connection_)); }
  Status change_role(const RoleRequest& request) { return update(replicator::change_role(connection_, request)); }

  size_t request_bytes_max() const;
  // Sends a larger batch in fragments. ApplyRequest describes the other arguments.
  Status apply(const state::Batch& batch, int64_t source_revision, int64_t age_ms);

  Status for_each_key(int64_t revision, const std::function<Status(const mvccpb::KeyValue&)>& visit);  // without values
  Result<mvccpb::KeyValue> get(const std::string& key, int64_t revision);

 private:
  Status update(Result<ClusterStatus> status);
  Result<etcdserverpb::RangeResponse> range(etcdserverpb::RangeRequest request, int64_t revision);

  Connection& connection_;
  const uint64_t replicator_;
  ClusterStatus status_;
};

}  // namespace fairlead::replicator
