#include "operator/plan/judge.h"

#include <algorithm>
#include <map>
#include <set>

#include "operator/plan/discovery_url.h"
#include "operator/plan/plan.h"

namespace fairlead::plan {
namespace {

class InvariantChecker {
 public:
  InvariantChecker(const Observed& o, const Decision& d) : o_(o), d_(d), j_(o.cluster.journal) {
    for (const Member& m : o.members) members_[m.name] = &m;
    for (const Volume& v : o.volumes) volumes_[v.name] = &v;
    for (const Pod& p : o.pods) pods_[p.name] = &p;
    for (const JournalMember& m : j_.members) journal_[m.name] = &m;
    for (const Endpoint& e : o.endpoints) {
      if (e.answered) endpoints_[e.name] = &e;
    }
  }

  std::vector<std::string> run() {
    if (d_.action) {
      const Action& a = *d_.action;
      demand(!a.reason.empty() && !a.text.empty() && !a.rules.empty(), 19,
             "the planned action lacks a reason, a message or safety rule numbers");
      std::visit([this](const auto& change) { check(change); }, a.change);
    }
    report(d_.report);
    return std::move(found_);
  }

 private:
  void demand(bool holds, int rule, const std::string& what) {
    if (!holds) found_.push_back("rule " + std::to_string(rule) + ": " + what);
  }
  void stays() {
    demand(!o_.cluster.terminating, 9, "creates or updates an object while the cluster is being deleted");
  }

  // ---- the journal ----

  void check(const WriteJournal& w) {
    const Journal &before = j_, &after = w.journal;
    unchanged_.clear();
    for (const ObjectRef& pod : w.pods) unchanged_.insert(pod.name + "/" + pod.resource_version);
    Journal outdated = before;
    outdated.final_backup_outdated = true;
    if (after != outdated) stays();
    demand(w.uid == o_.cluster.uid && w.resource_version == o_.cluster.resource_version, 19,
           "the write of status.intent lacks the cluster's UID and resourceVersion as preconditions");
    demand(after.token.find(o_.cluster.uid) != std::string::npos, 5, "the cluster token lacks the cluster's UID");
    if (!before.recorded) return first_record(after);
    if (after.operation && after.operation->kind == OperationKind::kRecoverQuorum && !recovers()) {
      return recovery(after);
    }
    demand(after.token == before.token, 5, "the cluster token changed");
    demand(after.operations == before.operations || after.operations == before.operations + 1, 21,
           "the count of membership operations must stay the same or increase by one");
    if (before.cluster_id) demand(after.cluster_id == before.cluster_id, 6, "the recorded cluster ID changed");
    target(after.target);
    storage(after);
    if (!before.cluster_id && after.cluster_id) formed(after);
    std::map<std::string, const JournalMember*> left;
    for (const JournalMember& n : after.members) {
      left[n.name] = &n;
      const auto b = journal_.find(n.name);
      if (b == journal_.end()) {
        appeared(n, after);
      } else {
        kept(*b->second, n);
      }
    }
    for (const auto& [name, m] : journal_) {
      if (left.count(name) == 0) left_out(*m, after);
    }
    operation(after);
  }

  bool recovers() const { return j_.operation && j_.operation->kind == OperationKind::kRecoverQuorum; }

  // The old cluster is given up: somebody accepts that, and without the lost data it could not serve again.
  void recovery(const Journal& after) {
    const Operation& op = *after.operation;
    demand(is_requested(RequestKind::kRecoverQuorum, op.survivor), 27,
           "starts quorum recovery without a FairleadOperation that accepts data loss");
    demand(!o_.member_list.answered, 27, "starts quorum recovery although the cluster has a quorum");
    size_t voters = 0, intact = 0;
    for (const auto& [name, m] : journal_) {
      const auto e = endpoints_.find(name);
      const bool learns = e != endpoints_.end() && e->second->learner;
      if (under_way(OperationKind::kAddMember, name) && (!m->started || learns)) continue;  // it does not vote
      ++voters;
      const auto p = pods_.find(name);
      const bool broken = p != pods_.end() && (p->second->data_lost || p->second->restarts > 1 ||
                                               (p->second->terminating && o_.now_ms > p->second->gone_by_ms));
      const bool runs = p != pods_.end() && p->second->ready;
      intact += runs || (has_volume(*m) && !broken) ? 1 : 0;
    }
    demand(2 * intact <= voters, 27, "starts quorum recovery although a majority of voters still have their data");
    demand(volumes_.count("data-" + op.survivor) == 1, 27, "the surviving member has no volume");
    demand(after.token != j_.token && !after.cluster_id, 5, "quorum recovery must reset the cluster token and ID");
    demand(after.operations == j_.operations + 1, 21, "quorum recovery must count as one membership operation");
    demand(after.members.size() == 1 && after.members[0].name == op.member && after.members[0].volume_uid.empty() &&
               !after.members[0].id && !after.members[0].started,
           6, "quorum recovery must begin with one unstarted member that has no volume or ID");
    demand(pods_.count(op.member) == 0 && members_.count(op.member) == 0 && !was_former(op.member) &&
               journal_.count(op.member) == 0,
           5, "the new member's name is already in use");
    for (const auto& [name, m] : journal_) {
      demand(retains_volume(after, name), 27, "quorum recovery does not retain the volume of " + name);
    }
  }

  // Who waits for an image or a node has never run anything.
  static bool cannot_start(const Pod& p) {
    return !p.ready && (p.problem.find("Image") != std::string::npos || p.problem.starts_with("Unschedulable"));
  }

