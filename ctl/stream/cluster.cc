#include "ctl/stream/cluster.h"

#include <algorithm>
#include <utility>

#include "base/backoff.h"
#include "base/timeline/messages.h"
#include "server/mvcc/errors.h"

namespace fairlead::replicator {

bool is_retryable(const Status& status) {
  switch (status.code()) {
    case Code::kUnavailable:
    case Code::kDeadlineExceeded:
    case Code::kAborted:
    case Code::kResourceExhausted:
    case Code::kOutOfRange:
    case Code::kInternal:
    case Code::kUnknown:
      return true;
    default:
      return false;
  }
}

bool is_compacted(const Status& status) { return status.message().ends_with(mvcc::err_compacted().message()); }

Status retry_for(Environment& env, int64_t ms, const std::function<Status()>& attempt) {
  constexpr int64_t kPauseMinMs = 20, kPauseMaxMs = 1000, kRepeatLogMs = 60'000;
  const int64_t start = env.now_ms();
  Status logged;
  int64_t logged_at = 0;
  for (Backoff backoff(kPauseMinMs, kPauseMaxMs);;) {
    const int64_t began = env.now_ms();
    Status status = attempt();
    if (!is_retryable(status) || env.now_ms() - start >= ms) return status;
    if (status != logged || env.now_ms() - logged_at > kRepeatLogMs) {
      env.log(std::string(status.message()) + "; retrying");
      logged = status;
      logged_at = env.now_ms();
    }
    if (env.now_ms() - began > kPauseMaxMs) backoff.reset();
    RETURN_IF_ERROR(env.sleep(backoff.next_with_jitter(env.random())));
  }
}

Result<ClusterStatus> status_of(Connection& cluster, bool metadata_hash) {
  fairleadpb::ReplicationStatusRequest request;
  request.set_metadata_hash(metadata_hash);
  return cluster.call<ClusterStatus>("/fairleadpb.Replication/Status", request);
}

RoleRequest role_request(RoleRequest::Action action, const ClusterStatus& seen, uint64_t id) {
  RoleRequest request;
  request.set_action(action);
  request.set_epoch(seen.epoch());
  request.set_id(id);
  return request;
}

Result<ClusterStatus> change_role(Connection& cluster, const RoleRequest& request) {
  return cluster.call<ClusterStatus>("/fairleadpb.Replication/ChangeRole", request);
}

uint64_t timeline_of(const ClusterStatus& status) {
  return status.timelines().empty() ? 0 : status.timelines().rbegin()->id();
}

Ancestry ancestry_of(const ClusterStatus& status) { return ancestry_from_status(status); }

const fairleadpb::Timeline* successor_of(uint64_t parent, const ClusterStatus& cluster) {
  for (int i = 1; i < cluster.timelines_size(); ++i)
    if (cluster.timelines(i - 1).id() == parent) return &cluster.timelines(i);
  return nullptr;
}

Result<int64_t> compare_hashes(Connection& source, Connection& target) {
  using etcdserverpb::HashKVResponse;
  ASSIGN_OR_RETURN(const ClusterStatus status, status_of(target));
  if (status.role() != ClusterStatus::STANDBY || status.seeding())
    return Status(Code::kAborted, "the target is not a complete standby");
  // etcd hashes the compact revision only as the current revision.
  const bool current = status.revision() == status.compact_revision();
  etcdserverpb::HashKVRequest request;
  request.set_revision(current ? 0 : status.revision());
  ASSIGN_OR_RETURN(const HashKVResponse original, source.call<HashKVResponse>(kHashMethod, request));
  ASSIGN_OR_RETURN(const HashKVResponse copy, target.call<HashKVResponse>(kHashMethod, request));
  if (std::max<int64_t>(original.compact_revision(), 1) != std::max<int64_t>(copy.compact_revision(), 1) ||
      (current && original.header().revision() != copy.header().revision()))
    return Status(Code::kAborted, "a compaction interrupted the comparison of the hashes");
  if (original.hash() == copy.hash()) return status.revision();
  return data_loss("the keys differ at revision " + std::to_string(status.revision()) + ": HashKV is " +
                   std::to_string(original.hash()) + " on the source and " + std::to_string(copy.hash()) +
                   " on the target. The source may have been restored, or one "
                   "of the clusters is corrupt. Check the source, and replicate it to a new, empty cluster");
}

}  // namespace fairlead::replicator
