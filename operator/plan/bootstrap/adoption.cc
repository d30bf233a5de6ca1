// Adopts the members of an earlier FairleadCluster with this name that was deleted with --cascade=orphan (rule AdoptPredecessor).
//
// The first journal comes from their objects, so that missing pods can start. Every member counts as started, and is
// therefore never granted initial-cluster-state=new. No member is added or removed until a quorum has confirmed the
// list of members, from which the journal is then rebuilt.
#include <algorithm>

#include "base/planted.h"
#include "operator/plan/round.h"

namespace fairlead::plan {
namespace {

constexpr const char* kLostUid = "lost";  // no object has it, so the member counts as failed

bool is_of_predecessor(const Round& r, const std::string& label) { return !label.empty() && label != r.cluster.uid; }

// Empty if the FairleadMember, its claim, its pod and its server belong together.
std::string identity_error(const Observed& o, const Member& m, const std::string& original_uid) {
  if (m.cluster_uid != original_uid) return "the FairleadMembers belong to different clusters";
  const Volume* v = find_volume(o, volume_name(m.name));
  if (v != nullptr &&
      (v->member_uid != m.uid || v->cluster_uid != original_uid || (!m.volume_uid.empty() && v->uid != m.volume_uid)))
    return "the PersistentVolumeClaim was not created for this member";
  const Pod* pod = find_pod(o, m.name);
  if (pod != nullptr && pod->owner_uid != m.uid) return "the pod with this member's name has a different owner";
  const Endpoint* e = find_endpoint(o, m.name);
  if (e != nullptr && e->answered && m.id && e->member_id != m.id)
    return "the server reports a member ID that differs from the one in its FairleadMember";
  return cluster_ids_differ(o) ? "the members report different cluster IDs" : "";
}

// Describes a leftover object of an earlier cluster that cannot be adopted, if there is one.
std::string leftover(const Round& r, bool has_orphans) {
  for (const Member& m : r.o.members)
    if (is_of_predecessor(r, m.cluster_uid) && (m.terminating || !m.owner_uid.empty()))
      return "FairleadMember " + m.name;
  for (const Pod& p : r.o.pods)
    if (is_of_predecessor(r, p.cluster_uid) && find_member(r.o, p.name) == nullptr) return "pod " + p.name;
  for (const auto& [service, name] : {std::pair(r.o.peer_service, peer_service_name(r.cluster.name)),
                                      std::pair(r.o.client_service, client_service_name(r.cluster.name))}) {
    if (service && is_of_predecessor(r, service->cluster_uid) && !has_orphans) return "Service " + name;
  }
  return "";
}

// Takes settings from the running pods and volumes where the spec omits them or may have changed.
void read_target(const Observed& o, const std::vector<JournalMember>& members, Target& target) {
  int64_t size = 0;
  const Pod* pod = nullptr;
  for (const JournalMember& m : members) {
    if (const Volume* v = find_volume(o, volume_name(m.name)); v != nullptr && (size == 0 || v->asked_bytes < size))
      size = v->asked_bytes;
    if (const Volume* v = find_volume(o, volume_name(m.name));
        v != nullptr && v->labels.voters > 0 && v->labels.peers != target.peers)
      target.peers = target.clients = v->labels.peers;
    if (const Pod* p = find_pod(o, m.name); p != nullptr && (pod == nullptr || p->ready)) pod = p;
  }
  if (size != 0 && size != target.storage_size_bytes) {
    target.storage_size_bytes = size;
    target.quota_bytes = quota_for(size);
  }
  if (pod == nullptr) return;
  target.image = pod->image;
  target.peers = pod->peers;
  target.clients = pod->clients;
  target.grown = true;
  target.grown = template_id(target) == pod->template_id;
}

}  // namespace

const std::string& founding_uid(const Cluster& cluster) {
  return cluster.journal.founding_uid.empty() ? cluster.uid : cluster.journal.founding_uid;
}

Journal adopted_journal(const Round& r, const std::string& original_uid, std::vector<JournalMember> members) {
  Journal journal;
  journal.recorded = true;
  journal.founding_uid = original_uid;
  journal.token = r.cluster.name + "-" + original_uid;
  journal.target = r.cluster.spec;
  read_target(r.o, members, journal.target);
  journal.secrets = journal.target.peers != Transport::kPlain;
  journal.store_search.pending = true;
  add_restore_ids(journal, r.o.earlier.restore_ids);
  for (const Volume& v : r.o.volumes)
    if (v.cluster_uid == original_uid) add_restore_ids(journal, v.labels.restore_ids);
  if (PLANTED(kOperatorForgetsRestoreIds)) journal.restore_ids.clear();
  // Pods that still run keep serving, unless they were waiting for the source.
  const auto serves_clients = [](const Pod& pod) { return !pod.gated; };
  if (r.cluster.source == SourceKind::kCluster && std::ranges::none_of(r.o.pods, serves_clients))
    journal.gate = Gate::kUntilChecked;
  if (r.cluster.source == SourceKind::kArchive && !r.o.pods.empty() && std::ranges::none_of(r.o.pods, serves_clients))
    journal.gate = Gate::kUntilStandby;
  for (JournalMember& m : members) m.started = m.joined = true;
  journal.members = std::move(members);
  return journal;
}

bool handle_predecessor(Round& r) {
  if (PLANTED(kOperatorIgnoresPredecessor)) return false;
  std::vector<Member> orphans = r.o.members;
  std::erase_if(orphans, [&](const Member& m) { return !is_of_predecessor(r, m.cluster_uid); });
  if (const std::string object = leftover(r, !orphans.empty()); !object.empty()) {
    r.block("", "PredecessorExists",
            object + " belongs to an earlier cluster with this name; waiting for its deletion before starting members",
            {rule::kAdoptPredecessor}, false);
    return true;
  }
  if (orphans.empty()) return false;
  const auto refuse = [&r](const std::string& member, const std::string& why) {
    r.block(member, "AdoptionBlocked",
            "the FairleadCluster was recreated, but cannot adopt its earlier members: " + why,
            {rule::kCheckOwnership, rule::kAdoptPredecessor}, true);
    return true;
  };
  std::vector<JournalMember> members;
  std::vector<FormerMember> former;
  for (const Member& m : orphans) {
    if (const std::string why = identity_error(r.o, m, orphans[0].cluster_uid); !why.empty())
      return refuse(m.name, why);
    const Volume* v = find_volume(r.o, volume_name(m.name));
    const Pod* pod = find_pod(r.o, m.name);
    if (m.id || (pod != nullptr && pod->ready)) {
      members.push_back({m.name, m.uid, v != nullptr ? v->uid : kLostUid, m.id, true, true, {}});
    } else {
      former.push_back({m.name, MemberId(), true});  // it was about to join, or was prepared for a restore
    }
  }
  if (members.empty()) return refuse("", "no member has ever started; delete the old FairleadMembers and Services");
  if (members.size() > kMembersMax + 1)
    return refuse("", "more than " + std::to_string(kMembersMax + 1) +
                          " members were found; delete the FairleadMembers of removed members");
  Journal journal = adopted_journal(r, orphans[0].cluster_uid, std::move(members));
  journal.former = std::move(former);
  r.write(std::move(journal), "Adopted", "adopting the orphaned members of an earlier cluster",
          {rule::kNewOnlyOnce, rule::kAdoptPredecessor});
  return true;
}

void adopt_orphans(Round& r) {
  for (const Orphan& orphan : r.o.orphans)
    if (!r.acted())
      r.act(Adopt{ref(orphan)}, "Adopted", "adopting an object of an earlier cluster",
            {rule::kCheckOwnership, rule::kAdoptPredecessor});
}

void confirm_adoption(Round& r) {
  if (r.journal.founding_uid.empty() || r.journal.cluster_id || begins_new_cluster(r.journal)) return;
  if (cluster_ids_differ(r.o) || !r.o.member_list.answered || !r.o.write_probe.answered) return;
  Journal next = r.journal;
  for (const Endpoint& e : r.o.endpoints)
    if (e.answered) next.cluster_id = e.cluster_id;
  if (!next.cluster_id) return;
  next.operations = std::max(next.operations, r.o.write_probe.fence) + 1;  // fences off the predecessor's operator
  next.members.clear();
  for (FormerMember& f : next.former)
    if (const ListedMember* l = find_listed(r.o, f.name, f.id); l != nullptr && l->learner) f.keep_volume = false;
  for (JournalMember m : r.journal.members) {
    const ListedMember* listed = find_listed(r.o, m.name, m.id);
    if (listed == nullptr || listed->learner) {
      // members_unexpected() removes a learner, and scale() adds another one.
      add_former_member(next, {m.name, m.id, listed == nullptr});
      continue;
    }
    m.id = listed->id;
    if (!m.bound() && find_volume(r.o, volume_name(m.name)) == nullptr) m.member_uid = m.volume_uid = kLostUid;
    next.members.push_back(m);
  }
  for (const ListedMember& l : r.o.member_list.members) {
    const bool ours = is_listed_as(r.o, l, l.name, MemberId());
    if (!ours || find_member(r.o, l.name) != nullptr || find_journal_member(r.journal, l.name) != nullptr) continue;
    next.members.push_back({l.name, kLostUid, kLostUid, l.id, true, true, {}});
  }
  if (next.members.empty()) return;
  r.write(std::move(next), "ClusterFormed", "a quorum of the adopted members confirmed the member list",
          {rule::kOneClusterId, rule::kIdentityById, rule::kAdoptPredecessor});
}

}  // namespace fairlead::plan
