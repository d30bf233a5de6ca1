// Wraps a Kubernetes client so that only the elected operator replica can write. Just before a write is sent, it checks
// the remaining time of the leader Lease. If none is left, the write fails with kCancelled; otherwise its timeout is
// limited to that time. Reads are not restricted. The Lease itself is renewed through the wrapped client. Thread-safe.
#pragma once

#include <chrono>
#include <functional>

#include "operator/kube/api.h"

namespace fairlead::kube {

class LeaderApi : public Api {
 public:
  // `time_left` must be thread-safe. It returns zero or less if this process is not the leader.
  LeaderApi(Api& api, std::function<std::chrono::milliseconds()> time_left)
      : api_(api), time_left_(std::move(time_left)) {}

  Result<Json> call(const Request& request) override;
  Status watch(const Gvr& gvr, const WatchOptions& options, const WatchHandler& handler,
               std::stop_token stop) override {
    return api_.watch(gvr, options, handler, std::move(stop));
  }

  // Applies the same check to other writes, such as requests to a cluster member.
  Status permit() const;

 private:
  Api& api_;
  const std::function<std::chrono::milliseconds()> time_left_;
};

}  // namespace fairlead::kube