  // Nobody loses data or room to a change of the volumes.
  void storage(const Journal& after) {
    const Target &now = j_.target, &next = after.target, &spec = o_.cluster.spec;
    demand(next.storage_class == now.storage_class || next.storage_class == spec.storage_class, 18,
           "the new storage class differs from the spec");
    demand(next.storage_size_bytes == now.storage_size_bytes || next.storage_size_bytes == spec.storage_size_bytes, 18,
           "the new volume size differs from the spec");
    if (!j_.cluster_id) return;
    const bool smaller = next.storage_size_bytes < now.storage_size_bytes;
    for (const auto& [name, m] : journal_) {
      const auto v = volumes_.find("data-" + name);
      const int64_t room = v == volumes_.end() ? 0 : v->second->capacity_bytes;
      demand(next.quota_bytes <= now.quota_bytes || room >= next.quota_bytes * 3, 18,
             "raises the database quota above a third of a volume's capacity");
      demand(after.resizes || next.storage_size_bytes == now.storage_size_bytes || room >= next.storage_size_bytes, 18,
             "records the new volume size before all volumes are expanded");
      demand(!smaller || has_current_pod(name), 18, "shrinks volumes before " + name + " runs with the lower quota");
    }
    demand(!smaller || next.quota_bytes * 3 <= next.storage_size_bytes, 18,
           "shrinks volumes below three times the database quota");
    for (const auto& [name, e] : endpoints_) {
      demand(!smaller || e->db_size_bytes <= next.quota_bytes, 18,
             "shrinks volumes although the data exceeds the new database quota");
    }
  }

  // What members are made from changes as long as none has come up, or where it cannot be had.
  void target(const Target& after) {
    const bool resized = after.replicas != j_.target.replicas;
    demand(!resized || after.replicas == o_.cluster.spec.replicas, 18, "the new replica count differs from the spec");
    bool came_up = j_.cluster_id || !endpoints_.empty();
    for (const JournalMember& m : j_.members) came_up |= m.started;
    for (const Pod& p : o_.pods) came_up = came_up && !cannot_start(p) && p.cause.empty();
    // What the spec says, apart from the storage, when no other change is under way.
    Target wanted = o_.cluster.spec, made_from = after;
    for (Target* t : {&wanted, &made_from}) {
      t->replicas = j_.target.replicas;
      t->storage_size_bytes = j_.target.storage_size_bytes;
      t->storage_class = j_.target.storage_class;
      t->quota_bytes = j_.target.quota_bytes;
      t->peers = j_.target.peers;
      t->clients = j_.target.clients;
    }
    if (came_up && (after.peers != j_.target.peers || after.clients != j_.target.clients)) transport(after);
    wanted.bootstrap = j_.target.bootstrap;
    made_from.grown = j_.target.grown;
    const bool on_purpose = j_.cluster_id && !j_.operation && made_from == wanted;
    demand(!came_up || made_from == j_.target || on_purpose, 18,
           "changes the pod settings of running members outside a rolling update");
  }

  // Whoever speaks one of the two only must find everybody else by it.
  void transport(const Target& after) {
    for (const auto& [name, m] : journal_) {
      demand(has_current_pod(name) && pods_[name]->ready, 36,
             "changes the TLS mode before pod " + name + " is ready and up to date");
    }
    const bool jumps = after.peers != Transport::kBoth && j_.target.peers != Transport::kBoth;
    demand(!jumps || after.peers == j_.target.peers, 36, "switches between HTTP and HTTPS without first serving both");
    demand(after.peers != Transport::kPlain || j_.credential.empty(), 36,
           "disables TLS while the operator needs it to authenticate");
    if (after.peers == Transport::kBoth) return;
    for (const ListedMember& l : o_.member_list.members) {
      for (const std::string& url : l.peer_urls) {
        demand(url.starts_with("https:") == (after.peers == Transport::kTls), 36,
               "disables the protocol (HTTP or HTTPS) that is still used by peer URL " + url);
      }
    }
  }

  // A running cluster is taken over as it is.
  void takeover(const Journal& after) {
    demand(o_.member_list.answered && o_.member_list.members.size() == after.members.size(), 7,
           "takes over an existing etcd cluster without recording all of its members");
    std::set<uint64_t> ids;
    for (const auto& [name, e] : endpoints_) ids.insert(e->cluster_id.value);
    demand(ids == std::set<uint64_t>{after.cluster_id.value}, 7,
           "the recorded cluster ID differs from the one that members report");
    for (const JournalMember& m : after.members) {
      demand(m.outside && m.joined && m.volume_uid.empty() && listed(m.id) != nullptr, 10,
             "takes over an existing etcd cluster, but records a member that is not one of its original members");
    }
  }

  void first_record(const Journal& after) {
    if (o_.cluster.spec.bootstrap.mode == BootstrapMode::kJoinExisting) return takeover(after);
    std::set<std::string> names;
    for (const JournalMember& m : after.members) {
      demand(names.insert(m.name).second, 16, "duplicate member name");
      demand(pods_.count(m.name) == 0 && members_.count(m.name) == 0, 5, "the new member's name is already in use");
      demand(m.volume_uid.empty() && !m.id && !m.started && !m.joined, 6,
             "an initial member is recorded as already started, joined or having a volume or ID");
    }
    for (const auto& [name, m] : members_)
      demand(m->owner_uid != o_.cluster.uid, 6, "bootstraps again although the cluster has FairleadMembers");
    for (const auto& [name, v] : volumes_)
      demand(v->cluster_uid != o_.cluster.uid, 6, "bootstraps again although the cluster has volumes");
    demand(static_cast<int>(after.members.size()) == o_.cluster.spec.replicas, 16,
           "the number of initial members differs from spec.replicas");
  }

