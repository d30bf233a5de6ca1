// The interfaces through which replication reaches clusters and the operating system, and calls that are built on them.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <string_view>

#include "base/status.h"
#include "base/timeline/ancestry.h"
#include "proto/replication.pb.h"

namespace fairlead::replicator {

using ClusterStatus = fairleadpb::ReplicationStatus;
using RoleRequest = fairleadpb::ChangeRoleRequest;

constexpr std::string_view kHashMethod = "/etcdserverpb.Maintenance/HashKV";  // the only call that may take minutes

// Calls one member of a cluster, and moves to another after a failure. The outcome of a failed call is unknown.
class Connection {
 public:
  virtual ~Connection() = default;
  virtual Status invoke(std::string_view method, const google::protobuf::MessageLite& request,
                        google::protobuf::MessageLite& response) = 0;

  template <typename Response>
  Result<Response> call(std::string_view method, const google::protobuf::MessageLite& request) {
    Response response;
    RETURN_IF_ERROR(invoke(method, request, response));
    return response;
  }
};

// Its destructor waits until the thread has ended.
class Thread {
 public:
  virtual ~Thread() = default;
};

constexpr int64_t kForeverMs = INT64_MAX / 2;

class Environment {
 public:
  virtual ~Environment() = default;
  virtual int64_t now_ms() = 0;          // monotonic
  virtual Status sleep(int64_t ms) = 0;  // returns kCancelled if the program should stop
  virtual uint64_t random() = 0;         // never 0
  virtual void log(const std::string& message) = 0;

  // Waits until `condition`, which may be null, is true or the time is up. A signal does not interrupt it. The caller must
  // not hold a lock.
  virtual void wait(int64_t ms, const std::function<bool()>& condition) = 0;
  virtual std::unique_ptr<Thread> spawn(std::function<void()> main) = 0;
  virtual void release_memory() {}  // returns freed memory to the operating system
};

bool is_retryable(const Status& status);
bool is_compacted(const Status& status);

// Repeats `attempt` until it succeeds, fails permanently or the time is up. Logs each new error.
Status retry_for(Environment& env, int64_t ms, const std::function<Status()>& attempt);

Result<ClusterStatus> status_of(Connection& cluster, bool metadata_hash = false);
// The change fails unless the cluster's role is still that of `seen`.
RoleRequest role_request(RoleRequest::Action action, const ClusterStatus& seen, uint64_t id);
Result<ClusterStatus> change_role(Connection& cluster, const RoleRequest& request);

uint64_t timeline_of(const ClusterStatus& status);
// Below feature level 8, and for etcd, this has only the promotions, and no times.
Ancestry ancestry_of(const ClusterStatus& status);
inline bool has_test_data(const ClusterStatus& status) { return ancestry_of(status).is_test_data(); }
// Only such a cluster can confirm that its data is the current data.
inline bool serves_as_primary(const ClusterStatus& status) {
  return status.role() == ClusterStatus::PRIMARY && !status.gated();
}
// Returns the timeline that followed `parent` in the history of `cluster`, or null.
const fairleadpb::Timeline* successor_of(uint64_t parent, const ClusterStatus& cluster);

// Compares HashKV at the target's revision, and returns that revision. Returns kDataLoss if the hashes differ, and
// kAborted if the clusters are compacted at different revisions.
Result<int64_t> compare_hashes(Connection& source, Connection& target);

}  // namespace fairlead::replicator
