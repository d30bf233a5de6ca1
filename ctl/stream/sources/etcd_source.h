// Presents etcd 3.4 to 3.7 as a source of replication.
//
// Its cluster ID stands for the timeline. A demotion is a CORRUPT alarm whose member ID is the target's instance.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "ctl/stream/source.h"
#include "ctl/stream/sources/connection.h"
#include "ctl/stream/sources/stop_monitor.h"

namespace fairlead::ctl {

class EtcdSource final : public replicator::Source {
 public:
  EtcdSource(replicator::Environment& env, GrpcConnection& connection, bool drop_v2)
      : env_(env), connection_(connection), drop_v2_(drop_v2), monitor_(connection.options()) {}

  Result<replicator::ClusterStatus> status() override;
  Result<replicator::ClusterStatus> change_role(const replicator::RoleRequest& request) override;
  Status stream(const replicator::ClusterStatus& source, const replicator::ClusterStatus& target, int64_t from,
                const replicator::Consumer& consumer) override;
  Status compare(replicator::Connection& target, int64_t hashed) override;
  Result<int64_t> compare_keys(replicator::Connection& target) override;
  replicator::Answer rejects_writes() override;
  bool fence_stops_clients() override { return false; }
  replicator::Answer watch_members() override { return monitor_.watch(members_, !fences_.empty()); }
  replicator::Answer stopped() override { return monitor_.stopped(); }
  Status check_v2();

 private:
  class Stream;                                   // etcd_stream.cc
  using AuthVersion = std::pair<bool, uint64_t>;  // whether it is enabled, and its revision

  Result<pb::ResponseHeader> read_at(int64_t revision);  // Revision 0 is a linearizable read.
  Result<int64_t> compact_revision(int64_t known, int64_t current);
  Result<bool> has_bump_marker();
  Result<bool> cluster_supports_auth_status();
  Result<AuthVersion> auth_version();
  Result<AuthVersion> auth_fingerprint();
  Status read_alarms(replicator::ClusterStatus& status);
  Result<pb::AlarmResponse> alarm(pb::AlarmRequest::AlarmAction action, uint64_t member);

  replicator::Environment& env_;
  GrpcConnection& connection_;
  const bool drop_v2_;
  StopMonitor monitor_;
  bool has_auth_status_ = false;  // Set once all members are known to support that call; etcd 3.4 does not.
  std::vector<uint64_t> fences_;
  pb::MemberListResponse members_;
  int failed_v2_checks_ = 0;
  bool warned_of_proxy_ = false, warned_of_passwords_ = false;
  bool bumped_ = false;
  // These outlive a stream, because they are expensive to read.
  std::map<int64_t, int64_t> lease_ttls_;
  std::optional<AuthVersion> copied_auth_;
  std::string auth_records_;
  int64_t refresh_auth_at_ = 0;  // for etcd 3.4; 0 until the first snapshot
};

}  // namespace fairlead::ctl
