// LeaseKeepAlive of the grpc-proxy: the streams of many clients become one, and so do their renewals of one lease.
//
// Clients with the same credentials and the same require-leader option are a group. A group has one stream to the
// cluster, and on it at most one renewal of each lease.
//
// Invariants:
// - A request is answered by a renewal that was sent after it arrived. One that is under way may be too old for it.
// - An answer is never held back: a client counts the TTL from its arrival. So answers for different leases may come
//   in another order than their requests.
// - A lease that several clients renew waits for a twentieth of its TTL, at most kKeepAliveGapMax, between renewals.
//   That is where requests meet. A lease of one client never waits.
// - If the stream breaks or is silent, the renewals go to another member. Clients are told after
//   kKeepAliveAttemptsMax attempts.
//
// Bounds: kKeepAlivesPerClientMax unanswered requests, then flow control; kKeepAliveWaitersMax in all.
// Threads: the loop.
#pragma once

#include <cstdint>
#include <map>
#include <memory>

#include "server/net/router.h"
#include "server/proxy/common/metrics_text.h"
#include "server/proxy/common/upstream.h"

namespace fairlead::proxy {

constexpr io::Nanos kKeepAliveGapMax = 500 * io::kMillisecond;
constexpr io::Nanos kKeepAlivePatienceMin = io::kSecond;  // for an answer; doubles with each attempt
constexpr io::Nanos kKeepAlivePatienceMax = 4 * io::kSecond;
constexpr io::Nanos kKeepAliveReopenPause = 50 * io::kMillisecond;
constexpr int kKeepAliveAttemptsMax = 6;
constexpr size_t kKeepAlivesPerClientMax = 1024;
constexpr size_t kKeepAliveWaitersMax = 256 * 1024;  // pairs of a client and a renewal that it waits for

class KeepAliveProxy {
 public:
  KeepAliveProxy(const io::World& world, Upstream& upstream, size_t waiters_max = kKeepAliveWaitersMax);
  ~KeepAliveProxy();
  void add_routes(net::Router& router);
  void add_metrics(MetricsText& out) const;

 private:
  class Client;
  class Group;

  const io::World world_;
  Upstream& upstream_;
  const size_t waiters_max_;
  size_t waiters_ = 0;
  uint64_t last_client_ = 0;
  uint64_t requests_ = 0, renewals_ = 0, reopened_ = 0, refused_ = 0, paused_ = 0;
  std::map<net::Metadata, std::shared_ptr<Group>> groups_;
};

}  // namespace fairlead::proxy
