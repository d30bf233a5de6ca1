// Takes changes of users, roles and the switch through the log, one at a time. A change that another member's has
// overtaken is planned again, until the request's timeout.
//
// Bounds: kAuthChangesMax wait, then kResourceExhausted. Threads: the loop.
#pragma once

#include <deque>
#include <functional>

#include "base/lifetime.h"
#include "server/api_v2/auth_plans.h"
#include "server/node/node.h"

namespace fairlead::api_v2 {

constexpr size_t kAuthChangesMax = 256;

class AuthWriter {
 public:
  using Planner = std::function<Result<AuthPlan>(const v2::Tree& tree)>;
  // The plan that was carried out. kAborted: the tree refused a write, or its outcome is not known.
  using Done = std::function<void(const Result<AuthPlan>& plan)>;

  AuthWriter(io::Loop& loop, node::Node& node) : loop_(loop), node_(node) {}

  // The caller has waited for the read barrier. `done` may run inside the call.
  void change(Planner planner, Done done);

 private:
  struct Change {
    Planner planner;
    Done done;
    io::Nanos deadline = 0;
  };
  void plan_next();
  void write(size_t step);
  void on_written(size_t step, const v2::Error& error);
  void finish(const Result<AuthPlan>& result);

  io::Loop& loop_;
  node::Node& node_;
  std::deque<Change> changes_;
  AuthPlan plan_;  // of the first change
  Lifetime lifetime_;
};

}  // namespace fairlead::api_v2
