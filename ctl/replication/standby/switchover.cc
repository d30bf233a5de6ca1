#include "ctl/replication/standby/switchover.h"

#include <algorithm>
#include <tuple>

#include "base/planted.h"
#include "base/text.h"

namespace fairlead::replicator {
namespace {

constexpr int64_t kIsolationPollMs = 50;
constexpr int64_t kRecheckMs = 3000;
constexpr int64_t kReminderMs = 30'000;
constexpr int64_t kConflictPauseMaxMs = 20'000;

Status fence_lifted() {
  return failed_precondition(
      "the source accepts writes again: the switchover was aborted, or etcd's CORRUPT alarm was disarmed");
}

Status check_unchanged(const ClusterStatus& fenced, const ClusterStatus& now) {
  if (now.role() == ClusterStatus::STANDBY) return {Code::kAborted, "the source has become a standby"};
  if (now.role() != ClusterStatus::DEMOTED || now.target() != fenced.target() || now.revision() != fenced.revision())
    return fence_lifted();
  if (now.auth_revision() != fenced.auth_revision() || now.auth_enabled() != fenced.auth_enabled())
    return failed_precondition(
        "users or roles changed on the fenced source: review them, and run the switchover again");
  return {};
}

}  // namespace

// The target is a primary. That is a success only if it has replaced this very source.
Status Switchover::check_finished(const ClusterStatus& target) {
  if (target.timelines_size() < 2)
    return failed_precondition(
        "the target is not a standby: check that the endpoints are not swapped, and run 'replicate' first");
  if (timeline_of(target) == id_) return {};
  if (const Origin origin = ancestry_of(target).own().origin; origin != Origin::kSwitchover)
    return failed_precondition("the target is already a primary after a " + std::string(origin_name(origin)));
  const uint64_t replaced = target.timelines(target.timelines_size() - 2).id();
  const Result<ClusterStatus> source = source_.status();
  if (is_retryable(source.status())) {
    if (options_.timeline != 0 && options_.timeline != replaced)
      return failed_precondition("the target is a primary, but has replaced timeline " + hex(replaced) + ", not " +
                                 hex(options_.timeline));
    if (options_.timeline == replaced || confirmed() || PLANTED(kSilenceIsSuccess)) return {};
    return unavailable(std::string(source.status().message()) +
                       ". The target is a primary after an earlier switchover, but it is unknown whether that was from "
                       "this source. If it was, and the source is stopped, add --source-isolated");
  }
  RETURN_IF_ERROR(source.status());
  if (source->role() == ClusterStatus::PRIMARY)
    return failed_precondition("both the source and the target are primaries: check the endpoints");
  if (timeline_of(*source) != replaced && timeline_of(*source) != timeline_of(target))
    return failed_precondition("the target is a primary, but has not replaced this source: check the endpoints");
  return {};
}

Result<bool> Switchover::check() {
  ASSIGN_OR_RETURN(const ClusterStatus target, status_of(target_));
  if (target.role() == ClusterStatus::PRIMARY) {
    RETURN_IF_ERROR(check_finished(target));
    return false;
  }
  if (target.alarm()) return failed_precondition("the target has an alarm: see 'alarm list', and resolve it first");
  const Result<ClusterStatus> source = source_.status();
  if (is_retryable(source.status()) && target.verified()) {
    if (source_isolated()) return true;
    return unavailable(std::string(source.status().message()) +
                       ". The target matched etcd when it was fenced. If all etcd members are stopped, and the "
                       "alarm was not disarmed, add --source-isolated");
  }
  RETURN_IF_ERROR(source.status());
  const Status follows = replicator_.check();
  if (!is_retryable(follows) && replicator_.target().epoch() > target.epoch())
    return Status(Code::kAborted, "the role of the target was changed concurrently");
  RETURN_IF_ERROR(follows);
  RoleRequest request = role_request(RoleRequest::DEMOTE, *source, env_.random());
  request.set_target(target.instance());
  request.set_dry_run(true);
  RETURN_IF_ERROR(source_.change_role(request).status());
  return true;
}

Status Switchover::run(int64_t timeout_ms) {
  deadline_ = env_.now_ms() + timeout_ms;
  int conflicts = 0;
  Status status = retry_for(env_, timeout_ms, [&] {
    const int64_t began = env_.now_ms();
    Status result = attempt();
    // Two switchovers displace each other's replicators until one waits for longer than the other needs.
    if (result.code() == Code::kAborted && ++conflicts > 1)
      RETURN_IF_ERROR(env_.sleep(static_cast<int64_t>(
          env_.random() % std::min(kConflictPauseMaxMs, conflicts * (env_.now_ms() - began + 1)))));
    return result;
  });
  // If the fence has leaked, a later run must not rely on the comparison, even if the source is stopped by then.
  if (status.code() == Code::kFailedPrecondition && started())
    std::ignore = retry_for(env_, kRecheckMs, [this] { return cancel(); });
  return status;
}

Status Switchover::cancel() {
  ASSIGN_OR_RETURN(const ClusterStatus target, status_of(target_));
  if (target.switchover() != id_ || !target.verified()) return {};
  return change_role(target_, role_request(RoleRequest::CANCEL, target, 0)).status();
}

// One failed call does not show that the source has stopped.
Result<ClusterStatus> Switchover::last_source_status() {
  const int64_t end = env_.now_ms() + kRecheckMs;
  for (;;) {
    Result<ClusterStatus> status = source_.status();
    if (!is_retryable(status.status()) || env_.now_ms() >= end || source_.stopped().is_yes()) return status;
    RETURN_IF_ERROR(env_.sleep(kIsolationPollMs));
  }
}

Status Switchover::attempt() {
  fenced_.Clear();
  drained_ = false;
  for (Phase phase = Phase::kInspect; phase != Phase::kDone;) {
    check_invariants(phase);
    ASSIGN_OR_RETURN(const Phase next, step(phase));
    CHECK(next > phase, "an attempt of a switchover only moves forward");
    phase = next;
  }
  return {};
}

void Switchover::check_invariants(Phase phase) const {
  CHECK(phase <= Phase::kFence || (id_ != 0 && fenced_.revision() > 0), "the source must be fenced first");
  CHECK(drained_ == (phase > Phase::kDrain), "the target must equal the fenced source before it is promoted");
}

Result<Switchover::Phase> Switchover::step(Phase phase) {
  switch (phase) {
    case Phase::kInspect:
      return inspect();
    case Phase::kCompare:
      return compare_while_serving();
    case Phase::kFence:
      return fence();
    case Phase::kDrain:
      return drain();
    case Phase::kAwaitStop:
      return await_stop();
    default:
      RETURN_IF_ERROR(finish(RoleRequest::PROMOTE));
      return Phase::kDone;
  }
}

Result<Switchover::Phase> Switchover::inspect() {
  ASSIGN_OR_RETURN(const ClusterStatus target, status_of(target_));
  if (target.role() == ClusterStatus::PRIMARY) {
    RETURN_IF_ERROR(check_finished(target));
    return Phase::kDone;
  }
  if (id_ != 0 && target.switchover() != id_) return failed_precondition("the switchover was aborted");
  const Result<ClusterStatus> source = target.verified() ? last_source_status() : source_.status();
  if (is_retryable(source.status()) && target.verified() && source_isolated()) {
    env_.log("the source is unreachable; continuing from the comparison that was made while it was fenced");
    id_ = target.switchover();
    fenced_.set_revision(target.revision());
    fenced_.set_applied_index(target.source_index());
    drained_ = true;
    return Phase::kPromote;
  }
  RETURN_IF_ERROR(source.status());
  if (source->role() != ClusterStatus::DEMOTED && demoted_) return fence_lifted();
  if (!confirmed()) source_.watch_members();
  return source->role() == ClusterStatus::DEMOTED ? Phase::kFence : Phase::kCompare;
}

// Hashing all keys is slow, so it is done before the pause. If compactions keep interrupting it, it is done in the pause.
Result<Switchover::Phase> Switchover::compare_while_serving() {
  constexpr int kComparisonsMax = 3;
  while (hashed_ == 0 && comparisons_ < kComparisonsMax) {
    RETURN_IF_ERROR(replicator_.catch_up());
    if (comparisons_ == 0) env_.log("comparing the hashes of all keys");
    const Result<int64_t> revision = source_.compare_keys(target_);
    // The hashes also differ if keep-versions was set on a key between the two calls.
    const bool transient =
        revision.code() == Code::kAborted || revision.code() == Code::kDataLoss || is_compacted(revision.status());
    if (!transient) {
      ASSIGN_OR_RETURN(hashed_, Result(revision));
    } else if (++comparisons_ == kComparisonsMax && revision.code() == Code::kDataLoss) {
      comparisons_ = 0;
      return revision.status();
    } else {
      env_.log(std::string(revision.status().message()) + "; comparing again");
    }
  }
  return Phase::kFence;
}

Result<Switchover::Phase> Switchover::fence() {
  RETURN_IF_ERROR(replicator_.catch_up());
  ASSIGN_OR_RETURN(ClusterStatus source, source_.status());
  ASSIGN_OR_RETURN(ClusterStatus target, status_of(target_));
  if (target.role() != ClusterStatus::STANDBY || timeline_of(source) != timeline_of(target) ||
      (id_ != 0 && target.switchover() != id_))
    return Status(Code::kAborted, "the role of a cluster was changed concurrently");
  RETURN_IF_ERROR(env_.sleep(0));
  if (target.switchover() == 0) {
    ASSIGN_OR_RETURN(target, change_role(target_, role_request(RoleRequest::PREPARE, target, env_.random())));
  }
  id_ = target.switchover();
  if (source.switchover() != id_) {
    RoleRequest request = role_request(RoleRequest::DEMOTE, source, id_);
    request.set_target(target.instance());
    ASSIGN_OR_RETURN(source, source_.change_role(request));
  }
  RETURN_IF_ERROR(check_fence());
  if (!std::exchange(demoted_, true))
    env_.log("fenced the source at revision " + std::to_string(source.revision()) + "; writes are paused");
  fenced_ = source;
  return Phase::kDrain;
}

Status Switchover::check_fence() {
  const Answer fenced = source_.rejects_writes();
  if (fenced.kind == Answer::kUnknown) return unavailable("cannot tell whether the source is fenced: " + fenced.detail);
  if (fenced.is_yes()) return {};
  return demoted_ ? fence_lifted() : failed_precondition("the fence has no effect: " + fenced.detail);
}

Result<Switchover::Phase> Switchover::drain() {
  if (PLANTED(kPromoteUndrained)) {
    fenced_.set_revision(replicator_.target().revision());
    fenced_.set_applied_index(0);
    drained_ = true;
    return Phase::kPromote;
  }
  RETURN_IF_ERROR(replicator_.catch_up());
  const Status equal = source_.compare(target_, hashed_);
  // A difference is meaningless if either cluster has accepted writes since.
  ASSIGN_OR_RETURN(const ClusterStatus now, source_.status());
  RETURN_IF_ERROR(check_unchanged(fenced_, now));
  if (!equal.is_ok()) {
    ASSIGN_OR_RETURN(const ClusterStatus target, status_of(target_));
    return target.switchover() == id_ ? equal
                                      : Status(Code::kAborted, "the role of the target was changed concurrently");
  }
  RETURN_IF_ERROR(check_fence());
  drained_ = true;
  return source_isolated() ? Phase::kPromote : Phase::kAwaitStop;
}

Result<Switchover::Phase> Switchover::await_stop() {
  RETURN_IF_ERROR(finish(RoleRequest::MARK_VERIFIED));
  env_.log(
      "the target is identical to etcd. Stop all etcd members now. Or cut off etcd's clients, and then type 'isolated' "
      "or run this command again with --source-isolated");
  Answer logged = Answer::yes();
  int64_t logged_at = 0;
  for (bool isolated = false; !isolated;) {
    if (env_.now_ms() >= deadline_)
      return Status(Code::kDeadlineExceeded, "timed out waiting for etcd to stop; " + logged.detail);
    RETURN_IF_ERROR(env_.sleep(kIsolationPollMs));
    const Answer stopped = confirmed() ? Answer::yes() : source_.stopped();
    isolated = stopped.is_yes();
    if (!isolated && (stopped != logged || env_.now_ms() - logged_at > kReminderMs)) {
      env_.log(stopped.kind == Answer::kNo
                   ? "waiting for etcd to stop; " + stopped.detail
                   : "cannot tell whether etcd has stopped: " + stopped.detail +
                         ". Once no client can reach it, type 'isolated' or run this command with --source-isolated");
      logged = stopped;
      logged_at = env_.now_ms();
    }
    const Result<ClusterStatus> now = isolated ? last_source_status() : source_.status();
    if (!is_retryable(now.status())) RETURN_IF_ERROR(now.is_ok() ? check_unchanged(fenced_, *now) : now.status());
    ASSIGN_OR_RETURN(const ClusterStatus target, status_of(target_));
    if (target.switchover() != id_) return Status(Code::kAborted, "the role of the target was changed concurrently");
  }
  return Phase::kPromote;
}

Status Switchover::finish(RoleRequest::Action action) {
  RETURN_IF_ERROR(env_.sleep(0));
  ASSIGN_OR_RETURN(const ClusterStatus target, status_of(target_));
  if (timeline_of(target) == id_) return {};
  RoleRequest request = role_request(action, target, id_);
  request.set_revision(fenced_.revision());
  request.set_index(fenced_.applied_index());
  return change_role(target_, request).status();
}

Status Switchover::abort(int64_t timeout_ms) {
  return retry_for(env_, timeout_ms, [this] { return attempt_abort(); });
}

// The source is read first. Its demotion was then prepared before the cancellation, and any later one changes the epoch.
Status Switchover::attempt_abort() {
  const Result<ClusterStatus> source = source_.status();
  ASSIGN_OR_RETURN(const ClusterStatus target, status_of(target_));
  if (target.role() != ClusterStatus::STANDBY)
    return failed_precondition(
        "cannot abort, because the target is not a standby. If it was promoted, switch over in the other direction. "
        "If the source is etcd, the only way back is to restore a snapshot of the target (docs/migrate.md)");
  RETURN_IF_ERROR(source.status());
  if (timeline_of(*source) != timeline_of(target))
    return failed_precondition("cannot abort, because the target does not follow this source");
  if (!PLANTED(kAbortWithoutCancel))
    RETURN_IF_ERROR(change_role(target_, role_request(RoleRequest::CANCEL, target, 0)).status());
  if (source->target() != 0 && source->target() != target.instance())
    return failed_precondition("the source stays demoted for a switchover to another cluster");
  RoleRequest request = role_request(RoleRequest::RESUME, *source, 0);
  request.set_target(target.instance());  // etcd can have a fence for each of several targets.
  return source_.change_role(request).status();
}

Status Switchover::force_abort() {
  ASSIGN_OR_RETURN(const ClusterStatus source, source_.status());
  if (source.role() == ClusterStatus::PRIMARY) return {};
  if (source.role() != ClusterStatus::DEMOTED)
    return failed_precondition("cannot abort, because the source is a standby");
  RoleRequest request = role_request(RoleRequest::FORCE_PROMOTE, source, env_.random());
  request.set_revision(kRevisionBumpDefault);
  return source_.change_role(request).status();
}

}  // namespace fairlead::replicator