  void kept(const JournalMember& b, const JournalMember& n) {
    demand(b.joined == n.joined, 6, "changes the record of whether a member is an initial one or joined later");
    if (!b.volume_uid.empty()) {
      demand(b.volume_uid == n.volume_uid && b.member_uid == n.member_uid, 6,
             "a member's recorded volume UID or FairleadMember UID changed");
    } else if (!n.volume_uid.empty()) {
      const auto v = volumes_.find("data-" + n.name);
      demand(v != volumes_.end() && v->second->uid == n.volume_uid && !v->second->terminating, 6,
             "binds a member to a missing or terminating volume");
      demand(v != volumes_.end() && v->second->member_uid == n.member_uid, 15,
             "binds a member to another member's volume");
      demand(pods_.count(n.name) == 0, 6, "binds a member to its volume after its pod was created");
    }
    if (b.id) demand(b.id == n.id, 10, "a member's recorded ID changed");
    if (!b.id && n.id) {
      const auto e = endpoints_.find(n.name);
      demand((e != endpoints_.end() && e->second->member_id == n.id) || listed(n.id) != nullptr, 10,
             "records a member ID that the cluster has not reported");
    }
    demand(!b.started || n.started, 6, "erases the record that a member has started");
    const auto p = pods_.find(n.name);
    demand(b.left_behind || !n.left_behind || (p != pods_.end() && cannot_start(*p->second)), 8,
           "marks a member as unschedulable although its pod can start");
  }

  // Names come by an operation, or all at once before anything ran.
  void appeared(const JournalMember& n, const Journal& after) {
    demand(pods_.count(n.name) == 0 && members_.count(n.name) == 0 && !was_former(n.name), 5,
           "the new member's name is already in use");
    demand(n.volume_uid.empty() && !n.id && !n.started, 6,
           "a new member is recorded as already started or having a volume or ID");
    if (!n.joined) return demand(never_formed(), 6, "adds an initial member to a cluster that may have data");
    demand(after.operation && after.operation->kind == OperationKind::kAddMember && after.operation->member == n.name &&
               !j_.operation && after.operations == j_.operations + 1,
           1, "records a new member without starting an AddMember operation");
    demand(o_.member_list.answered && o_.write_probe.fence <= j_.operations, 1,
           "records a new member without a current member list");
  }

  void left_out(const JournalMember& m, const Journal& after) {
    const bool former =
        std::any_of(after.former.begin(), after.former.end(), [&](const FormerMember& f) { return f.name == m.name; });
    demand(former, 5, "a removed member is missing from formerMembers");
    if (!j_.cluster_id) return demand(never_formed(), 6, "discards initial members that may have data");
    demand(o_.member_list.answered && (!m.id || listed(m.id) == nullptr) && listed_url(m.name) == nullptr, 12,
           "drops the operator's record of a member that may still be in the cluster's member list");
  }

  void operation(const Journal& after) {
    if (after.operations == j_.operations) {
      std::optional<Operation> expected = j_.operation;
      if (expected && after.operation && expected->replaces.empty() && !after.operation->replaces.empty()) {
        expected->replaces = after.operation->replaces;
        demand(static_cast<int>(j_.members.size()) > j_.target.replicas && expected->replaces != expected->member, 3,
               "replaces a member before its replacement was added");
      }
      demand(!after.operation || after.operation == expected, 21,
             "starts a membership operation without incrementing the count of such operations");
      return;
    }
    if (after.target.peers != j_.target.peers || after.target.clients != j_.target.clients) return;  // of its own
    demand(after.operation.has_value(), 21, "counts a new membership operation without starting one");
    if (after.operation && after.operation->kind == OperationKind::kRemoveMember) may_leave(after.operation->member);
    if (!j_.operation || !after.operation) return;
    if (after.operation->kind == OperationKind::kRemoveMember && after.operation->member == j_.operation->replaces) {
      const ListedMember* successor = listed_url(j_.operation->member);
      return demand(successor != nullptr && !successor->learner, 1,
                    "removes a member before its replacement is a voter");
    }
    // An addition may be taken back, and a removal give way to a more urgent one.
    const bool removes = j_.operation->kind == OperationKind::kRemoveMember;
    demand(after.operation->kind == OperationKind::kRemoveMember &&
               removes == (after.operation->member != j_.operation->member),
           1, "starts a membership change while another is in progress");
  }

  // A member is one too many, its addition is taken back, or it cannot go on for a reason that lasts.
  void may_leave(const std::string& name) {
    if (j_.operation && j_.operation->replaces == name) return;  // checked when it was recorded
    if (under_way(OperationKind::kAddMember, name) || static_cast<int>(j_.members.size()) > j_.target.replicas) return;
    const auto it = journal_.find(name);
    demand(it != journal_.end(), 10, "removes a member that the operator has no record of");
    if (it == journal_.end() || to_be_replaced(*it->second) || !has_volume(*it->second)) return;
    TimeMs silent_ms = 0;
    for (const Endpoint& e : o_.endpoints) {
      if (e.name != name) continue;
      if (e.answered && e.corrupt) return;
      if (!e.answered) silent_ms = o_.now_ms - e.unknown_since_ms;
    }
    const auto p = pods_.find(name);
    if (p == pods_.end()) return demand(false, 8, "replaces a member only because its pod is missing");
    const Pod& pod = *p->second;
    if (pod.terminating)
      return demand(o_.now_ms > pod.gone_by_ms, 8, "replaces a member only because its pod is terminating");
    const bool crashes = pod.restarts > 1 && silent_ms > 60'000;
    demand(pod.data_lost || crashes || !volumes_.at("data-" + name)->backing.deleted_node.empty(), 24,
           "replaces a member that may still recover");
  }

