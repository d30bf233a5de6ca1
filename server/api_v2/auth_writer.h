// Proposes changes to v2 users, roles and the auth-enabled flag, one at a time. A change that conflicts with one from
// another member is recomputed and retried until the request times out.
//
// Bounds: at most kAuthChangesMax changes are queued; more fail with kResourceExhausted. Threads: event loop only.
#pragma once

#include <deque>
#include <functional>

#include "base/lifetime.h"
#include "server/api_v2/auth_plans.h"
#include "server/api_v2/response.h"
#include "server/node/node.h"

namespace fairlead::api_v2 {

constexpr size_t kAuthChangesMax = 256;

class AuthWriter {
 public:
  using Planner = std::function<Result<AuthPlan>(const v2::Tree& tree)>;  // computes a change's writes and response
  // Receives the executed plan, or kAborted if a write was rejected or its outcome is unknown.
  using Done = std::function<void(const Result<AuthPlan>& plan)>;

  AuthWriter(io::Loop& loop, node::Node& node) : loop_(loop), node_(node) {}

  // The caller must first wait until all committed writes are applied locally. `done` may run synchronously.
  void change(Planner planner, const Reply& reply, Done done);

 private:
  struct Change {
    Planner planner;
    Done done;
    node::CallActive active;
    io::Nanos deadline = 0;
  };
  void plan_next();
  void write(size_t step);  // `step` is an index into plan_.writes
  void on_written(size_t step, const v2::Error& error);
  void finish(const Result<AuthPlan>& result);

  io::Loop& loop_;
  node::Node& node_;
  std::deque<Change> changes_;
  AuthPlan plan_;      // for the change at the front of the queue
  Lifetime lifetime_;  // disables pending callbacks on destruction
};

}  // namespace fairlead::api_v2
