// Reports whether a cluster and its source protect each other, in the condition PairHealthy.
#include <algorithm>

#include "operator/plan/pairs/pair.h"

namespace fairlead::plan {

namespace {

Condition pair_is(Truth truth, std::string reason, std::string message) {
  return {"PairHealthy", truth, std::move(reason), std::move(message)};
}

std::optional<Condition> certificate_problem(const Observed& o) {
  const SourceCertificate& c = o.source.certificate;
  // Certificates are renewed after two thirds of their lifetime, so a copy that is older was not updated.
  if (c.ends_ms == 0 || o.now_ms < c.ends_ms - (c.ends_ms - c.begins_ms) / 4) return std::nullopt;
  const bool expired = o.now_ms >= c.ends_ms;
  return pair_is(Truth::kFalse, expired ? "CertificateExpired" : "CertificateExpiring",
                 c.description + (expired ? " expired at " : " expires at ") + c.ends +
                     ": copy the source's current client certificate into that Secret");
}

Condition protection_of_primary(const Observed& o) {
  const ReplicationState& source = o.source.state;
  const auto no_standby = [](const std::string& why) {
    return pair_is(Truth::kFalse, "NoStandby", "this cluster has no standby: " + why);
  };
  if (o.source.is_etcd) return no_standby("its source is etcd. After a migration, remove spec.replication");
  if (source.is_test_data())
    return no_standby("the source is the copy of a drill. End the drill with kubectl fairlead reseed");
  if (source.role == Role::kPrimary && has_data(source))
    return no_standby("the source waits for a decision about its data");
  if (source.role == Role::kPrimary || source.seeding)
    return pair_is(Truth::kFalse, "StandbySeeding", "the standby does not have a complete copy yet");
  if (source.role == Role::kDemoted) return no_standby("the source is demoted, and does not follow this cluster");
  if (source.timeline() != o.replication.timeline())
    return no_standby("the source follows another history. Run kubectl fairlead reseed on the source");
  if (source.lag_ms > kReplicationLagMaxMs)
    return pair_is(Truth::kFalse, "StandbyLagging", "the standby is over 90 s behind");
  return pair_is(Truth::kTrue, "StandbyFollows", "the source is a standby of this cluster");
}

}  // namespace

bool source_accepts_writes(const Observed& o) {
  const ReplicationState& source = o.source.state;
  return has_source_cluster(o) && o.source.answered && source.role == Role::kPrimary && !source.gated &&
         !source.is_test_data();
}

bool has_two_primaries(const Observed& o) {
  const ReplicationState& own = o.replication;
  return source_accepts_writes(o) && own.role == Role::kPrimary && !own.is_test_data() && !follows_source(o) &&
         o.cluster.journal.gate == Gate::kOpen;
}

std::optional<Condition> pair_condition(const Observed& o) {
  if (!has_source_cluster(o)) return std::nullopt;
  if (has_two_primaries(o))
    return pair_is(Truth::kFalse, "TwoPrimaries",
                   "this cluster and its source both accept writes. Keep the clients away from one of them, and make "
                   "that one a standby with kubectl fairlead reseed");
  if (std::optional<Condition> problem = certificate_problem(o)) return problem;
  if (!o.source.answered)
    return pair_is(
        Truth::kUnknown, "SourceUnchecked",
        "the operator cannot reach the source, so it cannot tell whether that is a primary: " + o.source.error);
  const ReplicationState& own = o.replication;
  if (own.role == Role::kUnknown || o.cluster.journal.gate == Gate::kUntilChecked)
    return pair_is(Truth::kUnknown, "RoleUnknown", "the role of this cluster is not known yet");
  if (own.is_test_data())
    return pair_is(Truth::kFalse, "Drill", "this cluster is the copy of a drill, so its source has no standby");
  if (!follows_source(o)) return protection_of_primary(o);
  if (!source_accepts_writes(o))
    return pair_is(Truth::kFalse, "NoPrimary", "neither this cluster nor its source serves as the primary");
  if (has_diverged(o) || own.role == Role::kDemoted)
    return pair_is(Truth::kFalse, "NoStandby", "the source is the primary, but this cluster does not follow it");
  if (own.role == Role::kPrimary || own.seeding)
    return pair_is(Truth::kFalse, "StandbySeeding", "this cluster does not have a complete copy of its source yet");
  return pair_is(Truth::kTrue, "SourceServes", "the source is the primary");
}

}  // namespace fairlead::plan