  // Somebody asked for it.
  bool to_be_replaced(const JournalMember& m) const {
    const auto record = members_.find(m.name);
    const bool recorded = record != members_.end() && record->second->uid == m.member_uid;
    return (m.bound() && (!recorded || record->second->terminating)) ||
           is_requested(RequestKind::kReplaceMember, m.name);
  }

  // It is on a volume or node that the spec does not want any more.
  bool misfits(const JournalMember& m) const {
    const auto v = volumes_.find("data-" + m.name);
    const Target& wanted = j_.target;
    return m.left_behind || m.outside ||
           (v != volumes_.end() &&
            ((!wanted.storage_class.empty() && v->second->storage_class != wanted.storage_class) ||
             (j_.resizes && v->second->asked_bytes != wanted.storage_size_bytes) || v->second->terminating));
  }

  // A majority never ran, so nothing was ever acknowledged.
  bool never_formed() const {
    size_t never = 0;
    for (const auto& [name, m] : journal_) {
      if (m->started) return false;
      const auto p = pods_.find(name);
      never += m->volume_uid.empty() && p == pods_.end() ? 1 : 0;
      never += p != pods_.end() && p->second->phase == PodPhase::kPending &&
                       unchanged_.count(name + "/" + p->second->resource_version) == 1
                   ? 1
                   : 0;
    }
    return !j_.cluster_id && 2 * never > journal_.size();
  }

  void formed(const Journal& after) {
    demand(o_.member_list.answered && o_.member_list.members.size() == after.members.size(), 6,
           "records the cluster ID before a quorum confirms the member list");
    for (const JournalMember& m : after.members)
      demand(listed(m.id) != nullptr, 6, m.name + " is not in the member list");
    bool said = false;
    for (const auto& [name, e] : endpoints_) said |= e->cluster_id == after.cluster_id;
    demand(said, 6, "records a cluster ID that no member has reported");
  }

  // ---- objects ----

  void check(const AddFinalizer&) { stays(); }
  void check(const ApplyPeerService&) { owned(o_.peer_service); }
  void check(const ApplyClientService&) {
    size_t ready = 0;
    for (const auto& [name, m] : journal_) {
      const auto p = pods_.find(name);
      ready += p != pods_.end() && p->second->ready ? 1 : 0;
    }
    demand(j_.cluster_id || 2 * ready > journal_.size(), 6, "applies the client Service before the cluster is formed");
    owned(o_.client_service);
  }
  template <typename Object>
  void owned(const std::optional<Object>& object) {
    stays();
    if (object) demand(object->owner_uid == o_.cluster.uid, 15, "changes an object that the cluster does not own");
  }

  void check(const ApplyBudget& a) {
    owned(o_.budget);
    const int wanted = j_.target.replicas;
    const int voters = std::max(static_cast<int>(j_.members.size()), voters_now());
    if (wanted == 0)
      return demand(a.min_available == 0, 28, "minAvailable must be 0 when the cluster is scaled to zero");
    if (wanted <= 2 && voters <= 2 && !j_.operation) {
      return demand(a.min_available == voters - 1, 28, "minAvailable must allow one eviction with fewer than 3 voters");
    }
    demand(2 * a.min_available > voters && 2 * (a.min_available - 1) <= voters, 28,
           "minAvailable differs from the quorum size");
  }

  void check(const CreateMember& a) {
    stays();
    demand(journal_.count(a.name) == 1, 16, "creates a FairleadMember that the operator has no record of");
    demand(journal_.count(a.name) == 0 || journal_[a.name]->volume_uid.empty(), 6,
           "recreates the FairleadMember of a member that is bound to a volume");
    demand(members_.count(a.name) == 0, 16, "creates a FairleadMember that already exists");
  }

  void check(const CreateVolume& a) {
    stays();
    demand(volumes_.count(a.name) == 0, 16, "creates a volume that already exists");
    const std::string name = a.name.substr(std::string("data-").size());
    demand(journal_.count(name) == 1 && journal_[name]->volume_uid.empty(), 6,
           "creates a volume for a member that is unknown or already has one");
    demand(
        members_.count(name) == 1 && members_[name]->uid == a.member_uid && members_[name]->owner_uid == o_.cluster.uid,
        15, "creates a volume without a FairleadMember owned by the cluster");
  }

  void check(const GrowVolume& a) {
    stays();
    const auto v = volumes_.find(a.name);
    demand(v != volumes_.end() && v->second->uid == a.uid && v->second->cluster_uid == o_.cluster.uid, 15,
           "expands a volume that the cluster does not own");
    demand(v == volumes_.end() || a.size_bytes > v->second->requested_bytes, 18,
           "the volume expansion does not increase the size");
    demand(a.size_bytes == o_.cluster.spec.storage_size_bytes, 18, "the new volume size differs from the spec");
  }

