#include "server/api_v2/auth_writer.h"

#include <utility>

#include "server/node/errors.h"

namespace fairlead::api_v2 {
namespace {

bool overtaken(const v2::Error& error) {
  using enum v2::ErrorCode;
  return error.code == kCompareFailed || error.code == kNodeExists || error.code == kKeyNotFound;
}

}  // namespace

void AuthWriter::change(Planner planner, const Reply& reply, Done done) {
  if (changes_.size() >= kAuthChangesMax) return done(node::err_too_many_requests());
  changes_.push_back(
      {std::move(planner), std::move(done), call_active(reply, loop_), loop_.now() + node_.config().request_timeout()});
  if (changes_.size() == 1) plan_next();
}

// Completes queued changes until one needs a write.
void AuthWriter::plan_next() {
  while (!changes_.empty()) {
    const Change& change = changes_.front();
    Result<AuthPlan> plan =
        loop_.now() < change.deadline ? change.planner(node_.state().v2()) : Result<AuthPlan>(node::err_timeout());
    if (plan.is_ok()) {
      plan_ = *std::move(plan);
      return write(0);
    }
    finish(plan);
  }
}

// A change that has begun is completed even if its client has left.
void AuthWriter::write(size_t step) {
  node_.v2().write(plan_.writes.at(step).command(),
                   lifetime_.guard([this, step](const v2::Outcome& outcome) { on_written(step, outcome.error); }),
                   step == 0 ? changes_.front().active : nullptr);
}

// A conflicting write was applied locally before this one, so the next plan sees it.
void AuthWriter::on_written(size_t step, const v2::Error& error) {
  if (!error && step + 1 < plan_.writes.size()) return write(step + 1);
  if (!error)
    finish(std::move(plan_));
  else if (!overtaken(error))
    finish(Status(Code::kAborted, error.cause));
  plan_next();
}

// The change leaves the queue last: one that arrives meanwhile must not start a second round.
void AuthWriter::finish(const Result<AuthPlan>& result) {
  changes_.front().done(result);
  changes_.pop_front();
}

}  // namespace fairlead::api_v2
