// --experimental-leasing-prefix: linearizable reads of single keys from the proxy's memory (docs/leasing.md).
//
// This joins the parts: leasing_protocol.h (the requests), owned_keys.h (the decisions), leasing_session.h and
// leasing_writes.h. A read that is not answered from memory goes to the cluster as it is. Its key is acquired
// afterwards, so a read never waits for a write and never fails because of leasing.
//
// There is a session for each set of credentials that reads repeatedly. Keys are those of the cluster, with the
// namespace.
//
// Bounds: LeasingLimits.
// Threads: the loop.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "base/lifetime.h"
#include "server/proxy/common/metrics_text.h"
#include "server/proxy/leasing/leasing_session.h"
#include "server/proxy/leasing/leasing_writes.h"

namespace fairlead::proxy {

constexpr io::Nanos kSessionPause = io::kSecond;  // between two sessions of the same credentials
constexpr io::Nanos kRefusedSessionPause = 10 * io::kSecond;
constexpr io::Nanos kReaderMemory = 60 * io::kSecond;  // a token gets a session with its second read in this time
constexpr size_t kReadersBytesMax = 1 << 20;
constexpr io::Nanos kSessionRevokeTimeout = 2 * io::kSecond;
constexpr io::Nanos kSessionRevokePause = 200 * io::kMillisecond;
constexpr int kSessionRevokeAttemptsMax = 5;

struct LeasingLimits {
  size_t sessions = 64;
  OwnedKeysLimits keys;
  LeasingWritesLimits writes;
};

class Leasing {
 public:
  // A read on its way to the cluster.
  struct Miss {
    OwnedKeys::Read read;
    net::Metadata credentials;
    bool whole = false;    // its response has all that is known of the key
    int64_t revision = 0;  // that the cluster had reached before
  };

  Leasing(const io::World& world, Upstream& upstream, const std::string& name_space, const std::string& prefix,
          LeasingLimits limits);

  // The response, if it is known here; its key has the namespace. Else `miss` is set if on_read() wants the cluster's.
  std::optional<etcdserverpb::RangeResponse> read(const net::ServerCall& call,
                                                  const etcdserverpb::RangeRequest& request, std::optional<Miss>* miss);
  // With or without the namespace.
  void on_read(const Miss& miss, const Bytes& response);
  void write(net::CallRef call, etcdserverpb::RequestOp op, Answer then) {
    writes_.run(std::move(call), std::move(op), std::move(then));
  }
  // The cluster has reached this revision. Responses from memory carry the newest one.
  void seen_revision(int64_t revision) { revision_ = std::max(revision_, revision); }
  // Ends all sessions and permits. `done` runs on the loop when the leases are revoked, or after
  // kSessionRevokeTimeout.
  void release_all(std::function<void()> done);
  void stop(std::function<void()> done);  // the same, and no session follows
  void add_metrics(MetricsText& out) const;

 private:
  LeasingSession* session_for(const Miss& miss);
  LeasingSession* session_of(int64_t lease);
  void end_session(const std::string& reader, const Status& why);
  void revoke(int64_t lease, const net::Metadata& credentials, int attempt);
  void run_waiter(uint64_t id);
  void tick();

  const io::World world_;
  Upstream& upstream_;
  const LeasingProtocol protocol_;
  const size_t sessions_max_;
  OwnedKeys keys_;
  LeasingWrites writes_;
  std::map<std::string, std::unique_ptr<LeasingSession>> sessions_;  // by reader
  ExpiringSet known_readers_{kReadersBytesMax}, paused_readers_{kReadersBytesMax};
  std::map<uint64_t, std::function<void()>> waiters_;  // of release_all()
  uint64_t last_waiter_ = 0;
  size_t revoking_ = 0;
  int64_t revision_ = 0;
  bool stopped_ = false;
  uint64_t hits_ = 0, misses_ = 0, sessions_ended_ = 0, sessions_declined_ = 0;
  Lifetime lifetime_;
};

}  // namespace fairlead::proxy