  void check(const LabelVolume& a) {
    stays();
    const auto v = volumes_.find(a.name);
    demand(v != volumes_.end() && v->second->uid == a.uid && v->second->member_uid == a.member_uid, 15,
           "labels a volume with another member's UID");
    demand(a.labels.voters >= 0 || journal_.count(a.name.substr(5)) == 0 || v->second->labels.voters < 0 ||
               journal_[a.name.substr(5)]->volume_uid != a.uid,
           38, "removes the label with the cluster's voter count from a current member's volume");
  }

  void check(const CreatePod& a) {
    stays();
    demand(pods_.count(a.name) == 0, 17, "creates a pod that already exists");
    demand(j_.target.replicas != 0, 18, "creates a pod while the cluster is scaled to zero");
    const auto m = journal_.find(a.name);
    demand(m != journal_.end() && !m->second->volume_uid.empty(), 6, "creates a pod before its volume UID is recorded");
    if (m == journal_.end()) return;
    demand(has_volume(*m->second) && a.volume_uid == m->second->volume_uid, 6,
           "creates a pod although its recorded volume is unavailable");
    demand(
        members_.count(a.name) == 1 && members_[a.name]->uid == a.member_uid && a.member_uid == m->second->member_uid,
        15, "creates a pod without its recorded FairleadMember");
    if (a.state == StartState::kNew) {
      demand(!m->second->started && !m->second->joined, 6,
             "uses initial-cluster-state=new for a started or joining member");
      bool changed = false;
      for (const auto& [name, other] : journal_) changed |= other->joined;
      for (const FormerMember& f : j_.former) changed |= static_cast<bool>(f.id);
      demand(!changed, 6, "uses initial-cluster-state=new after a membership change");
      demand(j_.target.bootstrap.mode != BootstrapMode::kDiscovery || j_.cluster_id ||
                 o_.registry.size == static_cast<int>(j_.members.size()),
             6, "the discovery token's size differs from the number of initial members");
    } else if (!a.survivor.empty()) {
      demand(recovers() && j_.operation->member == a.name && j_.operation->survivor == a.survivor, 27,
             "starts a member with another member's data outside quorum recovery");
      demand(pods_.count(a.survivor) == 0 && volumes_.count("data-" + a.survivor) == 1, 26,
             "the surviving member's volume is missing or still in use");
    } else if (!m->second->started) {
      demand(m->second->id || listed_url(a.name) != nullptr, 2,
             "starts a joining member before it is in the member list");
    }
    demand(one_cluster_id(), 7, "creates a pod while members report different cluster IDs");
  }

  void check(const MarkPod& a) {
    stays();
    own_pod(a);
    demand(a.state == StartState::kExisting || pods_[a.name]->state == StartState::kNew, 6,
           "resets initial-cluster-state from existing to new");
    if (o_.member_list.answered && journal_.count(a.name) == 1) {
      const ListedMember* l = journal_[a.name]->id ? listed(journal_[a.name]->id) : listed_url(a.name);
      if (l != nullptr) demand(a.voter == !l->learner, 28, "the pod's voter label disagrees with the member list");
    }
  }

  void own_pod(const ObjectRef& a) {
    const auto it = pods_.find(a.name);
    demand(it != pods_.end() && it->second->uid == a.uid && !a.uid.empty() && !a.resource_version.empty(), 15,
           "changes a pod without UID and resourceVersion preconditions");
    if (it == pods_.end()) return;
    demand(members_.count(a.name) == 1 && members_[a.name]->uid == it->second->owner_uid, 15,
           "changes a pod that its FairleadMember does not own");
    demand(!it->second->terminating, 17, "changes a terminating pod");
  }

  void check(const DeletePod& a) {
    own_pod(a);
    if (o_.cluster.terminating || was_former(a.name) || j_.target.replicas == 0 || pods_.count(a.name) == 0) return;
    const Pod& p = *pods_[a.name];
    const bool ended = p.phase == PodPhase::kFailed || p.phase == PodPhase::kSucceeded;
    const bool ever = journal_.count(a.name) == 0 || journal_[a.name]->started;
    const bool fails =
        cannot_start(p) || !p.cause.empty() || (!p.ready && p.problem.find("BackOff") != std::string::npos);
    const bool may = ended || fails || (!p.ready && !j_.cluster_id && !ever) || rolls(p);
    demand(may, 4, "deletes a pod that may be serving clients");
    demand(a.as_seen, 15, "deletes a pod without a resourceVersion precondition");
  }

  // It is made from something else than it should be, and all the others serve.
  bool rolls(const Pod& p) const {
    if (j_.operation || p.template_id == template_id(target_of(j_, p.name))) return false;
    int others = 0, followers = 0;
    for (const auto& [name, m] : journal_) {
      const auto e = endpoints_.find(name);
      const auto pod = pods_.find(name);
      if (name == p.name || e == endpoints_.end() || pod == pods_.end()) continue;
      others += e->second->leader_id && pod->second->ready && !pod->second->terminating ? 1 : 0;
      const auto own = endpoints_.find(p.name);
      followers += own != endpoints_.end() && e->second->leader_id == own->second->member_id ? 1 : 0;
    }
    return others + 1 == static_cast<int>(journal_.size()) && (followers == 0 || followers < others);
  }

  // ---- TLS ----

