// Applies the rate limits of users to gRPC methods, as methods.h prescribes.
//
// Threads: event loop only.
#pragma once

#include "server/api/access.h"
#include "server/limits/rate_limiter.h"
#include "server/net/router.h"

namespace fairlead::api {

class CallRates {
 public:
  CallRates(const io::World& world, node::Node& node, AccessControl& access)
      : node_(node), access_(access), limiter_(world) {}

  limits::RateLimiter& limiter() { return limiter_; }
  Status admit(const net::ServerCall& call, const Method& method);  // for RateLimit::kApplies
  void guard(net::Router& router);                                  // wraps the methods with RateLimit::kUnlessUnlock

 private:
  void run_unless_limited(const net::Router::Route& route, const net::UnaryMethod& inner, const net::CallRef& call,
                          const Bytes& request);
  bool is_leased(const std::string& key) const;

  node::Node& node_;
  AccessControl& access_;
  limits::RateLimiter limiter_;
};

}  // namespace fairlead::api
