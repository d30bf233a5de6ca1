// Implements LeaseKeepAlive in the gRPC proxy. It coalesces client streams, and their renewals of the same lease.
//
// Clients with the same credentials and the same require-leader option are a group. A group has one stream to the
// cluster. At most one renewal of each lease is in flight on that stream.
//
// Invariants:
// - A request is answered only by a renewal that the proxy sent afterwards. An earlier renewal may be too old.
// - Responses are never delayed, because a client counts the TTL from their arrival. Responses for different leases
//   may therefore be out of request order.
// - Renewals of a lease shared by several clients are spaced by 1/20 of its TTL, at most kKeepAliveGapMax. Requests
//   in that gap are coalesced. A lease with a single client is never delayed.
// - If the stream breaks or times out, the renewals move to another member. Clients get an error after
//   kKeepAliveAttemptsMax attempts.
//
// Flow control pauses a client at kKeepAlivesPerClientMax pending requests, and kKeepAliveWaitersMax limits the total.
// Runs on the event loop.
#pragma once

#include <cstdint>
#include <map>
#include <memory>

#include "server/net/router.h"
#include "server/proxy/common/metrics_text.h"
#include "server/proxy/common/upstream.h"

namespace fairlead::proxy {

constexpr io::Nanos kKeepAliveGapMax = 500 * io::kMillisecond;
constexpr io::Nanos kKeepAliveTimeoutMin = io::kSecond;  // The response timeout doubles with each attempt.
constexpr io::Nanos kKeepAliveTimeoutMax = 4 * io::kSecond;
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

  const io::World world_;  // event loop, network, disk and logger
  Upstream& upstream_;
  const size_t waiters_max_;
  size_t waiters_ = 0;
  uint64_t last_client_ = 0;                                                        // the last client ID assigned
  uint64_t requests_ = 0, renewals_ = 0, reopened_ = 0, refused_ = 0, paused_ = 0;  // counters for add_metrics()
  std::map<net::Metadata, std::shared_ptr<Group>> groups_;
};

}  // namespace fairlead::proxy