  void own(const OwnedObject& secret, const ObjectRef& a) {
    demand(secret.uid == a.uid && secret.resource_version == a.resource_version, 15,
           "the Secret's preconditions differ from the observed UID and resourceVersion");
    demand(secret.uid.empty() || secret.owner_uid == o_.cluster.uid, 15,
           "changes a Secret that the cluster does not own");
    demand(!secret.terminating, 17, "changes a Secret that is being deleted");
  }
  void check(const CreateCA& a) {
    const Certificates& c = o_.certificates;
    stays();
    own(c.ca_secret, a);
    const bool asked = std::any_of(o_.requests.begin(), o_.requests.end(), [&](const Request& q) {
      return q.uid == a.request && q.finished_ms == 0 && q.uid != c.requested_by;
    });
    demand(c.generates_ca && (a.uid.empty() || o_.now_ms >= c.ca_rotation_ms || asked), 35,
           "generates a CA although none is due or requested");
  }
  void check(const RequestCertificate& a) {
    stays();
    own(o_.certificates.request, a);
  }
  void check(const ApplyCertificates& a) {
    const Certificates& c = o_.certificates;
    stays();
    own(c.members, a);
    const auto has = [](const std::vector<std::string>& ids, const std::string& id) {
      return std::find(ids.begin(), ids.end(), id) != ids.end();
    };
    for (const std::string& id : c.authorities)
      demand(has(a.authorities, id), 35, "the trust bundle lacks the issuing CA");
    if (a.uid.empty() || o_.now_ms >= c.ends_ms - kSecretReadMs) return;
    for (const TrustedCa& t : c.trusted) {
      const bool signs_next = has(c.authorities, t.id),
                 early = t.since_ms != 0 && o_.now_ms < t.since_ms + c.overlap_ms;
      demand(!a.renew || !signs_next || !early, 35,
             "uses a certificate from the new CA before spec.tls.overlap has passed");
      const bool shown = o_.now_ms >= c.due_ms || o_.now_ms < c.in_use_since_ms + c.overlap_ms;
      demand(has(a.authorities, t.id) || (!signs_next && !shown), 35,
             "removes a CA whose certificates may still be in use");
    }
  }
  void check(const ApplyClientCertificates& a) {
    stays();
    own(o_.certificates.clients, a);
  }
  void check(const DeleteSecret& a) {
    const Certificates& c = o_.certificates;
    own(c.members.uid == a.uid ? c.members : c.clients.uid == a.uid ? c.clients : c.ca_secret, a);
    demand(o_.cluster.spec.peers == Transport::kPlain && j_.target.peers == Transport::kPlain, 36,
           "deletes certificates that are in use");
    for (const auto& [name, p] : pods_) {
      demand(journal_.count(name) == 0 || has_current_pod(name), 36,
             "deletes a Secret that may still be mounted by pod " + name);
    }
  }

  void check(const CreateRegistry&) {
    stays();
    demand(j_.target.bootstrap.mode == BootstrapMode::kDiscovery && j_.target.bootstrap.endpoints.empty() &&
               !j_.cluster_id && !o_.registry_cluster,
           6, "creates an embedded discovery service that is not needed");
  }
  void check(const PrepareRegistry& a) {
    stays();
    demand(o_.registry.answered && o_.registry.size == 0, 19,
           "sets the cluster size in the discovery service although it may already be set");
    demand(!is_discovery_url(a.token), 6, "writes the cluster size to a read-only v2 discovery URL");
    demand(a.size == static_cast<int>(j_.members.size()) && !j_.cluster_id, 6,
           "the cluster size for the discovery service is wrong, or is set after bootstrap");
  }
  void check(const DeleteRegistry& a) {
    demand(o_.registry_cluster && o_.registry_cluster->uid == a.uid && o_.registry_cluster->owner_uid == o_.cluster.uid,
           15, "deletes a discovery cluster that this cluster does not own");
    demand(o_.cluster.terminating || j_.cluster_id || !j_.target.bootstrap.endpoints.empty() ||
               !o_.registry_cluster->ready,
           9, "deletes the discovery service before the cluster is formed");
  }

  // ---- changes of the members ----

  int voters_now() const {
    return static_cast<int>(std::count_if(o_.member_list.members.begin(), o_.member_list.members.end(),
                                          [](const ListedMember& l) { return !l.learner; }));
  }
  const ListedMember* listed(MemberId id) const {
    for (const ListedMember& l : o_.member_list.members) {
      if (id && l.id == id) return &l;
    }
    return nullptr;
  }
  const ListedMember* listed_url(const std::string& name) const {
    for (const ListedMember& l : o_.member_list.members) {
      for (const std::string& url : l.peer_urls) {
        if (url.find("//" + name + ".") != std::string::npos) return &l;
      }
    }
    return nullptr;
  }
  // Voters that answer and know a leader.
  int serving(MemberId except) const {
    int count = 0;
    for (const auto& [name, e] : endpoints_) {
      const ListedMember* l = listed(e->member_id);
      if (l != nullptr && !l->learner && e->leader_id && l->id != except) ++count;
    }
    return count;
  }
  void change(const std::string& via) {
    const bool leaves_others =
        std::any_of(j_.members.begin(), j_.members.end(), [](const auto& m) { return m.outside; });
    if (!leaves_others) stays();
    demand(j_.cluster_id && o_.member_list.answered, 1, "changes membership without a current member list");
    demand(o_.write_probe.fence <= j_.operations, 21, "changes membership based on an outdated FairleadCluster status");
    demand(one_cluster_id(), 7, "changes membership while members report different cluster IDs");
    const auto e = endpoints_.find(via);
    const ListedMember* l = e == endpoints_.end() ? nullptr : listed(e->second->member_id);
    demand(l != nullptr && !l->learner, 11, "sends the request to a member that is not a responding voter");
  }

