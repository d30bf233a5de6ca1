#include "operator/plan/view.h"

#include <algorithm>

#include "base/planted.h"

namespace fairlead::plan {
namespace {

template <typename T>
const T* find_by_name(const std::vector<T>& all, const std::string& name) {
  const auto it = std::find_if(all.begin(), all.end(), [&](const T& one) { return one.name == name; });
  return it == all.end() ? nullptr : &*it;
}

}  // namespace

const Member* find_member(const Observed& o, const std::string& name) { return find_by_name(o.members, name); }
const Volume* find_volume(const Observed& o, const std::string& name) { return find_by_name(o.volumes, name); }
const Pod* find_pod(const Observed& o, const std::string& name) { return find_by_name(o.pods, name); }
const Endpoint* find_endpoint(const Observed& o, const std::string& name) { return find_by_name(o.endpoints, name); }
const Node* find_node(const Observed& o, const std::string& name) { return find_by_name(o.nodes, name); }
const Job* find_job(const Observed& o, const std::string& name) { return find_by_name(o.jobs, name); }
const JournalMember* find_journal_member(const Journal& journal, const std::string& name) {
  return find_by_name(journal.members, name);
}

const Pod* own_pod(const Observed& o, const JournalMember& m) {
  const Pod* pod = find_pod(o, m.name);
  return pod != nullptr && m.bound() && pod->owner_uid == m.member_uid ? pod : nullptr;
}

bool is_listed_as(const Observed& o, const ListedMember& l, const std::string& name, MemberId id) {
  if (id && l.id == id) return true;
  if (id) return false;
  const std::string& cluster_domain = o.cluster.journal.target.bootstrap.cluster_domain;
  const auto listed = [&](bool tls) {
    const std::string url = peer_url(o.cluster.name_space, o.cluster.name, name, cluster_domain, tls);
    return std::find(l.peer_urls.begin(), l.peer_urls.end(), url) != l.peer_urls.end();
  };
  return listed(false) || listed(true);
}

const ListedMember* find_listed(const Observed& o, const std::string& name, MemberId id) {
  if (!o.member_list.answered) return nullptr;
  for (const ListedMember& l : o.member_list.members) {
    if (is_listed_as(o, l, name, id)) return &l;
  }
  return nullptr;
}

bool serves(const Observed& o, const JournalMember& m) {
  const Endpoint* e = find_endpoint(o, m.name);
  return e != nullptr && e->answered && e->leader_id && !e->learner && !e->corrupt &&
         e->cluster_id == o.cluster.journal.cluster_id;
}

bool serves_as_made(const Observed& o, const JournalMember& m) {
  const Pod* pod = own_pod(o, m);
  return pod != nullptr && pod->ready && !pod->terminating && !is_outdated(o, m) && serves(o, m);
}

int serving_voters(const Observed& o, const std::string& except) {
  const std::vector<JournalMember>& members = o.cluster.journal.members;
  return static_cast<int>(std::count_if(members.begin(), members.end(),
                                        [&](const JournalMember& m) { return m.name != except && serves(o, m); }));
}

std::string leader_name(const Observed& o) {
  const std::vector<JournalMember>& members = o.cluster.journal.members;
  for (const JournalMember& candidate : members) {
    const auto votes = std::count_if(o.endpoints.begin(), o.endpoints.end(), [&](const Endpoint& e) {
      return e.answered && e.leader_id && e.leader_id == candidate.id;
    });
    // A quorum must agree, because a deposed leader may still report itself as the leader.
    if (candidate.id && votes >= quorum(static_cast<int>(members.size()))) return candidate.name;
  }
  return "";
}

const JournalMember* next_leader(const Observed& o, const std::string& except) {
  const JournalMember* best = nullptr;
  Index applied;
  for (const JournalMember& m : o.cluster.journal.members) {
    if (m.name == except || !serves(o, m)) continue;
    const Endpoint* e = find_endpoint(o, m.name);
    if (best != nullptr && !(applied < e->applied)) continue;
    best = &m;
    applied = e->applied;
  }
  return best;
}

bool any_member_started(const Journal& journal) {
  return std::any_of(journal.members.begin(), journal.members.end(), [](const JournalMember& m) { return m.started; });
}

bool any_member_bound(const Journal& journal) {
  return std::any_of(journal.members.begin(), journal.members.end(),
                     [](const JournalMember& m) { return m.bound() || m.outside || m.started; });
}

bool hibernated(const Journal& journal) { return journal.recorded && journal.target.replicas == 0; }

bool has_initial_members(const Journal& journal) {
  return std::none_of(journal.members.begin(), journal.members.end(),
                      [](const JournalMember& m) { return m.joined; }) &&
         std::none_of(journal.former.begin(), journal.former.end(),
                      [](const FormerMember& m) { return static_cast<bool>(m.id); });
}

bool lacks_image(const Pod& pod) {
  const auto says = [&pod](const char* problem) { return !pod.ready && pod.problem.starts_with(problem); };
  return says("ErrImagePull") || says("ImagePullBackOff") || says("ErrImageNeverPull") || says("InvalidImageName");
}

bool finds_no_node(const Pod& pod) {
  return pod.phase == PodPhase::kPending && !pod.terminating && pod.problem.starts_with("Unschedulable");
}

bool spec_changed(const Observed& o) {
  const Journal& journal = o.cluster.journal;
  if (!journal.recorded) return false;
  Target wanted = o.cluster.spec;
  if (journal.cluster_id || any_member_started(journal)) {
    wanted.bootstrap = journal.target.bootstrap;  // Bootstrap settings no longer matter.
  }
  if (any_member_bound(journal)) {  // their URLs may be known: change_transport() does it in steps
    wanted.peers = journal.target.peers;
    wanted.clients = journal.target.clients;
  }
  return template_id(wanted) != template_id(journal.target);
}

bool image_corrected(const Observed& o) {
  const Journal& journal = o.cluster.journal;
  const std::string made_from = template_id(journal.target);
  if (!spec_changed(o)) return false;
  bool hopeless = false, runs = false;
  for (const Pod& p : o.pods) {
    const bool fails = p.template_id == made_from && cannot_run(p);
    if (fails && journal.operation && journal.operation->member == p.name) return true;  // The operation cannot finish.
    hopeless |= fails;
    runs |= p.template_id == made_from && p.ready;
  }
  if (!o.pod_rejection.empty()) return true;
  if (hopeless && !runs) return true;  // even if members with another spec are running
  if (journal.cluster_id || any_member_started(journal)) return false;
  return std::none_of(o.endpoints.begin(), o.endpoints.end(), [](const Endpoint& e) { return e.answered; });
}

bool follows_spec(const Observed& o) {
  const Journal& journal = o.cluster.journal;
  if (!spec_changed(o)) return false;
  return (journal.cluster_id && (!journal.operation || PLANTED(kOperatorFollowsImage))) || image_corrected(o);
}

bool is_outdated(const Observed& o, const JournalMember& m) {
  const Pod* pod = own_pod(o, m);
  return pod != nullptr && !pod->terminating && pod->template_id != template_id(target_of(o.cluster.journal, m.name));
}

std::vector<SpecGap> spec_gaps(const Observed& o) {
  std::vector<SpecGap> gaps;
  const Journal& journal = o.cluster.journal;
  if (!journal.recorded) return gaps;
  const Target& spec = o.cluster.spec;
  const Target& target = journal.target;
  if (!journal.cluster_id && any_member_started(journal) && !(spec.bootstrap == target.bootstrap)) {
    gaps.push_back(
        {"BootstrapFixed", "spec.bootstrap was changed after the first member had started: revert the change"});
  }
  if (journal.cluster_id && spec.storage_size_bytes < target.storage_size_bytes && data_too_large(o)) {
    gaps.push_back({"DataTooLarge",
                    "the data exceeds the new quota (spec.storage.size divided by 3): delete keys and compact, "
                    "or increase spec.storage.size"});
  }
  return gaps;
}

bool data_too_large(const Observed& o) {
  return std::any_of(o.endpoints.begin(), o.endpoints.end(),
                     [&](const Endpoint& e) { return e.answered && e.db_size_bytes > o.cluster.quota_for_size; });
}

bool may_meet(const Observed& o) {
  const Journal& journal = o.cluster.journal;
  if (journal.target.bootstrap.mode == BootstrapMode::kStatic || journal.cluster_id) return true;
  if (begins_new_cluster(journal)) return true;  // Its only member looks for no others.
  if (journal.target.bootstrap.mode == BootstrapMode::kDnsSrv) {
    return std::none_of(journal.former.begin(), journal.former.end(),
                        [&o](const FormerMember& m) { return find_pod(o, m.name) != nullptr; });
  }
  return o.registry.answered && o.registry.size == static_cast<int>(journal.members.size());
}

bool cluster_ids_differ(const Observed& o) {
  if (PLANTED(kOperatorIdsIgnored)) return false;
  ClusterId known = o.cluster.journal.cluster_id;
  for (const Endpoint& e : o.endpoints) {
    if (!e.answered || !e.cluster_id) continue;
    if (known && e.cluster_id != known) return true;
    known = e.cluster_id;
  }
  return false;
}

int live_voters(const Observed& o) {
  if (!o.member_list.answered) return 0;
  return static_cast<int>(std::count_if(o.member_list.members.begin(), o.member_list.members.end(),
                                        [](const ListedMember& m) { return !m.learner; }));
}

}  // namespace fairlead::plan
