// Decides the role of a cluster that has a source, when it is created, restored or recovered (rule AskSourceFirst).
//
// A cluster without data asks its source before it has members. A cluster with data must start them to learn its own
// role, so their pods have a closed gate, which makes them reject clients until the operator opens it.
#include "operator/plan/pairs/pair.h"

#include <algorithm>

#include "base/planted.h"
#include "operator/plan/round.h"

namespace fairlead::plan {

namespace {

constexpr TimeMs kSourceCheckMs = 1000;

Block wait_for_source(std::string reason, std::string text) {
  return {"", std::move(reason), std::move(text), {rule::kAskSourceFirst}, true};
}

std::string how_to_confirm(const Cluster& cluster) {
  return "run kubectl -n " + cluster.name_space + " annotate --overwrite flc/" + cluster.name +
         " fairlead.io/confirm-primary=" + confirmation_code(cluster);
}

// Returns the newest point in the store of a cluster that has no data. Its cluster_uid is empty if none is known.
Snapshot own_backup(const Cluster& cluster) {
  const Journal& journal = cluster.journal;
  if (journal.members.empty()) return journal.store_check.found;
  const bool is_lost = journal.cluster_id && journal.store_check.lost_cluster == journal.cluster_id;
  return is_lost ? journal.store_check.lost : Snapshot();
}

// Helps to choose between two clusters that have both lost their volumes.
std::string describe_own_backup(const Cluster& cluster) {
  const Snapshot backup = own_backup(cluster);
  if (backup.cluster_uid.empty()) return "";
  return "; this cluster's backup store has data up to revision " + std::to_string(backup.revision);
}

Block source_serves(const Observed& o) {
  return wait_for_source(
      "SourceIsPrimary",
      "the source is a primary, so this cluster must not become one. " + reseed_advice(o.cluster) +
          ". If this cluster has the data to keep, stop or delete the source, also in its manifest, and " +
          how_to_confirm(o.cluster));
}

void block(Round& r, const Block& b) {
  r.block(b.member, b.reason, b.text, b.rules, b.stalled);
  r.wake_at(r.o.now_ms + kSourceCheckMs);
}

void set_gate(Round& r, Gate gate, const char* reason, const std::string& text) {
  Journal next = r.journal;
  next.gate = gate;
  if (r.o.replication.role == Role::kPrimary && r.o.replication.timelines.size() <= 1)
    next.seeded = gate == Gate::kUntilStandby;
  ++next.source_checks;
  r.write(std::move(next), reason, text, {rule::kAskSourceFirst, rule::kStandbyRejectsWrites});
}

// Returns why the cluster must not start from its own backups, or empty, while the source has nothing to follow.
std::optional<Block> objection_to_own_data(const Observed& o) {
  const Cluster& cluster = o.cluster;
  const SourceState& source = o.source;
  if (is_confirmed(cluster)) return std::nullopt;
  if (source_has_copy(o)) return source_is_standby(o);
  if (source.answered && !source.state.is_drill()) return std::nullopt;
  const Truth history = had_earlier_data(o);
  if (history == Truth::kUnknown && store_error(o).empty())
    return Block{"", "CheckingStore", "looking for backups of an earlier cluster", {rule::kAskSourceFirst}, false};
  if (source.answered) {
    if (history == Truth::kTrue && (cluster.restores_earlier_data || cluster.begins_with_restore)) return std::nullopt;
    return wait_for_source("SourceIsDrill",
                           "this cluster has no data, and its source is the copy of a drill, which may have test data. "
                           "Set spec.bootstrap.restoreIfExists to restore a backup. To start anyway, " +
                               how_to_confirm(cluster));
  }
  if (history == Truth::kFalse) return std::nullopt;
  Block wait = source_unreachable(o);
  if (history == Truth::kUnknown) wait.text += ". The backup store cannot be read either: " + store_error(o);
  return wait;
}

// The source is this cluster's standby, and has writes that this cluster has lost.
bool source_is_ahead(const Observed& o) {
  const ReplicationState &own = o.replication, &source = o.source.state;
  if (!source_has_copy(o)) return false;
  if (!has_data(own)) return true;
  if (source.current_branch() == own.current_branch()) return source.revision > own.revision;
  const std::vector<Branch>& line = own.ancestry;
  return line.size() > 1 && line.back().origin == Origin::kQuorumRecovery &&
         line.end()[-2].id == source.current_branch() && source.revision > line.back().branch_revision;
}

void demote(Round& r, const Branch& successor) {
  const std::string via = any_voter(r);
  if (via.empty()) return;
  const uint64_t instance = r.o.source.state.instance;  // A restored cluster has none.
  r.act(
      DemoteCluster{r.cluster.name, via, r.o.replication.epoch, successor.id, instance != 0 ? instance : successor.id},
      "Demoted", "demoting this cluster, because its source has replaced it; its data is kept",
      {rule::kAskSourceFirst});
}

void check_role_of_data(Round& r) {
  const ReplicationState& own = r.o.replication;
  const SourceState& source = r.o.source;
  if (own.role != Role::kPrimary || own.is_drill())
    return set_gate(r, Gate::kOpen, "RoleKept", "the cluster keeps the role that is stored with its data");
  if (!has_data(own) && (source_is_primary(r.o) || r.cluster.starts_as_standby))
    return set_gate(r, Gate::kUntilStandby, "Following", "the cluster has no data, so it becomes a standby");
  if (const Branch* successor = replaced_by(r.o); successor != nullptr && !own.timelines.empty())
    return demote(r, *successor);
  if (is_confirmed(r.cluster) || PLANTED(kOperatorServesUnchecked))
    return set_gate(r, Gate::kOpen, "PrimaryConfirmed", "the user has confirmed that this cluster is the primary");
  if (!source.answered) return block(r, source_unreachable(r.o));
  if (source_is_ahead(r.o)) return block(r, source_is_standby(r.o));
  if (source_is_primary(r.o) || source_accepts_writes(r.o)) return block(r, source_serves(r.o));
  set_gate(r, Gate::kOpen, "SourceChecked", "the source is not a primary, so this cluster serves as the primary");
}

// Returns true while the store is being read, which may have newer data than the source.
bool look_for_lost_data(Round& r) {
  if (store_is_unchecked(r.cluster)) {
    if (!store_error(r.o).empty()) return false;
    block(r, {"", "CheckingStore", "all data is lost; looking for the newest backup", {rule::kAskSourceFirst}, false});
    return true;
  }
  const Journal& journal = r.journal;
  if (!r.cluster.has_store || !journal.cluster_id || journal.store_check.lost_cluster == journal.cluster_id)
    return false;
  Journal next = journal;
  next.store_check.pending = true;
  next.store_check.lost_cluster = journal.cluster_id;
  next.store_check.lost = {};
  r.write(std::move(next), "CheckingStore", "all data is lost; looking for the newest backup",
          {rule::kAskSourceFirst, rule::kEarlierDataIsReported});
  return true;
}

void await_seeding(Round& r) {
  const ReplicationState& own = r.o.replication;
  if (own.role != Role::kPrimary || own.timelines.size() > 1)
    return set_gate(r, Gate::kOpen, "Following", "the cluster has become a standby");
  const SourceState& source = r.o.source;
  const bool restoring = std::ranges::any_of(r.o.restores, [](const RestoreRequest& q) { return q.finished_ms == 0; });
  const bool source_is_new = source.answered && source.state.role == Role::kPrimary && !has_data(source.state);
  const bool may_serve = r.cluster.source == SourceKind::kArchive || source_is_new;
  if (!restoring && !source_is_primary(r.o) && (is_confirmed(r.cluster) || (!r.cluster.starts_as_standby && may_serve)))
    return set_gate(r, Gate::kOpen, "PrimaryConfirmed", "there is nothing to follow, so this cluster is the primary");
  if (source_has_copy(r.o)) block(r, source_is_standby(r.o));
}

}  // namespace

bool has_source_cluster(const Observed& o) { return o.cluster.source == SourceKind::kCluster && !source_is_self(o); }

bool source_is_self(const Observed& o) {
  return o.source.answered && o.replication.instance != 0 && o.source.state.instance == o.replication.instance;
}

bool has_data(const ReplicationState& state) { return state.revision > 1 || !state.timelines.empty(); }

bool source_is_primary(const Observed& o) {
  const ReplicationState& state = o.source.state;
  return has_source_cluster(o) && o.source.answered && state.role == Role::kPrimary && has_data(state) &&
         (!state.is_drill() || PLANTED(kOperatorFollowsDrill));
}

bool source_has_copy(const Observed& o) {
  const ReplicationState& state = o.source.state;
  return o.source.answered && !o.source.is_etcd && state.role != Role::kPrimary && !state.lacks_copy;
}

const Branch* replaced_by(const Observed& o) {
  if (!o.source.answered || o.replication.current_branch() == 0) return nullptr;
  const std::vector<Branch>& line = o.source.state.ancestry;
  const auto own = std::ranges::find(line, o.replication.current_branch(), &Branch::id);
  return line.end() - own < 2 || own[1].origin == Origin::kDrill ? nullptr : &own[1];
}

bool lacks_writes_of(const ReplicationState& state, const Snapshot& stored) {
  if (stored.timeline == 0 || !state.records_ancestry || state.timelines.empty() || state.seeding) return false;
  const auto branch = std::ranges::find(state.ancestry, stored.timeline, &Branch::id);
  if (branch == state.ancestry.end()) return true;
  return stored.revision > (branch + 1 == state.ancestry.end() ? state.revision : branch[1].branch_revision);
}

bool has_diverged(const Observed& o) {
  const ReplicationState &own = o.replication, &source = o.source.state;
  if (own.role == Role::kPrimary || own.role == Role::kUnknown || !source_is_primary(o) || o.source.is_etcd)
    return false;
  if (std::ranges::count(source.timelines, own.timeline()) == 0) return true;
  const Branch* next = replaced_by(o);
  return next != nullptr &&
         (next->branch_revision < own.revision || (own.role == Role::kDemoted && next->origin != Origin::kSwitchover));
}

std::string confirmation_code(const Cluster& cluster) {
  return "c" + short_hash(cluster.uid + "/" + std::to_string(cluster.journal.source_checks));
}

bool is_confirmed(const Cluster& cluster) { return cluster.confirmation == confirmation_code(cluster); }

std::string reseed_advice(const Cluster& cluster) {
  return "To replace this cluster's data with the source's, run kubectl fairlead reseed -n " + cluster.name_space +
         " " + cluster.name;
}

Block source_unreachable(const Observed& o) {
  return wait_for_source(
      "SourceUnreachable",
      "waiting for the source, which may be the primary, but cannot be reached (" + o.source.error + ")" +
          describe_own_backup(o.cluster) +
          ". If you are sure that the source accepts no writes, and that this cluster should be the primary" +
          (o.cluster.journal.gate == Gate::kUntilStandby ? " although it is empty, " : ", ") +
          how_to_confirm(o.cluster));
}

Block source_is_standby(const Observed& o) {
  if (const Snapshot backup = own_backup(o.cluster); lacks_writes_of(o.source.state, backup))
    return wait_for_source("SourceIsStandby",
                           "this cluster has lost data. Its source is a standby with a copy up to revision " +
                               std::to_string(o.source.state.revision) +
                               ", but the backup store has writes that this copy lacks, up to "
                               "revision " +
                               std::to_string(backup.revision) +
                               ". Promoting the source would lose them. To allow a restore "
                               "from the store instead, " +
                               how_to_confirm(o.cluster));
  return wait_for_source(
      "SourceIsStandby",
      "this cluster has lost data, and its source is a standby with a copy up to revision " +
          std::to_string(o.source.state.revision) + describe_own_backup(o.cluster) +
          ". Promote the source "
          "with kubectl fairlead promote, and this cluster can follow it. To continue without that copy, " +
          how_to_confirm(o.cluster));
}

std::optional<Block> objection_to_restore(const Observed& o) {
  if (!has_source_cluster(o) || PLANTED(kOperatorIgnoresSource)) return std::nullopt;
  const Journal& journal = o.cluster.journal;
  if (source_is_primary(o)) return source_serves(o);
  if (journal.members.empty()) return objection_to_own_data(o);
  if (is_confirmed(o.cluster)) return std::nullopt;
  if (!o.source.answered) return source_unreachable(o);
  const bool lacks_data = all_data_lost(o) || journal.gate == Gate::kUntilStandby;
  return lacks_data && source_has_copy(o) ? std::optional(source_is_standby(o)) : std::nullopt;
}

void close_gate_for_own_data(const Observed& o, Journal& next) {
  const bool is_new = o.cluster.journal.members.empty() && !o.source.answered;
  next.gate = has_source_cluster(o) && !is_new && !is_confirmed(o.cluster) ? Gate::kUntilChecked : Gate::kOpen;
  next.seeded = false;
  if (o.cluster.source != SourceKind::kNone) ++next.source_checks;
}

bool may_start_with_own_data(Round& r) {
  if (!has_source_cluster(r.o) || PLANTED(kOperatorIgnoresSource)) return true;
  const std::optional<Block> objection = source_is_primary(r.o) ? std::nullopt : objection_to_own_data(r.o);
  if (objection) {
    block(r, *objection);
    set_restore_status(r, {Progress::kWaiting, objection->reason, objection->text});
    return false;
  }
  const bool has_own_source = is_confirmed(r.cluster) || r.o.source.state.is_drill() || r.cluster.begins_with_restore;
  if (!source_is_primary(r.o) && (!r.cluster.starts_as_standby || has_own_source)) return true;
  Journal next = r.journal;
  begin_following(next);
  begin_members(r, std::move(next), "the cluster starts as a standby of its source");
  return false;
}

void begin_following(Journal& journal) {
  journal.gate = PLANTED(kOperatorStandbyUngated) ? Gate::kOpen : Gate::kUntilStandby;
  journal.seeded = true;
  ++journal.source_checks;
}

void check_source(Round& r) {
  if (has_two_primaries(r.o) && source_is_primary(r.o) && !PLANTED(kOperatorTwoPrimariesUnreported))
    r.block("", "TwoPrimaries", pair_condition(r.o)->message, {rule::kReportMissingProtection}, true);
  if (r.journal.gate == Gate::kOpen || !r.journal.cluster_id) return;
  if (r.cluster.source == SourceKind::kNone || (r.journal.gate == Gate::kUntilChecked && !has_source_cluster(r.o)))
    return set_gate(r, Gate::kOpen, "NoSource", "spec.replication names no other cluster that could be the primary");
  if (r.o.replication.role == Role::kUnknown) return;
  r.journal.gate == Gate::kUntilStandby ? await_seeding(r) : check_role_of_data(r);
}

void repair_pair_after_total_loss(Round& r) {
  if (!has_source_cluster(r.o) || hibernated(r.journal) || !all_data_lost(r.o) || look_for_lost_data(r)) return;
  if (source_is_primary(r.o) && r.cluster.restores_total_loss && !r.journal.restore) return begin_reseed(r, nullptr);
  const std::optional<Block> objection = objection_to_restore(r.o);
  if (objection && (r.o.source.answered || r.cluster.restores_total_loss)) block(r, *objection);
}

}  // namespace fairlead::plan