  void check(const AddLearner& a) {
    change(a.via);
    demand(under_way(OperationKind::kAddMember, a.name), 19, "adds a member without a recorded AddMember operation");
    demand(listed_url(a.name) == nullptr, 2, "adds a member twice");
    for (const ListedMember& l : o_.member_list.members)
      demand(!l.learner, 2, "adds a learner while another learner exists");
  }
  void check(const PromoteLearner& a) {
    change(a.via);
    demand(under_way(OperationKind::kAddMember, a.name), 19,
           "promotes a member without a recorded AddMember operation");
    const ListedMember* l = listed(a.id);
    demand(l != nullptr && l->learner, 10, "promotes a member that is not a learner");
    its_own(a.name, a.id);
    const bool successor = std::any_of(j_.members.begin(), j_.members.end(),
                                       [&](const JournalMember& m) { return to_be_replaced(m) || misfits(m); });
    const bool decided = j_.operation && !j_.operation->replaces.empty();
    if (a.replaces) {
      const auto replaced = decided ? journal_.find(j_.operation->replaces) : journal_.end();
      demand(replaced != journal_.end() && replaced->second->id == a.replaces, 19,
             "replaces a member without first recording that decision in the FairleadCluster's status");
    }
    demand(decided || static_cast<int>(j_.members.size()) <= j_.target.replicas + (successor ? 1 : 0), 23,
           "promotes a member that is no longer needed");
    demand(endpoints_.count(a.name) == 1, 2, "promotes a learner that is not responding");
    demand(o_.budget && o_.budget->min_available >= (voters_now() + 1) / 2 + 1, 28,
           "promotes a learner before raising the PodDisruptionBudget's minAvailable");
  }
  void check(const RemoveMember& a) {
    change(a.via);
    demand(under_way(OperationKind::kRemoveMember, a.name) || was_former(a.name) || o_.cluster.terminating, 19,
           "removes a member without a recorded RemoveMember operation");
    demand(a.via != a.name, 11, "sends the removal request to the member being removed");
    const ListedMember* l = listed(a.id);
    demand(l != nullptr, 10, "removes a member that is not in the member list");
    its_own(a.name, a.id);
    if (l == nullptr || l->learner) return;
    const int voters = voters_now() - 1;
    demand(voters > 0 && serving(a.id) >= voters / 2 + 1, 3, "removes a member that is needed for quorum");
    int followers = 0;
    for (const auto& [name, e] : endpoints_) followers += e->leader_id == a.id && e->member_id != a.id ? 1 : 0;
    const bool leads = endpoints_.count(a.name) == 1 && endpoints_[a.name]->leader_id == a.id;
    demand(!leads || followers < voters, 4, "removes the leader without transferring leadership");
  }
  // The ID is that of the member with this name.
  void its_own(const std::string& name, MemberId id) {
    const ListedMember* l = listed_url(name);
    demand(l != nullptr && l->id == id, 10, "the member ID in the request does not belong to " + name);
  }
  void check(const UpdateMember& a) {
    change(a.via);
    its_own(a.name, a.id);
    const bool served = j_.target.peers == Transport::kBoth || (j_.target.peers == Transport::kTls) == a.tls;
    demand(!j_.operation && served, 36, "changes a peer URL during a membership change, or to a disabled protocol");
  }
  void check(const MoveLeader& a) {
    change(a.via);
    its_own(a.name, a.id);
    const auto e = endpoints_.find(a.name);
    demand(e != endpoints_.end() && e->second->member_id == a.id && !e->second->learner, 4,
           "transfers leadership to a member that is not a responding voter");
  }

  void check(const EnableAuth& a) {
    change(a.via);
    demand(o_.auth.wanted && j_.target.clients != Transport::kPlain, 36,
           "enables authentication without spec.auth or without client TLS");
    for (const auto& [name, m] : journal_) {
      demand(j_.target.peers == Transport::kTls || !pods_.contains(name) || has_current_pod(name), 36,
             "enables authentication before the TLS settings are applied to pod " + name);
    }
  }
  void check(const DisableAuth& a) {
    change(a.via);
    demand(!o_.auth.wanted && !j_.credential.empty(), 15,
           "disables authentication that is still requested or that the operator did not enable");
  }

  void check(const CheckedInSim auto&) {
    demand(false, 30, "this checker cannot verify backup, restore, adoption or volume protection actions");
  }
  void check(const DeleteRequest& a) {
    const auto it =
        std::find_if(o_.requests.begin(), o_.requests.end(), [&](const Request& q) { return q.uid == a.uid; });
    demand(it != o_.requests.end(), 15, "deletes a FairleadOperation with an unknown UID");
    if (it == o_.requests.end() || o_.cluster.terminating) return;
    demand(it->finished_ms != 0 && o_.now_ms >= it->finished_ms + it->kept_ms, 15,
           "deletes a FairleadOperation before its TTL has expired");
  }

  bool is_requested(RequestKind kind, const std::string& name) const {
    return std::any_of(o_.requests.begin(), o_.requests.end(),
                       [&](const Request& q) { return q.kind == kind && q.member == name && q.finished_ms == 0; });
  }
  bool has_volume(const JournalMember& m) const {
    const auto v = volumes_.find("data-" + m.name);
    return v != volumes_.end() && v->second->uid == m.volume_uid && !v->second->terminating &&
           v->second->phase != VolumePhase::kLost;
  }
  bool has_current_pod(const std::string& name) const {
    return pods_.contains(name) && pods_.at(name)->template_id == template_id(target_of(j_, name));
  }
  bool under_way(OperationKind kind, const std::string& name) const {
    return j_.operation && j_.operation->kind == kind && j_.operation->member == name;
  }
  bool was_former(const std::string& name) const {
    return std::any_of(j_.former.begin(), j_.former.end(), [&](const FormerMember& f) { return f.name == name; });
  }
  bool one_cluster_id() const {
    std::set<uint64_t> ids;
    if (j_.cluster_id) ids.insert(j_.cluster_id.value);
    for (const auto& [name, e] : endpoints_) ids.insert(e->cluster_id.value);
    return ids.size() <= 1;
  }

