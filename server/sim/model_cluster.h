// A cluster without members, for tests of what administrators do with whole clusters. It has one key, and serves the
// replication API with the real rules for roles and timelines.
#pragma once

#include <vector>

#include "ctl/stream/cluster.h"
#include "server/state/replication.h"

namespace fairlead::sim {

class ModelCluster {
 public:
  struct Write {
    int64_t revision = 0;
    std::string value;  // Each write has its own.
    bool operator==(const Write&) const = default;
  };
  using Writes = std::vector<Write>;

  // `ancestry` ends with the cluster's own timeline.
  ModelCluster(Ancestry ancestry, Writes writes, std::function<int64_t()> unix_ms);

  Status invoke(std::string_view method, const google::protobuf::MessageLite& request,
                google::protobuf::MessageLite& response);
  void put(std::string value);
  void compact() { compact_revision_ = revision_; }

  bool accepts_writes() const { return running && replication_.primary(); }
  const state::Replication& replication() const { return replication_; }
  const Ancestry& ancestry() const { return ancestry_; }
  uint64_t timeline() const { return ancestry_.timeline(); }
  int64_t revision() const { return revision_; }
  Writes writes_until(int64_t revision) const;
  int64_t unix_ms() const { return unix_ms_() + clock_error_ms; }

  bool running = true;
  bool reachable = true;
  bool has_v2_writes = false;
  uint64_t users = 0;
  int64_t clock_error_ms = 0;  // also of the programs that run beside it

 private:
  replicator::ClusterStatus status() const;
  Result<fairleadpb::ReadChangesResponse> read_changes(const fairleadpb::ReadChangesRequest& request) const;
  Status apply(const fairleadpb::ApplyRequest& request);
  Status change_role(const replicator::RoleRequest& request);
  etcdserverpb::RangeResponse range(const etcdserverpb::RangeRequest& request) const;
  etcdserverpb::HashKVResponse hash(const etcdserverpb::HashKVRequest& request) const;

  const std::function<int64_t()> unix_ms_;
  Ancestry ancestry_;
  state::Replication replication_;
  Writes writes_;
  int64_t revision_, compact_revision_ = -1;
  uint64_t index_ = 1;
};

}  // namespace fairlead::sim
