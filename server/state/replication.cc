#include "server/state/replication.h"

#include <algorithm>

#include "base/codec.h"
#include "base/planted.h"
#include "server/mvcc/slots.h"

namespace fairlead::state {
namespace {

using Action = RoleChange::Action;

auto replication_fields(auto& r, auto visit) {
  auto& s = r.standby;
  return visit(r.timelines, r.role, r.instance, r.epoch, r.switchover, r.target, r.verified,
               r.source_election_timeout_ms, s.replicator, s.sequence, s.source_index, s.consistent, s.seeding,
               s.detached, s.complete_revision, s.base_revision, s.checksum, s.source_revision, s.source_time_ms);
}

auto change_fields(auto& c, auto visit) {
  return visit(c.timelines, c.action, c.epoch, c.id, c.target, c.revision, c.index, c.election_timeout_ms, c.random,
               c.time_ms);
}

constexpr auto kEncodeFields = [](const std::vector<Timeline>& timelines, auto... numbers) {
  std::string out;
  put_varints(out, numbers...);
  for (const Timeline& t : timelines) put_varints(out, t.id, t.branch_revision, t.forced);
  return out;
};

auto decode_fields(std::string_view bytes) {
  return [bytes](std::vector<Timeline>& timelines, auto&... numbers) {
    Reader in(bytes);
    in.varints(numbers...);
    while (!in.at_end()) {
      Timeline& t = timelines.emplace_back();
      in.varints(t.id, t.branch_revision, t.forced);
    }
    return in.ok();
  };
}

Status require_role(const Replication& state, ClusterRole role) {
  if (state.role == role) return {};
  return failed_precondition("the role of the cluster is " + std::string(role_name(state.role)) + ", not " +
                             std::string(role_name(role)));
}

Status check_history(const Replication& state, const std::vector<Timeline>& source, int64_t revision) {
  if (PLANTED(kTimelineIgnored)) return {};
  const auto own = std::ranges::find(source, state.timeline(), &Timeline::id);
  if (own == source.end())
    return failed_precondition(
        "the target was not copied from this source, or the source was restored or replaced: "
        "check the endpoints. To keep the target's data, run 'promote --force'; to follow this source, use a new, "
        "empty "
        "cluster");
  const auto next = own + 1;
  const bool switched = next != source.end() && next->id == state.switchover && !next->forced;
  if (std::any_of(next, source.end(), [&](const Timeline& t) { return t.branch_revision < revision; }) ||
      (state.role == ClusterRole::kDemoted && !switched))
    return failed_precondition(
        "the target may have writes that the source lacks, because of a forced promotion: "
        "save a snapshot of the target, and replace it with a new, empty cluster");
  return {};
}

Status follow(Replication& state, const RoleChange& change, int64_t revision, bool empty) {
  constexpr int64_t kElectionTimeoutMaxMs = 3'600'000;
  if (change.timelines.empty() || change.timelines.size() > kTimelinesMax)
    return invalid_argument("the request must have the timelines of the source");
  if (state.primary() && (!empty || state.timelines.size() > 1))
    return failed_precondition(
        "the target is a primary that already has data: "
        "check that the source and the target are not swapped, or replicate to a new, empty cluster");
  if (state.standby.detached)
    return failed_precondition("a forced promotion of the target is unfinished: run 'promote --force' again");
  if (!state.primary()) RETURN_IF_ERROR(check_history(state, change.timelines, revision));

  Replication::Standby& standby = state.standby;
  const bool new_source = state.role != ClusterRole::kStandby || state.timeline() != change.timelines.back().id;
  const bool seed = state.primary() || change.action == Action::kSeed;
  if (seed && !std::exchange(standby.seeding, true)) standby.complete_revision = state.primary() ? 0 : revision;
  if (seed || new_source) {
    standby.source_index = 0;
    standby.consistent = state.verified = false;
  }
  if (new_source) {
    ++state.epoch;
    state.switchover = state.target = 0;
  }
  if (standby.source_time_ms == 0) standby.source_time_ms = change.time_ms;
  standby.replicator = change.id;
  ++standby.sequence;
  state.role = ClusterRole::kStandby;
  state.timelines = change.timelines;
  state.source_election_timeout_ms = std::clamp<int64_t>(change.election_timeout_ms, 0, kElectionTimeoutMaxMs);
  return {};
}

Status check_drained(const Replication& state, const RoleChange& change, int64_t revision) {
  RETURN_IF_ERROR(require_role(state, ClusterRole::kStandby));
  if (state.switchover != change.id) return failed_precondition("the switchover was aborted");
  if (!state.standby.consistent || revision != change.revision || state.standby.source_index < change.index)
    return {Code::kAborted, "the target is not at the final position of the source"};
  return {};
}

void become_primary(Replication& state) {
  state.role = ClusterRole::kPrimary;
  state.switchover = state.target = 0;
  state.verified = false;
  state.standby = {.sequence = state.standby.sequence};
}

void start_timeline(Replication& state, const Timeline& timeline) {
  if (state.timelines.size() == kTimelinesMax) state.timelines.erase(state.timelines.begin());
  state.timelines.push_back(timeline);
  become_primary(state);
}

Status demote(Replication& state, const RoleChange& change) {
  if (state.role == ClusterRole::kStandby) return require_role(state, ClusterRole::kPrimary);
  if (change.target == 0 || state.timelines.empty())
    return invalid_argument("a demotion needs a standby as its target");
  if (!state.primary() && state.target != change.target && !PLANTED(kDemotedForTwo))
    return failed_precondition("the source is already demoted for a switchover to another cluster");
  state.role = ClusterRole::kDemoted;
  state.switchover = change.id;
  state.target = change.target;
  return {};
}

Status check_complete_copy(const Replication& state) {
  if (state.primary()) return failed_precondition("the cluster is already a primary");
  if (!state.has_complete_copy())
    return failed_precondition("the standby has never had a complete copy of its source: restore a backup instead");
  return {};
}

Status force_promote(Replication& state, const RoleChange& change, int64_t revision) {
  RETURN_IF_ERROR(check_complete_copy(state));
  if (change.revision < 1 || change.revision > mvcc::kRevisionMax / 2 - revision)
    return invalid_argument("the revision bump is out of range");
  if (state.standby.seeding && !state.standby.detached) return {Code::kAborted, "the standby is being seeded"};
  const bool drill = change.action == Action::kDrill;
  if (drill && (state.role != ClusterRole::kStandby || state.switchover != 0))
    return failed_precondition("a drill needs a standby that is not in a switchover");
  // Replicators of every release demote the parent of a forced timeline, so that of a drill is not marked as one.
  start_timeline(state, {change.id, state.standby.seeding ? state.standby.complete_revision : revision, !drill});
  return {};
}

Status change_role(Replication& state, const RoleChange& change, int64_t revision) {
  switch (change.action) {
    case Action::kStartTimeline:
      if (state.timelines.empty()) start_timeline(state, {change.id, 0, false});
      return {};
    case Action::kPrepare:
    case Action::kCancel:
      state.switchover = change.action == Action::kPrepare ? change.id : 0;
      state.verified = false;
      return require_role(state, ClusterRole::kStandby);
    case Action::kDemote:
      return demote(state, change);
    case Action::kMarkVerified:
      state.verified = true;
      return check_drained(state, change, revision);
    case Action::kPromote:
      RETURN_IF_ERROR(check_drained(state, change, revision));
      start_timeline(state, {change.id, revision, false});
      return {};
    case Action::kResume:  // On a primary, the new epoch invalidates a demotion that is still in flight.
      if (state.role == ClusterRole::kStandby) return require_role(state, ClusterRole::kDemoted);
      become_primary(state);
      return {};
    case Action::kDetach:
      state.standby.detached = true;
      state.standby.replicator = change.id;
      ++state.standby.sequence;
      RETURN_IF_ERROR(require_role(state, ClusterRole::kStandby));
      return check_complete_copy(state);
    case Action::kForcePromote:
    case Action::kDrill:
      return force_promote(state, change, revision);
    default:
      return invalid_argument("unknown action");
  }
}

}  // namespace

std::string_view role_name(ClusterRole role) {
  if (role == ClusterRole::kPrimary) return "primary";
  return role == ClusterRole::kStandby ? "standby" : "demoted";
}

// Older programs recognize these errors by the beginning of their text.
Status Replication::rejection() const {
  if (role == ClusterRole::kDemoted)
    return unavailable("fairlead: this cluster was demoted; use the new primary").with_reason("ROLE_DEMOTED");
  if (standby.seeding)
    return unavailable("fairlead: this cluster is a standby that is being seeded; use the primary")
        .with_reason("ROLE_SEEDING");
  return unavailable(
             "fairlead: this cluster is a standby and serves only serializable reads and watches; use the primary")
      .with_reason("ROLE_STANDBY");
}

std::string encode_role_change(const RoleChange& change) { return change_fields(change, kEncodeFields); }

std::optional<RoleChange> decode_role_change(std::string_view payload) {
  RoleChange change;
  return change_fields(change, decode_fields(payload)) ? std::optional(change) : std::nullopt;
}

std::string encode_replication(const Replication& replication) {
  return replication_fields(replication, kEncodeFields);
}

Result<Replication> decode_replication(std::string_view record) {
  Replication replication;
  if (!replication_fields(replication, decode_fields(record)) || replication.role > ClusterRole::kDemoted)
    return data_loss("the record of the cluster's replication role is malformed");
  return replication;
}

Result<Replication> after_change(Replication state, const RoleChange& change, int64_t revision, bool empty) {
  if (change.epoch != state.epoch) return Status(Code::kAborted, "the role of the cluster was changed concurrently");
  if (change.id == 0 && change.action != Action::kCancel && change.action != Action::kResume)
    return invalid_argument("the request must have an ID");
  if (state.instance == 0) state.instance = change.random | 1;
  if (change.action == Action::kFollow || change.action == Action::kSeed) {
    RETURN_IF_ERROR(follow(state, change, revision, empty));
  } else {
    RETURN_IF_ERROR(change_role(state, change, revision));
    ++state.epoch;
  }
  return state;
}

void update_ancestry(Ancestry& ancestry, const RoleChange& change, const std::vector<Timeline>& timelines,
                     int64_t revision) {
  const bool follows = change.action == Action::kFollow || change.action == Action::kSeed;
  if (follows && change.ancestry.timeline() == timelines.back().id) ancestry = change.ancestry;
  align_ancestry(ancestry, timelines);
  if (change.action != Action::kPromote && !change.bumps_revision()) return;
  Branch& own = ancestry.own();
  own.began_ms = change.time_ms;
  if (change.bumps_revision()) own.start_revision = revision + change.revision;
  if (change.action == Action::kDrill) own.origin = Origin::kDrill;
}

}  // namespace fairlead::state
