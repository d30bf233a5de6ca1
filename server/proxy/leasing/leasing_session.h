// A leasing proxy may cache a key only while it holds that key's lock, which is an "owner key" in the cluster. A
// session holds a lease, acquires and releases these locks, and watches for writers' requests to release them. The
// proxy has no credentials of its own, so each session uses those of a client.
//
// Keep-alives and the watch share one connection, so the lease cannot outlive the watch unnoticed. A broken stream or
// an acquisition with an unknown outcome ends the session. The caller then revokes the lease, which deletes all its
// owner keys, including unconfirmed ones.
//
// No key is acquired while kReleasesMax releases are in flight. Runs on the event loop and may be destroyed inside
// on_end.
#pragma once

#include <functional>
#include <memory>
#include <set>
#include <string>

#include "base/lifetime.h"
#include "server/proxy/common/member_stream.h"
#include "server/proxy/leasing/leasing_protocol.h"
#include "server/proxy/leasing/owned_keys.h"

namespace fairlead::proxy {

constexpr int64_t kSessionTtlSeconds = 10;    // how long writers wait for a crashed proxy
constexpr int64_t kSessionValidPercent = 90;  // The rest of the TTL is a margin for clock drift.
constexpr io::Nanos kSessionCallTimeout = 5 * io::kSecond;
constexpr io::Nanos kSessionIdleMax = 300 * io::kSecond;
constexpr size_t kReleasesMax = 1024;
constexpr int kReleaseAttemptsMax = 3;

class LeasingSession {
 public:
  struct Callbacks {
    std::function<void(int64_t revision)> on_revision;              // reports a cluster revision
    std::function<void(const std::string& owner_key)> on_released;  // any proxy has released a lock
    std::function<void(const Status& cause)> on_end;                // The status is OK if the session was idle.
  };

  LeasingSession(const io::World& world, Upstream& upstream, const LeasingProtocol& protocol, OwnedKeys& keys,
                 net::Metadata credentials, Callbacks callbacks);
  ~LeasingSession();  // Drops the session's keys from the cache.

  int64_t lease() const { return lease_; }  // 0 until the lease is granted
  const net::Metadata& credentials() const { return credentials_; }
  void acquire(const std::string& key);
  void release(const std::string& key, int64_t revision);  // `revision` is the owner key's create revision.
  void used() { used_at_ = world_.loop->now(); }           // Restarts the idle timeout.
  void tick();                                             // Call it once per second.

 private:
  void call(const char* path, Bytes request, bool repeatable, Upstream::Done done);  // `repeatable`: safe to retry
  void grant();
  void open_streams(const Upstream::ClientPtr& client);
  void extend_validity(io::Nanos sent_at, int64_t ttl_seconds);
  void on_renewed(const Bytes& bytes);
  void on_watched(const Bytes& bytes);
  void on_event(const mvccpb::Event& event);
  void send_release(const std::string& key, int64_t revision, int attempt);
  void check_authentication();  // Ends an anonymous session once the cluster requires authentication.
  void end(const Status& cause);

  const io::World world_;  // event loop, network, disk and logger
  Upstream& upstream_;
  const LeasingProtocol& protocol_;
  OwnedKeys& keys_;
  const net::Metadata credentials_;
  const Callbacks callbacks_;
  int64_t lease_ = 0;
  io::Nanos valid_until_ = 0;
  io::Nanos used_at_ = 0;
  std::optional<io::Nanos> renewal_sent_at_;
  std::unique_ptr<MemberStream> keep_alive_, watch_;
  bool watching_ = false;
  bool checking_auth_ = false;
  std::string first_key_;        // a key that was requested early and is acquired once the watch is established
  std::set<int64_t> releasing_;  // the create revisions of the owner keys that are being deleted
  Lifetime lifetime_;            // disables pending callbacks on destruction
};

}  // namespace fairlead::proxy
