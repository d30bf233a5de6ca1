// Names the initial members, and records their first start and the formation of the cluster.
// Also copies later changes of the spec, such as a new size, into status.intent.
#include <set>

#include "base/planted.h"
#include "base/units.h"
#include "operator/plan/data/candidates.h"
#include "operator/plan/round.h"

namespace fairlead::plan {
namespace {

void journal_lost(Round& r, const std::string& what) {
  r.block("", "JournalLost",
          what +
              " belongs to this cluster, but status.intent, which records the members, is missing; bootstrapping again "
              "could form a second cluster",
          {rule::kNewOnlyOnce, rule::kLiveReads}, true);
}

// Returns an empty list if too many of the random names are in use.
std::vector<JournalMember> new_members(const Round& r, int count) {
  std::vector<JournalMember> members;
  for (const std::string& name : unused_member_names(r, count)) members.emplace_back().name = name;
  if (static_cast<int>(members.size()) < count) members.clear();
  return members;
}

// Returns the pods that never ran if they are a majority, which proves that no write was acknowledged.
std::vector<ObjectRef> pods_that_never_ran(const Round& r) {
  const std::vector<JournalMember>& members = r.journal.members;
  std::vector<ObjectRef> pods;
  for (const JournalMember& m : members) {
    const Pod* pod = own_pod(r.o, m);
    if (m.started) return {};
    if (pod != nullptr && !pod->terminating && pod->phase == PodPhase::kPending && pod->restarts == 0) {
      pods.push_back(ref(*pod));
    }
  }
  return static_cast<int>(pods.size()) >= quorum(static_cast<int>(members.size())) ? pods : std::vector<ObjectRef>{};
}

// Restarts the bootstrap if the size or storage settings changed before the cluster formed.
void rebootstrap(Round& r) {
  const Target& spec = r.cluster.spec;
  Journal next = r.journal;
  const size_t initial = next.members.size(), replicas = static_cast<size_t>(spec.replicas);
  const bool same_volumes =
      spec.storage_size_bytes == next.target.storage_size_bytes && spec.storage_class == next.target.storage_class;
  if (replicas == initial && same_volumes) return;
  std::vector<ObjectRef> pods = pods_that_never_ran(r);
  // Unbound members never had a pod. This happens when the discovery service expects a different cluster size.
  if (pods.empty() && any_member_bound(r.journal)) return;
  for (const JournalMember& m : r.journal.members) next.former.push_back({m.name, MemberId()});
  if (next.former.size() > kFormerMembersMax) return;  // until the earlier ones are cleaned up
  next.members = new_members(r, spec.replicas);
  if (next.members.empty()) return;
  if (!same_volumes) {
    next.target.storage_size_bytes = spec.storage_size_bytes;
    next.target.storage_class = spec.storage_class;
    next.target.quota_bytes = r.cluster.quota_for_size;
  }
  r.act(WriteJournal{ref(r.cluster), std::move(next), std::move(pods)}, "BootstrapPlanned",
        "the cluster of " + format_count(initial, "member") + " never formed; bootstrapping again with " +
            std::to_string(replicas),
        {rule::kNamesNeverReused, rule::kSpecIsLatched, rule::kResizeIsReversible});
}

}  // namespace

std::vector<std::string> unused_member_names(const Round& r, int count) {
  std::set<std::string> used = {peer_service_name(r.cluster.name), client_service_name(r.cluster.name)};
  for (const Member& m : r.o.members) used.insert(m.name);
  for (const Pod& p : r.o.pods) used.insert(p.name);
  for (const JournalMember& m : r.journal.members) used.insert(m.name);
  for (const FormerMember& m : r.journal.former) used.insert(m.name);
  if (r.journal.restore) used.insert(r.journal.restore->member.name);
  std::vector<std::string> names;
  for (const std::string& suffix : r.o.random_suffixes) {
    const std::string name = r.cluster.name + "-" + suffix;
    if (static_cast<int>(names.size()) == count) break;
    if (find_volume(r.o, volume_name(name)) == nullptr && used.insert(name).second) names.push_back(name);
  }
  return names;
}

// Random names are recorded in the journal before any object uses them.
void begin_journal(Round& r) {
  for (const Member& m : r.o.members) {
    if (m.owner_uid == r.cluster.uid) return journal_lost(r, "FairleadMember " + m.name);
  }
  for (const Volume& v : r.o.volumes) {
    if (v.cluster_uid == r.cluster.uid) return journal_lost(r, "PersistentVolumeClaim " + v.name);
  }
  if (handle_predecessor(r)) return;
  const int replicas = r.cluster.spec.replicas;
  if (replicas == 0) return r.block("", "ScaledToZero", "spec.replicas is 0, so no members are started", {}, false);
  if (r.cluster.spec.bootstrap.mode == BootstrapMode::kJoinExisting) return begin_takeover(r);
  if (handle_retained_volumes(r)) return;
  // Without the root password, the cluster would give every client full access. A standby gets its source's users.
  if (!r.o.auth.error.empty() && !r.cluster.starts_as_standby)
    return r.block("", "RootSecretUnusable", r.o.auth.error, {rule::kSpecIsLatched}, true);
  Journal journal;
  journal.recorded = true;
  journal.token = r.cluster.name + (PLANTED(kOperatorTokenByName) ? "" : "-" + r.cluster.uid);
  journal.target = r.cluster.spec;
  journal.secrets = journal.target.peers != Transport::kPlain;
  journal.store_search.pending = true;
  for (const Volume& v : r.o.volumes) {
    if (v.labels.voters <= 0) continue;
    if (r.cluster.begins_with_restore && !r.cluster.restores_volume)
      journal.candidates[Candidate::kVolume].location = v.name;
    if (!continues_earlier_data(r.cluster)) add_restore_ids(journal, v.labels.restore_ids);
  }
  if (r.cluster.source == SourceKind::kCluster || data_choice(r.o) == DataChoice::kRestore) {
    return r.write(std::move(journal), "BootstrapPlanned",
                   "recording the members' settings in the status before looking for data to restore",
                   {rule::kIntentBeforeEffect, rule::kSpecIsLatched});
  }
  begin_empty(r, std::move(journal), "recording the cluster token and " + format_count(replicas, "initial member"));
}

void begin_empty(Round& r, Journal journal, const std::string& text) {
  if (r.cluster.source == SourceKind::kArchive && r.cluster.starts_as_standby) begin_following(journal);
  if (r.cluster.source == SourceKind::kCluster) ++journal.source_checks;
  begin_members(r, std::move(journal), text);
}

void begin_members(Round& r, Journal journal, const std::string& text) {
  journal.members = new_members(r, journal.target.replicas);
  if (!journal.members.empty())
    r.write(std::move(journal), "BootstrapPlanned", text,
            {rule::kNamesNeverReused, rule::kRecordNamesFirst, rule::kIntentBeforeEffect, rule::kSpecIsLatched});
}

void update_target(Round& r) {
  Journal next = r.journal;
  const int replicas = r.cluster.spec.replicas;
  if (follows_spec(r.o) && !PLANTED(kOperatorKeepsMistake)) {
    change_pod_spec(next, r.cluster.spec);
    if (!r.journal.cluster_id && !any_member_started(r.journal)) next.target.bootstrap = r.cluster.spec.bootstrap;
    if (!any_member_bound(r.journal)) {
      next.target.peers = r.cluster.spec.peers;
      next.target.clients = r.cluster.spec.clients;
    }
    const bool corrected = image_corrected(r.o);
    return r.write(std::move(next), corrected ? "SpecCorrected" : "SpecChanged",
                   corrected ? "applying the corrected spec, because no member could run with the previous one"
                             : "starting a rolling update to the changed image or settings",
                   {rule::kChangeOnPurpose, rule::kSpecIsLatched});
  }
  if (replicas == 0 && runs_outside(r.journal)) {
    return r.block("", "TakeoverBlocked",
                   "cannot scale to 0 while taking over an external cluster, because it would lose quorum: revert "
                   "spec.replicas or delete the FairleadCluster",
                   {rule::kQuorumBeforeRemoval, rule::kChangeOnPurpose}, true);
  }
  if (replicas != r.journal.target.replicas) {
    next.target.replicas = replicas;
    return r.write(
        std::move(next), replicas == 0 ? "ScaledToZero" : "SizeChanged",
        "spec.replicas changed from " + std::to_string(r.journal.target.replicas) + " to " + std::to_string(replicas),
        {rule::kChangeOnPurpose, rule::kSpecIsLatched, rule::kResizeIsReversible});
  }
  if (!r.journal.cluster_id && replicas != 0 && r.journal.operations == 0 && r.journal.founding_uid.empty())
    rebootstrap(r);
}

// A started member is never bootstrapped again. A ready pod counts as started even if the operator cannot reach it.
void record_started(Round& r) {
  if (cluster_ids_differ(r.o)) return;
  for (size_t i = 0; i < r.journal.members.size(); ++i) {
    const JournalMember& m = r.journal.members[i];
    const Pod* pod = own_pod(r.o, m);
    const Endpoint* e = find_endpoint(r.o, m.name);
    const bool heard = e != nullptr && e->answered && e->member_id;
    if (pod == nullptr || (m.started && (m.id || !heard)) || (!heard && !pod->ready)) continue;
    Journal next = r.journal;
    next.members[i].started = true;
    if (heard && !m.id) next.members[i].id = e->member_id;
    return r.write(std::move(next), "MemberStarted",
                   m.name + " has started; after a restart it will rejoin the cluster, not bootstrap one",
                   {rule::kNewOnlyOnce, rule::kIdentityById});
  }
}

// A linearizable member list is confirmed by a quorum, which proves that the cluster has formed.
void record_cluster(Round& r) {
  if (r.journal.cluster_id || cluster_ids_differ(r.o) || !r.o.member_list.answered) return;
  if (!r.journal.founding_uid.empty() && !begins_new_cluster(r.journal)) return;  // confirm_adoption() does it
  ClusterId id;
  for (const Endpoint& e : r.o.endpoints) {
    if (e.answered && e.cluster_id && e.leader_id) id = e.cluster_id;
  }
  if (!id || r.o.member_list.members.size() != r.journal.members.size()) return;
  Journal next = r.journal;
  for (JournalMember& m : next.members) {
    const ListedMember* listed = find_listed(r.o, m.name, m.id);
    if (listed == nullptr) return;
    m.id = listed->id;
  }
  next.cluster_id = id;
  r.write(std::move(next), "ClusterFormed", "a quorum confirmed the initial member list",
          {rule::kNewOnlyOnce, rule::kOneClusterId, rule::kIdentityById});
}

}  // namespace fairlead::plan