  // ---- the end ----

  void leaves(const std::string& name) {
    demand(o_.cluster.terminating || (was_former(name) && journal_.count(name) == 0), 9,
           "deletes an object of current member " + name);
    demand(!o_.cluster.orphaned, 9, "deletes an object despite --cascade=orphan");
  }
  static bool retains_volume(const Journal& journal, const std::string& name) {
    return std::any_of(journal.former.begin(), journal.former.end(),
                       [&](const FormerMember& f) { return f.name == name && f.keep_volume; });
  }
  void check(const DeleteMember& a) {
    leaves(a.name);
    const auto it = members_.find(a.name);
    demand(it != members_.end() && it->second->uid == a.uid && it->second->owner_uid == o_.cluster.uid, 15,
           "deletes a FairleadMember that the cluster does not own");
  }
  void check(const DeleteVolume& a) {
    leaves(a.name.substr(5));
    demand(o_.cluster.reclaim == Reclaim::kDelete && (o_.cluster.terminating || !retains_volume(j_, a.name.substr(5))),
           9, "deletes a volume that must be retained");
    const auto it = volumes_.find(a.name);
    demand(it != volumes_.end() && it->second->uid == a.uid && !a.uid.empty(), 15,
           "deletes a volume without a matching UID precondition");
    if (it == volumes_.end()) return;
    demand(it->second->cluster_uid == o_.cluster.uid, 15, "deletes a volume that the cluster does not own");
    for (const auto& [name, pod] : pods_) {
      demand("data-" + name != a.name || pod->owner_uid != it->second->member_uid, 9,
             "deletes a volume that its pod still uses");
    }
  }
  void check(const ReleaseMember& a) {
    leaves(a.name);
    const auto it = members_.find(a.name);
    demand(it != members_.end() && it->second->uid == a.uid, 15,
           "removes the finalizer of a FairleadMember with an unknown UID");
    if (it == members_.end()) return;
    demand(it->second->terminating, 9, "removes the finalizer of a FairleadMember that is not being deleted");
    demand(pods_.count(a.name) == 0 || pods_[a.name]->owner_uid != a.uid, 9,
           "removes a FairleadMember's finalizer before its pod is deleted");
    if (o_.cluster.reclaim == Reclaim::kRetain || retains_volume(j_, a.name)) return;
    for (const auto& [name, v] : volumes_)
      demand(v->member_uid != a.uid, 9, "removes a FairleadMember's finalizer before its volume is deleted");
  }
  void check(const DeleteBudget&) { only_on_deletion("PodDisruptionBudget"); }
  void check(const DeleteClientService&) { only_on_deletion("client Service"); }
  void check(const DeletePeerService&) { only_on_deletion("peer Service"); }
  void only_on_deletion(const std::string& kind) { demand(o_.cluster.terminating, 9, "deletes a required " + kind); }
  void check(const ReleaseCluster&) {
    demand(o_.cluster.terminating, 9, "removes the finalizer of a cluster that is not being deleted");
    if (o_.cluster.orphaned) return;
    for (const auto& [name, m] : members_)
      demand(m->owner_uid != o_.cluster.uid, 9, "removes the cluster's finalizer before its members are deleted");
  }

  // ---- the status: no condition may be good news without evidence (rule 14) ----

  void report(const Report& r) {
    int answering = 0;
    for (const auto& [name, e] : endpoints_) answering += e->leader_id ? 1 : 0;
    const int voters = r.voters;
    for (const Condition& c : r.conditions) {
      demand(!c.reason.empty(), 14, c.type + " condition has no reason");
      if (c.status != Truth::kTrue) continue;
      if (c.type == "Ready" && o_.cluster.spec.replicas == 0 && r.replicas == 0) continue;
      if (c.type == "Available" || c.type == "Ready")
        demand(o_.write_probe.answered, 14, c.type + " is True without a successful probe write");
      if (c.type == "Ready")
        demand(answering >= voters && voters > 0, 14, "Ready is True although not all voters respond");
      if (c.type == "QuorumHealthy") demand(2 * answering > voters, 14, "QuorumHealthy is True without a quorum");
      if (c.type == "FaultTolerant")
        demand(2 * (answering - 1) > voters, 14, "FaultTolerant is True although one failure would lose quorum");
    }
    demand(r.conditions.size() == std::size(kConditionTypes), 14, "a status condition is missing");
    demand(r.observed_generation == o_.cluster.generation, 14, "observedGeneration differs from metadata.generation");
  }

  const Observed& o_;
  const Decision& d_;
  const Journal& j_;
  std::map<std::string, const Member*> members_;
  std::map<std::string, const Volume*> volumes_;
  std::map<std::string, const Pod*> pods_;
  std::map<std::string, const JournalMember*> journal_;
  std::map<std::string, const Endpoint*> endpoints_;  // that answered
  std::set<std::string> unchanged_;                   // pods that a record depends on
  std::vector<std::string> found_;
};

}  // namespace

std::vector<std::string> judge(const Observed& o, const Decision& d) { return InvariantChecker(o, d).run(); }

}  // namespace fairlead::plan
