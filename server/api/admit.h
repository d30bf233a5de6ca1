// Admission checks that apply to every RPC. A learner, or a member with a CORRUPT alarm, serves only some methods. A
// request that requires a leader (metadata "hasleader", clientv3's WithRequireLeader) fails if there is none. Open
// streams are checked again once per election timeout. Requests are also counted by client version.
#pragma once

#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "server/api/methods.h"
#include "server/io/io.h"
#include "server/net/call.h"
#include "server/node/node.h"

namespace fairlead::api {

constexpr size_t kClientVersionsMax = 64;  // per call type; additional or overlong versions count as "other"
constexpr size_t kClientVersionBytesMax = 64;

// Counts calls by type and client API version (etcd_server_client_requests_total).
struct ClientVersion {
  bool unary = false;
  std::string version;
  uint64_t calls = 0;
};

// Returns whether a CORRUPT alarm is active for this member (state/alarm.h).
bool is_fenced(const node::Node& node);

// etcd's Go client gives up a watch if opening it, or the login before that, fails with one of etcd's own errors. A
// stopping etcd has closed the connection by then. This returns an error that the client retries in the same way.
Status retryable_if_stopping(const node::Node& node, const Status& status);

class Admission {
 public:
  Admission(const io::World& world, const node::Node& node);
  Admission(const Admission&) = delete;
  Admission& operator=(const Admission&) = delete;
  ~Admission();

  // The router calls this before each RPC. `request` is null for a stream.
  Status admit(net::ServerCall& call, const Method& method, const Bytes* request);
  void on_role_changed();  // ends the streams that depend on the cluster's replication role
  // For a shutdown: ends and refuses the calls that need not end by themselves, such as watches and waits for a lock.
  void end_endless_calls();
  const std::vector<ClientVersion>& client_versions() const { return client_versions_; }

 private:
  struct OpenStream {
    net::CallRef call;
    const Method* method = nullptr;
    bool needs_leader = false;  // the stream is closed when the leader is lost
    bool is_wait = false;       // a unary call that waits for a lock or an election
    io::Nanos opened = 0;
  };

  Status check_method_allowed(const Method& method) const;
  // Returns whether a stopping member still serves a call that was opened at that time.
  bool may_complete(const Method& method, io::Nanos opened) const;
  void end_endless_streams();
  void count_client_version(bool unary, std::string_view version);
  void end_streams(const Status& reason, const std::function<bool(const OpenStream&)>& matches);
  void schedule_check();

  io::World world_;  // event loop, network, disk and logger
  const node::Node& node_;
  std::vector<ClientVersion> client_versions_;
  std::vector<OpenStream> streams_;  // closed streams are removed at the next check
  size_t streams_prune_at_ = 0;      // closed streams are also removed when streams_ reaches this size
  int checks_without_leader_ = 0;    // consecutive periodic checks that found no leader
  bool refuses_endless_calls_ = false;
  io::TimerId timer_ = 0;
  io::TimerId keep_alive_grace_timer_ = 0;
};

}  // namespace fairlead::api
