// A session of a leasing proxy: a lease, the watch that brings revocations, and the requests that acquire and release
// keys. It uses the credentials of the client that it was opened for, because the proxy has none.
//
// Keep-alives and the watch share one connection, so the lease cannot outlive the watch unnoticed. A session does not
// recover: after a broken stream or an acquisition of unknown outcome it ends. Its owner then revokes the lease, which
// deletes all its owner keys, also those that the session never heard of.
//
// Bounds: no key is acquired while kReleasesMax releases are under way.
// Threads: the loop. It may be destroyed inside on_end.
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

constexpr int64_t kSessionTtlSeconds = 10;    // what writers wait for a proxy that has died
constexpr int64_t kSessionTrustPercent = 90;  // of the TTL; the rest is for clocks of different speed
constexpr io::Nanos kSessionCallTimeout = 5 * io::kSecond;
constexpr io::Nanos kSessionIdleMax = 300 * io::kSecond;
constexpr size_t kReleasesMax = 1024;
constexpr int kReleaseAttemptsMax = 3;

class LeasingSession {
 public:
  struct Callbacks {
    std::function<void(int64_t revision)> on_revision;              // the cluster has reached it
    std::function<void(const std::string& owner_key)> on_released;  // by any owner
    std::function<void(const Status& why)> on_end;                  // OK: it was idle
  };

  LeasingSession(const io::World& world, Upstream& upstream, const LeasingProtocol& protocol, OwnedKeys& keys,
                 net::Metadata credentials, Callbacks callbacks);
  ~LeasingSession();  // its keys are forgotten

  int64_t lease() const { return lease_; }  // 0: not granted yet
  const net::Metadata& credentials() const { return credentials_; }
  void acquire(const std::string& key);
  void release(const std::string& key, int64_t revision);
  void used() { used_at_ = world_.loop->now(); }
  void tick();  // once a second

 private:
  void call(const char* path, Bytes request, bool repeatable, Upstream::Done done);
  void grant();
  void open_streams(const Upstream::ClientPtr& client);
  void trust(io::Nanos sent_at, int64_t ttl_seconds);
  void on_renewed(const Bytes& bytes);
  void on_watched(const Bytes& bytes);
  void on_event(const mvccpb::Event& event);
  void send_release(const std::string& key, int64_t revision, int attempt);
  void check_authentication();
  void end(const Status& why);

  const io::World world_;
  Upstream& upstream_;
  const LeasingProtocol& protocol_;
  OwnedKeys& keys_;
  const net::Metadata credentials_;
  const Callbacks callbacks_;
  int64_t lease_ = 0;
  io::Nanos trusted_until_ = 0;
  io::Nanos used_at_ = 0;
  std::optional<io::Nanos> renewal_sent_at_;
  std::unique_ptr<MemberStream> keep_alive_, watch_;
  bool watching_ = false;
  bool checking_ = false;
  std::string first_key_;        // acquired once the watch stands
  std::set<int64_t> releasing_;  // revisions
  Lifetime lifetime_;
};

}  // namespace fairlead::proxy
