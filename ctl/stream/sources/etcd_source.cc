#include "ctl/stream/sources/etcd_source.h"

#include <algorithm>
#include <nlohmann/json.hpp>
#include <set>

#include "base/crc32c.h"
#include "ctl/client/http_get.h"

namespace fairlead::ctl {

using replicator::ClusterStatus;
using replicator::RoleRequest;

namespace {

Result<uint32_t> checksum_of_keys(replicator::Connection& cluster, int64_t revision) {
  constexpr int64_t kPageKeys = 2000;
  pb::RangeRequest request;
  request.set_key(std::string(1, '\0'));
  request.set_range_end(request.key());
  request.set_revision(revision);
  request.set_serializable(true);
  request.set_limit(kPageKeys);
  for (uint32_t checksum = 0;;) {
    ASSIGN_OR_RETURN(const auto page, cluster.call<pb::RangeResponse>("/etcdserverpb.KV/Range", request));
    for (const mvccpb::KeyValue& kv : page.kvs()) checksum = crc32c_extend(checksum, kv.SerializeAsString());
    if (!page.more()) return checksum;
    request.set_key(page.kvs().rbegin()->key() + '\0');
  }
}

}  // namespace

Result<pb::ResponseHeader> EtcdSource::read_at(int64_t revision) {
  pb::RangeRequest request;
  request.set_key(std::string(1, '\0'));
  request.set_count_only(true);
  request.set_revision(revision);
  request.set_serializable(revision != 0);
  ASSIGN_OR_RETURN(const auto response, connection_.call<pb::RangeResponse>("/etcdserverpb.KV/Range", request));
  return response.header();
}

// Searches for the oldest readable revision. HashKV and a watch would also reveal it, but they read the whole history.
Result<int64_t> EtcdSource::compact_revision(int64_t known, int64_t current) {
  int64_t low = std::max<int64_t>(known, 1), high = current;
  for (int64_t probe = low; low < high; probe = low + (high - low) / 2) {
    const Status status = read_at(probe).status();
    if (!status.is_ok() && !replicator::is_compacted(status)) return status;
    status.is_ok() ? high = probe : low = probe + 1;
  }
  return low == 1 ? -1 : low;
}

// During an upgrade from etcd 3.4, an upgraded member writes AuthStatus to the Raft log, and members up to 3.4.30 panic
// when they apply it. The call is therefore safe only once the version of the whole cluster is 3.5 or later.
Result<bool> EtcdSource::cluster_supports_auth_status() {
  ASSIGN_OR_RETURN(const auto member,
                   connection_.call<pb::StatusResponse>("/etcdserverpb.Maintenance/Status", pb::StatusRequest()));
  if (member.version().starts_with("3.4.")) return false;
  if (!member.version().starts_with("3.5.")) return true;  // etcd 3.6 does not join a cluster at version 3.4.
  // No gRPC call of etcd 3.5 returns the cluster version. This one only reads it, and succeeds if it is 3.5.
  pb::DowngradeRequest request;
  request.set_action(pb::DowngradeRequest::VALIDATE);
  request.set_version("3.4");
  const Status status =
      connection_.call<pb::DowngradeResponse>("/etcdserverpb.Maintenance/Downgrade", request).status();
  if (replicator::is_retryable(status)) return status;
  return status.is_ok();
}

Result<EtcdSource::AuthVersion> EtcdSource::auth_version() {
  if (!has_auth_status_) {
    ASSIGN_OR_RETURN(has_auth_status_, cluster_supports_auth_status());
    if (!has_auth_status_) return auth_fingerprint();
  }
  const auto response =
      connection_.call<pb::AuthStatusResponse>("/etcdserverpb.Auth/AuthStatus", pb::AuthStatusRequest());
  has_auth_status_ = response.code() != Code::kUnimplemented;
  if (!has_auth_status_) return auth_fingerprint();
  RETURN_IF_ERROR(response.status());
  return AuthVersion(response->enabled(), response->authrevision());
}

// Hashes all that etcd 3.4 shows of its users and roles, which excludes passwords. The hash is 0 if there are none.
Result<EtcdSource::AuthVersion> EtcdSource::auth_fingerprint() {
  std::string all;
  const auto add = [&](const std::string& name, auto response) {
    if (!response.is_ok())
      return response.code() == Code::kFailedPrecondition ? Status() : response.status();  // deleted meanwhile
    response->clear_header();
    all += name + response->SerializeAsString();
    return Status();
  };
  ASSIGN_OR_RETURN(const auto users, connection_.call<pb::AuthUserListResponse>("/etcdserverpb.Auth/UserList",
                                                                                pb::AuthUserListRequest()));
  for (const std::string& name : users.users()) {
    pb::AuthUserGetRequest request;
    request.set_name(name);
    RETURN_IF_ERROR(add(name, connection_.call<pb::AuthUserGetResponse>("/etcdserverpb.Auth/UserGet", request)));
  }
  ASSIGN_OR_RETURN(const auto roles, connection_.call<pb::AuthRoleListResponse>("/etcdserverpb.Auth/RoleList",
                                                                                pb::AuthRoleListRequest()));
  for (const std::string& name : roles.roles()) {
    pb::AuthRoleGetRequest request;
    request.set_role(name);
    RETURN_IF_ERROR(add(name, connection_.call<pb::AuthRoleGetResponse>("/etcdserverpb.Auth/RoleGet", request)));
  }
  if (all.empty()) return AuthVersion(false, 0);
  const Status login =
      connection_.call<pb::AuthenticateResponse>("/etcdserverpb.Auth/Authenticate", pb::AuthenticateRequest()).status();
  if (replicator::is_retryable(login)) return login;
  return AuthVersion(!login.message().ends_with("authentication is not enabled"), uint64_t{1} << 32 | crc32c(all));
}

Result<pb::AlarmResponse> EtcdSource::alarm(pb::AlarmRequest::AlarmAction action, uint64_t member) {
  pb::AlarmRequest request;
  request.set_action(action);
  request.set_memberid(member);
  if (action != pb::AlarmRequest::GET) request.set_alarm(pb::CORRUPT);
  return connection_.call<pb::AlarmResponse>("/etcdserverpb.Maintenance/Alarm", request);
}

Status EtcdSource::read_alarms(ClusterStatus& status) {
  ASSIGN_OR_RETURN(
      members_, connection_.call<pb::MemberListResponse>("/etcdserverpb.Cluster/MemberList", pb::MemberListRequest()));
  if (members_.header().cluster_id() == 0 && !std::exchange(warned_of_proxy_, true))
    env_.log("warning: " + connection_.endpoint() +
             " is a gRPC proxy, so the cluster behind it is treated as etcd. If it is Fairlead, use the client URLs of "
             "its members: through a proxy, v2 keys are not copied and a switchover is not possible");
  std::set<uint64_t> members{0};
  for (const pb::Member& member : members_.members()) members.insert(member.id());
  ASSIGN_OR_RETURN(const pb::AlarmResponse active, alarm(pb::AlarmRequest::GET, 0));
  fences_.clear();
  for (const pb::AlarmMember& one : active.alarms()) {
    if (one.alarm() != pb::CORRUPT)
      status.set_alarm(true);
    else if (members.contains(one.memberid()))
      return failed_precondition("the source reports corruption: see 'alarm list', and repair it first");
    else
      fences_.push_back(one.memberid());
  }
  if (!fences_.empty()) status.set_role(ClusterStatus::DEMOTED);
  if (fences_.size() == 1) status.set_target(fences_.front());
  return {};
}

// The revision is read after the alarms, so that it is final if the source is fenced.
Result<ClusterStatus> EtcdSource::status() {
  ClusterStatus status;
  RETURN_IF_ERROR(read_alarms(status));
  ASSIGN_OR_RETURN(const pb::ResponseHeader header, read_at(0));
  ASSIGN_OR_RETURN(const auto member,
                   connection_.call<pb::StatusResponse>("/etcdserverpb.Maintenance/Status", pb::StatusRequest()));
  ASSIGN_OR_RETURN(const int64_t compacted, compact_revision(0, header.revision()));
  ASSIGN_OR_RETURN(const AuthVersion auth, auth_version());
  status.add_timelines()->set_id(header.cluster_id());
  status.set_revision(header.revision());
  status.set_compact_revision(compacted);
  status.set_applied_index(member.raftindex());
  status.set_used_bytes(member.dbsizeinuse());
  status.set_quota_bytes(std::max<int64_t>(member.dbsizequota(), 0));
  status.set_auth_enabled(auth.first);
  status.set_auth_revision(auth.second);
  return status;
}

Status EtcdSource::check_v2() {
  constexpr int kAttemptsMax = 3;
  if (drop_v2_) return {};
  const ClientOptions& options = connection_.options();
  const http::Response response = http_get(connection_.endpoint(), "/v2/keys", options.tls,
                                           std::chrono::nanoseconds(options.command_timeout_nanos));
  if (response.status != 200 && response.status != 401 && response.status != 404) {
    // With --listen-client-http-urls, this port serves only gRPC.
    ASSIGN_OR_RETURN(const auto member,
                     connection_.call<pb::StatusResponse>("/etcdserverpb.Maintenance/Status", pb::StatusRequest()));
    if (!member.version().starts_with("3.4.") && !member.version().starts_with("3.5.")) return {};  // It has no v2 API.
    return {++failed_v2_checks_ < kAttemptsMax ? Code::kUnavailable : Code::kFailedPrecondition,
            "cannot tell whether the source has v2 keys, because " + connection_.endpoint() +
                " serves gRPC but not HTTP (" +
                (response.ok() ? "status " + std::to_string(response.status) : response.error_text) +
                "); if it has none, pass --drop-v2"};
  }
  failed_v2_checks_ = 0;
  const nlohmann::json body = nlohmann::json::parse(response.body, nullptr, false);
  if (response.status != 401 && !body.contains(nlohmann::json::json_pointer("/node/nodes"))) return {};
  return failed_precondition(
      "the source has v2 keys or v2 authentication, which etcd cannot stream: move its data directories "
      "instead (docs/migrate.md), or pass --drop-v2 to leave the v2 data behind");
}

Result<ClusterStatus> EtcdSource::change_role(const RoleRequest& request) {
  if (request.action() != RoleRequest::DEMOTE) {
    for (const uint64_t fence : fences_)
      if (request.target() == 0 || request.target() == fence)
        RETURN_IF_ERROR(alarm(pb::AlarmRequest::DEACTIVATE, fence).status());
    return status();
  }
  Status taken = failed_precondition("the source is already fenced for a switchover to another cluster");
  ASSIGN_OR_RETURN(ClusterStatus now, status());
  // In etcd 3.5, raising or disarming NOSPACE lifts the fence.
  if (now.alarm()) return failed_precondition("the source has a NOSPACE alarm: free space and disarm it first");
  if (now.role() == ClusterStatus::DEMOTED && now.target() != request.target()) return taken;
  RETURN_IF_ERROR(check_v2());
  if (request.dry_run() || now.role() == ClusterStatus::DEMOTED) return now;
  RETURN_IF_ERROR(alarm(pb::AlarmRequest::ACTIVATE, request.target()).status());
  ASSIGN_OR_RETURN(now, status());
  if (fences_.size() <= 1) return now;
  RETURN_IF_ERROR(alarm(pb::AlarmRequest::DEACTIVATE, request.target()).status());
  return taken;
}

// Events from a watch have no checksum of the source, so all keys are hashed again.
Status EtcdSource::compare(replicator::Connection& target, int64_t) { return compare_keys(target).status(); }

// A restore with --bump-revision leaves a record with an empty key. It counts in etcd's HashKV, but cannot be read or
// copied, so the current keys are compared instead.
Result<int64_t> EtcdSource::compare_keys(replicator::Connection& target) {
  if (!bumped_) {
    Result<int64_t> revision = replicator::compare_hashes(connection_, target);
    if (revision.code() != Code::kDataLoss) return revision;
    ASSIGN_OR_RETURN(bumped_, has_bump_marker());
    if (!bumped_) return revision;
  }
  ASSIGN_OR_RETURN(const ClusterStatus standby, replicator::status_of(target));
  ASSIGN_OR_RETURN(const uint32_t copy, checksum_of_keys(target, standby.revision()));
  ASSIGN_OR_RETURN(const uint32_t original, checksum_of_keys(connection_, standby.revision()));
  if (original == copy) return standby.revision();
  return data_loss("the keys of the source and the target differ at revision " + std::to_string(standby.revision()));
}

// No lease has the ID 0, so this write changes nothing if it is accepted.
replicator::Answer EtcdSource::rejects_writes() {
  const Status status =
      connection_.call<pb::LeaseRevokeResponse>("/etcdserverpb.Lease/LeaseRevoke", pb::LeaseRevokeRequest()).status();
  if (status.message().ends_with("corrupt cluster")) return replicator::Answer::yes();
  if (!status.is_ok() && !status.message().ends_with("lease not found"))
    return replicator::Answer::unknown(std::string(status.message()));
  return replicator::Answer::no(
      "the source still accepts writes under the CORRUPT alarm. If it is Fairlead behind a gRPC proxy, replicate its "
      "members to a new, empty cluster, and switch over without the proxy");
}

}  // namespace fairlead::ctl
