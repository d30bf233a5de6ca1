#include "ctl/replication/standby/replicator.h"

#include <algorithm>
#include <set>

#include "base/planted.h"
#include "base/text.h"
#include "base/units.h"
#include "server/state/alarm.h"
#include "server/state/auth.h"

namespace fairlead::replicator {
namespace {

constexpr int64_t kHeartbeatMs = 400;
constexpr int64_t kBusyPollMs = 20, kIdlePollMs = 50;

Status with_advice(const Status& divergence) {
  if (divergence.is_ok()) return {};
  return failed_precondition(std::string(divergence.message()) +
                             ". The target is unchanged. To keep its data, run 'promote --force'; to follow this "
                             "source, use a new, empty cluster");
}

// Returns the timeline with which a forced promotion has replaced `old`. The ancestry also shows it after a restore.
std::optional<Branch> forced_successor(uint64_t old, const ClusterStatus& other) {
  if (const fairleadpb::Timeline* next = successor_of(old, other))
    return next->forced() ? std::optional(Branch{next->id(), {}, next->branch_revision()}) : std::nullopt;
  const Ancestry line = ancestry_of(other);
  const Branch* next = line.replacement_of(old);
  return next != nullptr && next->origin == Origin::kForcedPromotion ? std::optional(*next) : std::nullopt;
}

std::optional<Branch> replacement_of(const ClusterStatus& old, const ClusterStatus& other) {
  return old.role() == ClusterStatus::PRIMARY ? forced_successor(timeline_of(old), other) : std::nullopt;
}

Status two_primaries(const std::string& old, const std::string& promoted, const std::string& command) {
  return failed_precondition("two primaries: the " + promoted + " was promoted by force, but the " + old +
                             " still accepts writes. Nothing was changed. If the promotion was a drill, stop the " +
                             promoted + " and delete its data. If it has replaced the " + old + ", demote the " + old +
                             ": " + command);
}

bool has_puts(std::string_view records) {
  while (!records.empty())
    if (const Result<mvcc::KeyRecord> record = mvcc::decode_key_record(records);
        !record.is_ok() || !record->tombstone())
      return true;
  return false;
}

}  // namespace

Status Replicator::run() {
  return retry_for(env_, INT64_MAX, [this] { return run_once(); });
}

// Returns whether the source was demoted. Fails, so that it is called again, while the former primary can still return.
Result<bool> Replicator::fence_after_forced_promotion() {
  const std::optional<Branch> next = forced_successor(followed_, target());
  if (!next) return false;
  RETURN_IF_ERROR(read_source());
  const bool is_same = timeline_of(source_status_) == followed_;
  if (is_same) RETURN_IF_ERROR(demote_source());
  const bool has_followed = ancestry_of(source_status_).includes(next->id);
  if (is_same ? source_status_.revision() < next->branch_revision
              : source_status_.role() == ClusterStatus::PRIMARY && !has_followed)
    return unavailable(
        "warning: the source has restarted empty or was restored, so the former primary is not demoted yet. Keep "
        "clients away from the source, and stop it or make it a standby");
  return is_same;
}

Status Replicator::run_once() {
  RETURN_IF_ERROR(target_.refresh());
  // The promoted target may have been switched over or restored since, and the source must still be demoted.
  ASSIGN_OR_RETURN(bool fenced, fence_after_forced_promotion());
  if (!fenced) {
    RETURN_IF_ERROR(wait_for_other_replicator());
    if (followed_ == 0 || target().role() == ClusterStatus::STANDBY || target().timelines_size() <= 1) {
      RETURN_IF_ERROR(read_source());
      if (PLANTED(kRestartDemotes)) RETURN_IF_ERROR(demote_source());
      RETURN_IF_ERROR(check_not_promoted());
      return attach_and_copy(false);
    }
    ASSIGN_OR_RETURN(fenced, fence_after_forced_promotion());
    if (!fenced && forced_successor(followed_, target())) RETURN_IF_ERROR(check_not_promoted());
  }
  env_.log(has_test_data(target()) ? "the target was promoted for a drill; replication has finished"
                                   : "the target was promoted; replication has finished");
  return {};
}

Status Replicator::read_source() {
  source_.set_target(target());
  ASSIGN_OR_RETURN(source_status_, source_.status());
  return {};
}

Status Replicator::check_not_promoted() const {
  if (replacement_of(source_status_, target())) return two_primaries("source", "target", options_.demote_source);
  if (target().role() == ClusterStatus::STANDBY) return {};
  if (replacement_of(target(), source_status_) && source_status_.role() == ClusterStatus::PRIMARY)
    return two_primaries("target", "source", options_.demote_target);
  if (target().role() != ClusterStatus::PRIMARY) return {};
  if (has_test_data(target()))
    return failed_precondition(
        "the target was promoted for a drill. To make it a standby again, start it with empty data directories and "
        "--fairlead-start-as-standby");
  const fairleadpb::Timeline* next = successor_of(timeline_of(source_status_), target());
  if (next == nullptr) return {};
  return failed_precondition(
      next->forced()
          ? "the target replaced this source in a forced promotion. If that was a drill, delete the target's "
            "data, and run 'promote --force' on the source"
          : "the target was promoted in place of this source; to make a Fairlead source its standby, swap "
            "--from and --to");
}

Status Replicator::catch_up() {
  RETURN_IF_ERROR(target_.refresh());
  RETURN_IF_ERROR(read_source());
  if (target().role() == ClusterStatus::PRIMARY) return {Code::kAborted, "the target is not a standby"};
  return attach_and_copy(true);
}

Status Replicator::fence() {
  return retry_for(env_, INT64_MAX, [this]() -> Status {
    RETURN_IF_ERROR(target_.refresh());
    RETURN_IF_ERROR(read_source());
    RETURN_IF_ERROR(demote_source());
    RETURN_IF_ERROR(read_source());
    if (source_status_.role() != ClusterStatus::PRIMARY) return {};
    if (target().role() != ClusterStatus::PRIMARY)
      return failed_precondition("the source was not demoted, because the target has not replaced it");
    if (has_test_data(target()) || replacement_of(target(), source_status_)) return check_not_promoted();
    if (has_test_data(source_status_))
      return failed_precondition("the source is a copy from a drill, which the target has not replaced");
    return unavailable("the source is a primary with another history: stop it, or recreate it as a standby");
  });
}

Status Replicator::check() {
  RETURN_IF_ERROR(target_.refresh());
  RETURN_IF_ERROR(read_source());
  RETURN_IF_ERROR(check_pair());
  if (source_status_.timelines().empty()) source_status_.add_timelines();
  return follow(RoleRequest::FOLLOW, true);
}

Status Replicator::wait_for_other_replicator() {
  if (takeover_ms_.failures() == 0) takeover_ms_.next();
  bool logged = false;
  for (int64_t active_at = env_.now_ms(); target().role() == ClusterStatus::STANDBY;) {
    followed_ = timeline_of(target());
    if (target().replicator() == target_.replicator() || env_.now_ms() - active_at > takeover_ms_.last()) break;
    const uint64_t sequence = target().sequence();
    RETURN_IF_ERROR(env_.sleep(kHeartbeatMs / 2));
    RETURN_IF_ERROR(target_.refresh());
    if (target().sequence() == sequence) continue;
    active_at = env_.now_ms();
    if (std::exchange(logged, true)) continue;
    env_.log("another replicator or a switchover is writing to the target; waiting until it stops");
    takeover_ms_.next();
  }
  return {};
}

Status Replicator::demote_source() {
  const std::optional<Branch> next = replacement_of(source_status_, target());
  if (!next || PLANTED(kOldPrimaryStays)) return {};
  RoleRequest request = role_request(RoleRequest::DEMOTE, source_status_, next->id);
  request.set_target(target().instance() != 0 ? target().instance() : next->id);  // A restored cluster has no instance.
  RETURN_IF_ERROR(source_.change_role(request).status());
  if (const Answer fenced = source_.rejects_writes(); !fenced.is_yes())
    return {fenced.kind == Answer::kNo ? Code::kFailedPrecondition : Code::kUnavailable,
            "cannot demote the source: " + fenced.detail};
  env_.log("demoted the source, because a forced promotion replaced it at revision " +
           std::to_string(next->branch_revision) + "; it keeps its data, up to revision " +
           std::to_string(source_status_.revision()));
  return {};
}

// After the source has restarted empty, the target may have the only copy of the data.
Status Replicator::check_source_has_timeline() const {
  const auto is_followed = [&](const fairleadpb::Timeline& t) { return t.id() == timeline_of(target()); };
  const bool has_copy = !target().seeding() || target().complete_revision() != 0;
  if (target().role() == ClusterStatus::PRIMARY || !has_copy || PLANTED(kTimelineIgnored) ||
      std::ranges::any_of(source_status_.timelines(), is_followed))
    return {};
  return with_advice(failed_precondition(
      "the target was not copied from this source, or the source was restored or "
      "replaced, so the target may have the only copy of the data. The source is at "
      "revision " +
      std::to_string(source_status_.revision()) + ", and the target at " + std::to_string(target().revision())));
}

Status Replicator::check_pair() {
  const ClusterStatus& source = source_status_;
  if (source.instance() != 0 && source.instance() == target().instance())
    return failed_precondition("the source and the target are the same cluster");
  if (source.role() == ClusterStatus::STANDBY)
    return failed_precondition("the source is a standby: check that the source and the target are not swapped");
  RETURN_IF_ERROR(check_source_has_timeline());
  if (target().role() == ClusterStatus::STANDBY && timeline_of(source) == timeline_of(target()))
    RETURN_IF_ERROR(with_advice(Position{target().revision(), 0, target().source_index()}.check_source(source)));
  const uint64_t quota = target().quota_bytes();
  if (quota != 0 && source.used_bytes() > quota && target().role() == ClusterStatus::PRIMARY)
    return failed_precondition("the source has " + format_bytes(source.used_bytes()) +
                               " of data, but the target's quota is " + format_bytes(quota) +
                               ": raise its --quota-backend-bytes");
  if (quota != 0 && quota < source.quota_bytes() && !std::exchange(warned_of_quota_, true))
    env_.log("warning: the target's quota of " + format_bytes(quota) + " is smaller than the source's of " +
             format_bytes(source.quota_bytes()) + "; if the target fills up, replication pauses until you raise it");
  return {};
}

Status Replicator::follow(RoleRequest::Action action, bool dry_run) {
  RoleRequest request = role_request(action, target(), target_.replicator());
  *request.mutable_timelines() = source_status_.timelines();
  *request.mutable_ancestry() = source_status_.ancestry();
  request.set_election_timeout_ms(source_status_.election_timeout_ms());
  request.set_dry_run(dry_run);
  return target_.change_role(request);
}

Status Replicator::attach_and_copy(bool until_consistent) {
  if (source_status_.timelines().empty()) {
    RETURN_IF_ERROR(check_source_has_timeline());
    ASSIGN_OR_RETURN(source_status_,
                     source_.change_role(role_request(RoleRequest::START_TIMELINE, source_status_, env_.random())));
    RETURN_IF_ERROR(target_.refresh());
    ASSIGN_OR_RETURN(source_status_, source_.status());
  }
  RETURN_IF_ERROR(check_pair());
  RETURN_IF_ERROR(follow(RoleRequest::FOLLOW));
  followed_ = timeline_of(target());
  const int64_t revision = target().revision();
  if (!until_consistent)
    env_.log("replicating timeline " + hex(timeline_of(target())) + " from revision " + std::to_string(revision));
  // A full target rejects puts, so the compaction that may free space goes first.
  if (target().alarm())
    RETURN_IF_ERROR(
        send({.revision = revision, .compact_revision = std::min(source_status_.compact_revision(), revision)}));
  if (target().seeding() && revision == 1) return copy_from(0, until_consistent);
  Status status = copy_from(Position{revision}.resume_at(source_status_), until_consistent);
  if (!is_compacted(status)) return status;
  ASSIGN_OR_RETURN(const ClusterStatus now, source_.status());
  if (timeline_of(now) != timeline_of(source_status_)) return status;
  source_status_ = now;
  env_.log("the source has compacted the changes after revision " + std::to_string(target().revision()) +
           "; seeding the target again");
  return copy_from(0, until_consistent);
}

Status Replicator::copy_from(int64_t revision, bool until_consistent) {
  const ClusterStatus source = source_status_, start = target();
  CHECK(start.role() == ClusterStatus::STANDBY, "changes are copied only to a standby");
  start_ = {start.revision(), start.seeding() ? 0 : start.checksum()};
  survivors_ = revision == 0 ? std::optional(KeyRevisions()) : std::nullopt;
  pending_.clear();
  source_times_.clear();
  sent_at_ = env_.now_ms() - kHeartbeatMs;
  bool in_sync = false;
  return source_.stream(source, start, revision, [&](const Chunk& chunk) -> Result<bool> {
    const bool consistent = chunk.source_index != 0;
    if (consistent && until_consistent) sent_at_ = env_.now_ms() - kHeartbeatMs;
    RETURN_IF_ERROR(consume(chunk));
    if (consistent && until_consistent) return false;
    if (consistent && !std::exchange(in_sync, true)) {
      env_.log("the standby is in sync at revision " + std::to_string(target().revision()));
      pending_.shrink_to_fit();
      env_.release_memory();
    }
    const int64_t poll_ms = chunk.records.empty() ? kIdlePollMs : kBusyPollMs;
    RETURN_IF_ERROR(env_.sleep(consistent ? std::max<int64_t>(0, chunk.time_ms + poll_ms - env_.now_ms()) : 0));
    return true;
  });
}

Status Replicator::consume(const Chunk& chunk) {
  constexpr size_t kSourceTimesMax = 100'000;
  if (chunk.superseded && !std::exchange(warned_of_demotion_, true))
    env_.log(
        "warning: the source is demoted for another cluster; restart this command with the new primary as the source");
  if (chunk.source_revision != 0 && !chunk.superseded) {
    source_status_.set_revision(chunk.source_revision);
    if (source_times_.size() == kSourceTimesMax) source_times_.pop_back();
    source_times_.emplace_back(chunk.source_revision, chunk.time_ms);
  }
  std::string_view records = chunk.records;
  RETURN_IF_ERROR(skip_known_records(records));
  pending_ += records;
  if (chunk.complete_revision <= target().revision() && chunk.source_index == 0) return heartbeat();
  if (survivors_) RETURN_IF_ERROR(delete_missing_keys());
  RETURN_IF_ERROR(check_access(chunk));
  return send_pending(chunk);
}

Status Replicator::skip_known_records(std::string_view& records) {
  for (std::string_view rest = records; !rest.empty(); records = rest) {
    ASSIGN_OR_RETURN(const mvcc::KeyRecord record, mvcc::decode_key_record(rest));
    if (record.position.main > start_.revision) break;
    if (survivors_ && record.tombstone()) {
      survivors_->erase(hash_of(record.key));
    } else if (survivors_) {
      (*survivors_)[hash_of(record.key)] = record.position.main;
    } else {
      RETURN_IF_ERROR(with_advice(start_.check_record(record)));
    }
  }
  return {};
}

// Compaction has removed deletes that the target missed. Every key whose version the source no longer has is deleted in
// the target's next revision, which is compacted when the copy is complete.
Status Replicator::delete_missing_keys() {
  mvcc::Position next{start_.revision + 1, 0};
  std::set<std::string_view> rewritten;
  size_t end = 0;
  for (std::string_view rest = pending_; !rest.empty(); end = pending_.size() - rest.size()) {
    ASSIGN_OR_RETURN(const mvcc::KeyRecord record, mvcc::decode_key_record(rest));
    if (record.position.main > next.main) break;
    next.sub = record.position.sub + 1;
    rewritten.insert(record.key);
  }
  const KeyRevisions survivors = *std::exchange(survivors_, std::nullopt);
  size_t matches = 0;
  std::string tombstones;
  RETURN_IF_ERROR(target_.for_each_key(start_.revision, [&](const mvccpb::KeyValue& kv) {
    const auto it = survivors.find(hash_of(kv.key()));
    if (it != survivors.end())
      matches += it->second == kv.mod_revision() ? 1 : 0;
    else if (!rewritten.contains(kv.key()) && !PLANTED(kReseedKeepsDeleted))
      mvcc::append_key_record(tombstones, mvcc::tombstone_record({next.main, next.sub++}, kv.key()));
    return heartbeat();
  }));
  if (matches != survivors.size() && !target().seeding())
    return with_advice(Position::diverged("it has old versions of keys that the target lacks"));
  pending_.insert(end, tombstones);
  RETURN_IF_ERROR(follow(RoleRequest::SEED));
  return target().revision() == start_.revision
             ? Status()
             : Status(Code::kAborted, "another replicator has written to the target");
}

Status Replicator::check_access(const Chunk& chunk) const {
  if (!options_.target_user || (chunk.replaced_kinds & state::kAuthKinds) == 0) return {};
  const std::string& name = options_.target_user->empty() ? target().common_name() : *options_.target_user;
  bool enabled = false, admin = false;
  for (std::string_view rest = chunk.metadata; !rest.empty();) {
    ASSIGN_OR_RETURN(const mvcc::SideRecord record, mvcc::decode_side_record(rest));
    if (record.kind == mvcc::SideKind::kAuth) enabled = record.payload.starts_with('\1');
    if (record.kind != mvcc::SideKind::kUser || record.id != name) continue;
    state::User user;
    admin = state::decode_user(record.payload, user) && std::ranges::count(user.roles, "root") > 0;
  }
  if (!enabled || admin) return {};
  return failed_precondition("the source's users replace the target's, and would lock out the replicator, which is " +
                             (name.empty() ? "anonymous" : go_quote(name)) +
                             " there: pass --to-user or --to-cert for a user with the root role on the source");
}

// Sends the complete revisions. Batches end between revisions, and fit into one request if possible. A full target gets
// one revision at a time, so that a put does not hold back the deletes before it.
Status Replicator::send_pending(const Chunk& chunk) {
  state::Batch batch{.revision = target().revision(),
                     .compact_revision = chunk.compact_revision,
                     .base_revision = chunk.base_revision};
  const std::string_view all = pending_;
  size_t begin = 0, end = 0;
  for (std::string_view rest = all; !rest.empty(); end = all.size() - rest.size()) {
    ASSIGN_OR_RETURN(const mvcc::KeyRecord record, mvcc::decode_key_record(rest));
    if (record.position.main > chunk.complete_revision) break;
    if (record.position.main > batch.revision && end > begin &&
        (target().alarm() || all.size() - rest.size() - begin > target_.request_bytes_max() / 8 * 7)) {
      batch.records = all.substr(begin, end - begin);
      RETURN_IF_ERROR(send(batch));
      begin = end;
    }
    batch.revision = record.position.main;
  }
  batch.revision = chunk.complete_revision;
  batch.records = all.substr(begin, end - begin);
  batch.source_index = chunk.source_index;
  batch.replaced_kinds = chunk.replaced_kinds;
  batch.metadata = chunk.metadata;
  const bool changes = batch.revision != target().revision() || !batch.metadata.empty() || batch.replaced_kinds != 0 ||
                       batch.compact_revision > target().compact_revision() || !target().consistent();
  if (changes || env_.now_ms() - sent_at_ >= kHeartbeatMs) RETURN_IF_ERROR(send(batch));
  pending_.erase(0, end);
  return {};
}

Status Replicator::send(state::Batch batch) {
  if (batch.compact_revision > batch.revision) batch.compact_revision = -1;
  // A full target would store all fragments of such a batch before it rejects the last.
  if (target().alarm() && batch.records.size() > target_.request_bytes_max() && has_puts(batch.records))
    return {Code::kResourceExhausted, "the target has an alarm: " + std::string(state::err_no_space().message())};
  sent_at_ = env_.now_ms();
  int64_t age_ms = -1;
  for (; !source_times_.empty() && source_times_.front().first <= batch.revision; source_times_.pop_front())
    age_ms = sent_at_ - source_times_.front().second;
  if (target().seeding() && batch.source_index == 0) age_ms = -1;  // Only the previous copy could be promoted.
  RETURN_IF_ERROR(target_.apply(batch, source_status_.revision(), age_ms));
  if (target().seeding()) log_progress();
  return {};
}

// Keeps other replicators from taking over during long steps.
Status Replicator::heartbeat() {
  return env_.now_ms() - sent_at_ < kHeartbeatMs ? Status() : send({.revision = target().revision()});
}

void Replicator::log_progress() {
  constexpr int64_t kIntervalMs = 2000;
  if (env_.now_ms() - logged_at_ < kIntervalMs) return;
  logged_at_ = env_.now_ms();
  env_.log("seeding: revision " + std::to_string(target().revision()) + " of " +
           std::to_string(source_status_.revision()) + ", " + format_bytes(target().used_bytes()) + " of about " +
           format_bytes(source_status_.used_bytes()));
}

}  // namespace fairlead::replicator
