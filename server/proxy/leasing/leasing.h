// Implements --experimental-leasing-prefix, which serves linearizable single-key reads from the proxy's cache
// (docs/leasing.md). The proxy caches only keys that it owns. To own KEY, it creates the key PREFIX+KEY in the cluster.
// Other proxies revoke that ownership before they write the key. A cache miss is forwarded unchanged and ownership is
// acquired afterwards, so a read never waits for a write or fails because of leasing.
//
// A "reader" is a set of client credentials. A reader that reads repeatedly gets a session, which holds the lease for
// its PREFIX+KEY keys. All keys include the --namespace prefix. Runs on the event loop.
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

constexpr io::Nanos kSessionPause = io::kSecond;  // the delay before a reader whose session ended gets a new one
constexpr io::Nanos kRefusedSessionPause = 10 * io::kSecond;  // used instead if the cluster rejected the session
// An auth token gets a session if it reads twice within this time.
constexpr io::Nanos kRepeatReadWindow = 60 * io::kSecond;
constexpr size_t kReadersBytesMax = 1 << 20;  // for each of known_readers_ and paused_readers_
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
  // A read that is forwarded to the cluster.
  struct Miss {
    OwnedKeys::Read read;
    net::Metadata credentials;
    bool complete = false;  // The response has the key's value and all its metadata.
    int64_t revision = 0;   // the latest cluster revision seen before the read
  };

  Leasing(const io::World& world, Upstream& upstream, const std::string& name_space, const std::string& prefix,
          LeasingLimits limits);

  // Returns the cached response, whose key includes the namespace. On a miss, sets `miss` if the caller should pass the
  // cluster's response to on_read().
  std::optional<etcdserverpb::RangeResponse> read(const net::ServerCall& call,
                                                  const etcdserverpb::RangeRequest& request, std::optional<Miss>* miss);
  // The keys in `response` may or may not include the namespace.
  void on_read(const Miss& miss, const Bytes& response);
  void write(net::CallRef call, etcdserverpb::RequestOp op, Answer then) {
    writes_.run(std::move(call), std::move(op), std::move(then));
  }
  // Records a cluster revision. Cached responses carry the highest one.
  void seen_revision(int64_t revision) { revision_ = std::max(revision_, revision); }
  // Ends all sessions and clears the cache of which clients may read which keys. `done` runs on the loop when the
  // leases are revoked, or after kSessionRevokeTimeout.
  void release_all(std::function<void()> done);
  void stop(std::function<void()> done);  // Like release_all(), but also prevents new sessions.
  void add_metrics(MetricsText& out) const;

 private:
  LeasingSession* session_for(const Miss& miss);
  LeasingSession* session_of(int64_t lease);
  void end_session(const std::string& reader, const Status& cause);
  void revoke(int64_t lease, const net::Metadata& credentials, int attempt);
  void run_waiter(uint64_t id);
  void tick();  // Runs once per second to renew sessions and drop expired entries.

  const io::World world_;  // event loop, network, disk and logger
  Upstream& upstream_;     // the connections to the cluster
  const LeasingProtocol protocol_;
  const size_t sessions_max_;
  OwnedKeys keys_;
  LeasingWrites writes_;
  std::map<std::string, std::unique_ptr<LeasingSession>> sessions_;  // by reader
  // The readers seen within kRepeatReadWindow, and those that must wait before their next session.
  ExpiringSet known_readers_{kReadersBytesMax}, paused_readers_{kReadersBytesMax};
  std::map<uint64_t, std::function<void()>> waiters_;  // callbacks of release_all()
  uint64_t last_waiter_ = 0;
  size_t revoking_ = 0;  // lease revocations in progress
  int64_t revision_ = 0;
  bool stopped_ = false;
  uint64_t hits_ = 0, misses_ = 0, sessions_ended_ = 0, sessions_declined_ = 0;
  Lifetime lifetime_;  // disables pending callbacks on destruction
};

}  // namespace fairlead::proxy
