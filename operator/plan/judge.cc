#include "operator/plan/judge.h"

#include <algorithm>
#include <map>
#include <set>

#include "operator/plan/discovery_url.h"
#include "operator/plan/plan.h"

namespace fairlead::plan {
namespace {

class Judge {
 public:
  Judge(const Observed& o, const Decision& d) : o_(o), d_(d), j_(o.cluster.journal) {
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
      demand(!a.reason.empty() && !a.text.empty() && !a.rules.empty(), 19, "an action needs a reason and rules");
      std::visit([this](const auto& change) { check(change); }, a.change);
    }
    report(d_.report);
    return std::move(found_);
  }

 private:
  void demand(bool holds, int rule, const std::string& what) {
    if (!holds) found_.push_back("rule " + std::to_string(rule) + ": " + what);
  }
  void stays() { demand(!o_.cluster.terminating, 9, "nothing is made for a cluster that is deleted"); }

  // ---- the journal ----

  void check(const WriteJournal& w) {
    const Journal &before = j_, &after = w.journal;
    unchanged_.clear();
    for (const ObjectRef& pod : w.pods) unchanged_.insert(pod.name + "/" + pod.resource_version);
    stays();
    demand(w.uid == o_.cluster.uid && w.resource_version == o_.cluster.resource_version, 19,
           "a record needs a precondition");
    demand(after.token.find(o_.cluster.uid) != std::string::npos, 5, "the token carries the cluster's UID");
    if (!before.recorded) return first_record(after);
    if (after.operation && after.operation->kind == OperationKind::kRecoverQuorum && !recovers()) {
      return recovery(after);
    }
    demand(after.token == before.token, 5, "the token is kept");
    demand(after.operations == before.operations || after.operations == before.operations + 1, 21,
           "a number was left out");
    if (before.cluster_id) demand(after.cluster_id == before.cluster_id, 6, "the cluster ID is recorded once");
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
    demand(std::any_of(o_.requests.begin(), o_.requests.end(),
                       [&](const Request& q) {
                         return q.kind == RequestKind::kRecoverQuorum && q.member == op.survivor && q.finished_ms == 0;
                       }),
           27, "nobody accepted the loss");
    demand(!o_.member_list.answered, 27, "gives up a cluster that has a quorum");
    size_t voters = 0, intact = 0;
    for (const auto& [name, m] : journal_) {
      const auto e = endpoints_.find(name);
      const bool learns = e != endpoints_.end() && e->second->learner;
      if (under_way(OperationKind::kAddMember, name) && (!m->started || learns)) continue;  // it does not vote
      ++voters;
      const auto v = volumes_.find("data-" + name);
      const auto p = pods_.find(name);
      const bool there = v != volumes_.end() && v->second->uid == m->volume_uid && !v->second->terminating &&
                         v->second->phase != VolumePhase::kLost;
      const bool broken = p != pods_.end() && (p->second->data_lost || p->second->restarts > 1 ||
                                               (p->second->terminating && o_.now_ms > p->second->gone_by_ms));
      const bool runs = p != pods_.end() && p->second->ready;
      intact += runs || (there && !broken) ? 1 : 0;
    }
    demand(2 * intact <= voters, 27, "gives up a cluster whose members may return");
    demand(volumes_.count("data-" + op.survivor) == 1, 27, "there is no data of the survivor");
    demand(after.token != j_.token && !after.cluster_id, 5, "the new cluster is the old one");
    demand(after.operations == j_.operations + 1, 21, "a recovery without a number");
    demand(after.members.size() == 1 && after.members[0].name == op.member && after.members[0].volume_uid.empty() &&
               !after.members[0].id && !after.members[0].started,
           6, "a recovery begins with more than a name");
    demand(pods_.count(op.member) == 0 && members_.count(op.member) == 0 && !was_former(op.member) &&
               journal_.count(op.member) == 0,
           5, "a name in use");
    for (const auto& [name, m] : journal_) {
      demand(std::any_of(after.former.begin(), after.former.end(),
                         [&n = name](const FormerMember& f) { return f.name == n && f.keep_volume; }),
             27, "the data of " + name + " is not kept");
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
           "a storage class that nobody asked for");
    demand(next.storage_size_bytes == now.storage_size_bytes || next.storage_size_bytes == spec.storage_size_bytes, 18,
           "a size of volumes that nobody asked for");
    if (!j_.cluster_id) return;
    const bool smaller = next.storage_size_bytes < now.storage_size_bytes;
    for (const auto& [name, m] : journal_) {
      const auto v = volumes_.find("data-" + name);
      const int64_t room = v == volumes_.end() ? 0 : v->second->capacity_bytes;
      demand(next.quota_bytes <= now.quota_bytes || room >= next.quota_bytes * 3, 18, "a quota without room");
      demand(after.resizes || next.storage_size_bytes == now.storage_size_bytes || room >= next.storage_size_bytes, 18,
             "a volume without room");
      const auto p = pods_.find(name);
      demand(!smaller || (p != pods_.end() && p->second->template_id == template_id(target_of(j_, name))), 18,
             "smaller volumes while " + name + " has another quota");
    }
    demand(!smaller || next.quota_bytes * 3 <= next.storage_size_bytes, 18, "volumes smaller than the quota");
    for (const auto& [name, e] : endpoints_) {
      demand(!smaller || e->db_size_bytes <= next.quota_bytes, 18, "volumes smaller than the data");
    }
  }

  // What members are made from changes as long as none has come up, or where it cannot be had.
  void target(const Target& after) {
    const bool resized = after.replicas != j_.target.replicas;
    demand(!resized || after.replicas == o_.cluster.spec.replicas, 18, "a size that nobody asked for");
    Target made_from = after;
    made_from.replicas = j_.target.replicas;
    bool came_up = j_.cluster_id || !endpoints_.empty();
    for (const JournalMember& m : j_.members) came_up |= m.started;
    for (const Pod& p : o_.pods) came_up = came_up && !cannot_start(p) && p.cause.empty();
    // What the spec says, apart from the storage, when no other change is under way.
    Target wanted = o_.cluster.spec;
    wanted.replicas = j_.target.replicas;
    wanted.storage_size_bytes = j_.target.storage_size_bytes;
    wanted.storage_class = j_.target.storage_class;
    wanted.quota_bytes = j_.target.quota_bytes;
    wanted.bootstrap = j_.target.bootstrap;
    wanted.peers = j_.target.peers;
    wanted.clients = j_.target.clients;
    if (after.peers != j_.target.peers || after.clients != j_.target.clients) {
      if (came_up) transport(after);
      made_from.peers = j_.target.peers;
      made_from.clients = j_.target.clients;
    }
    made_from.storage_size_bytes = j_.target.storage_size_bytes;
    made_from.storage_class = j_.target.storage_class;
    made_from.quota_bytes = j_.target.quota_bytes;
    made_from.grown = j_.target.grown;
    const bool on_purpose = j_.cluster_id && !j_.operation && made_from == wanted;
    demand(!came_up || made_from == j_.target || on_purpose, 18, "members are made from something else");
  }

  // Whoever speaks one of the two only must find everybody else by it.
  void transport(const Target& after) {
    for (const auto& [name, m] : journal_) {
      const auto pod = pods_.find(name);
      demand(pod != pods_.end() && pod->second->ready && pod->second->template_id == template_id(target_of(j_, name)),
             36, "TLS goes on before " + name + " is there");
    }
    const bool jumps = after.peers != Transport::kBoth && j_.target.peers != Transport::kBoth;
    demand(!jumps || after.peers == j_.target.peers, 36, "from http to https at once");
    demand(after.peers != Transport::kPlain || j_.credential.empty(), 36, "shuts the operator itself out");
    if (after.peers == Transport::kBoth) return;
    for (const ListedMember& l : o_.member_list.members) {
      for (const std::string& url : l.peer_urls) {
        demand(url.starts_with("https:") == (after.peers == Transport::kTls), 36, "a member is looked for at " + url);
      }
    }
  }

  // A running cluster is taken over as it is.
  void takeover(const Journal& after) {
    demand(o_.member_list.answered && o_.member_list.members.size() == after.members.size(), 7, "not all its members");
    std::set<uint64_t> ids;
    for (const auto& [name, e] : endpoints_) ids.insert(e->cluster_id.value);
    demand(ids == std::set<uint64_t>{after.cluster_id.value}, 7, "a cluster ID from nowhere");
    for (const JournalMember& m : after.members) {
      demand(m.outside && m.joined && m.volume_uid.empty() && listed(m.id) != nullptr, 10, "a member from nowhere");
    }
  }

  void first_record(const Journal& after) {
    if (o_.cluster.spec.bootstrap.mode == BootstrapMode::kJoinExisting) return takeover(after);
    std::set<std::string> names;
    for (const JournalMember& m : after.members) {
      demand(names.insert(m.name).second, 16, "twin names");
      demand(pods_.count(m.name) == 0 && members_.count(m.name) == 0, 5, "a name in use");
      demand(m.volume_uid.empty() && !m.id && !m.started && !m.joined, 6, "more than a name");
    }
    for (const auto& [name, m] : members_) demand(m->owner_uid != o_.cluster.uid, 6, "began anew beside old members");
    for (const auto& [name, v] : volumes_) demand(v->cluster_uid != o_.cluster.uid, 6, "began anew beside old volumes");
    demand(static_cast<int>(after.members.size()) == o_.cluster.spec.replicas, 16, "wrong number of names");
  }

  void kept(const JournalMember& b, const JournalMember& n) {
    demand(b.joined == n.joined, 6, "a member changed its origin");
    if (!b.volume_uid.empty()) {
      demand(b.volume_uid == n.volume_uid && b.member_uid == n.member_uid, 6, "bound twice");
    } else if (!n.volume_uid.empty()) {
      const auto v = volumes_.find("data-" + n.name);
      demand(v != volumes_.end() && v->second->uid == n.volume_uid && !v->second->terminating, 6, "bound to no volume");
      demand(v != volumes_.end() && v->second->member_uid == n.member_uid, 15, "bound to a foreign volume");
      demand(pods_.count(n.name) == 0, 6, "bound after its pod was made");
    }
    if (b.id) demand(b.id == n.id, 10, "a member changed its ID");
    if (!b.id && n.id) {
      const auto e = endpoints_.find(n.name);
      demand((e != endpoints_.end() && e->second->member_id == n.id) || listed(n.id) != nullptr, 10,
             "an ID from nowhere");
    }
    demand(!b.started || n.started, 6, "forgot that a member has data");
    const auto p = pods_.find(n.name);
    demand(b.left_behind || !n.left_behind || (p != pods_.end() && cannot_start(*p->second)), 8,
           "moves a member that has a node");
  }

  // Names come by an operation, or all at once before anything ran.
  void appeared(const JournalMember& n, const Journal& after) {
    demand(pods_.count(n.name) == 0 && members_.count(n.name) == 0 && !was_former(n.name), 5, "a name in use");
    demand(n.volume_uid.empty() && !n.id && !n.started, 6, "more than a name");
    if (!n.joined) return demand(never_formed(), 6, "initial members of a cluster that has data");
    demand(after.operation && after.operation->kind == OperationKind::kAddMember && after.operation->member == n.name &&
               !j_.operation && after.operations == j_.operations + 1,
           1, "a member without an operation of its own");
    demand(o_.member_list.answered && o_.write_probe.fence <= j_.operations, 1, "a member without a live list");
  }

  void left_out(const JournalMember& m, const Journal& after) {
    const bool former =
        std::any_of(after.former.begin(), after.former.end(), [&](const FormerMember& f) { return f.name == m.name; });
    demand(former, 5, "a member was forgotten");
    if (!j_.cluster_id) return demand(never_formed(), 6, "gave up members that may have data");
    demand(o_.member_list.answered && (!m.id || listed(m.id) == nullptr) && listed_url(m.name) == nullptr, 12,
           "left out a member that the cluster still has");
  }

  void operation(const Journal& after) {
    if (after.operations == j_.operations) {
      std::optional<Operation> expected = j_.operation;
      if (expected && after.operation && expected->replaces.empty() && !after.operation->replaces.empty()) {
        expected->replaces = after.operation->replaces;
        demand(static_cast<int>(j_.members.size()) > j_.target.replicas && expected->replaces != expected->member, 3,
               "replaces a member without a successor");
      }
      demand(!after.operation || after.operation == expected, 21, "an operation without a number");
      return;
    }
    if (after.target.peers != j_.target.peers || after.target.clients != j_.target.clients) return;  // of its own
    demand(after.operation.has_value(), 21, "a number without an operation");
    if (after.operation && after.operation->kind == OperationKind::kRemoveMember) may_leave(after.operation->member);
    if (!j_.operation || !after.operation) return;
    if (after.operation->kind == OperationKind::kRemoveMember && after.operation->member == j_.operation->replaces) {
      const ListedMember* successor = listed_url(j_.operation->member);
      return demand(successor != nullptr && !successor->learner, 1, "removes a member before its successor votes");
    }
    // An addition may be taken back, and a removal give way to a more urgent one.
    const bool removes = j_.operation->kind == OperationKind::kRemoveMember;
    demand(after.operation->kind == OperationKind::kRemoveMember &&
               removes == (after.operation->member != j_.operation->member),
           1, "two operations at once");
  }

  // A member is one too many, its addition is taken back, or it cannot go on for a reason that lasts.
  void may_leave(const std::string& name) {
    if (j_.operation && j_.operation->replaces == name) return;  // judged when it was recorded
    if (under_way(OperationKind::kAddMember, name) || static_cast<int>(j_.members.size()) > j_.target.replicas) return;
    const auto it = journal_.find(name);
    demand(it != journal_.end(), 10, "removes a member that is not there");
    if (it == journal_.end() || to_be_replaced(*it->second)) return;
    const auto v = volumes_.find("data-" + name);
    if (v == volumes_.end() || v->second->uid != it->second->volume_uid || v->second->terminating ||
        v->second->phase == VolumePhase::kLost) {
      return;
    }
    TimeMs silent_ms = 0;
    for (const Endpoint& e : o_.endpoints) {
      if (e.name != name) continue;
      if (e.answered && e.corrupt) return;
      if (!e.answered) silent_ms = o_.now_ms - e.unknown_since_ms;
    }
    const auto p = pods_.find(name);
    if (p == pods_.end()) return demand(false, 8, "replaces a member because its pod is gone");
    const Pod& pod = *p->second;
    if (pod.terminating) return demand(o_.now_ms > pod.gone_by_ms, 8, "replaces a member because its pod is ending");
    const bool crashes = pod.restarts > 1 && silent_ms > 60'000;
    demand(pod.data_lost || crashes || !v->second->backing.deleted_node.empty(), 24,
           "replaces a member that may come back");
  }

  // Somebody asked for it.
  bool to_be_replaced(const JournalMember& m) const {
    const auto record = members_.find(m.name);
    const bool recorded = record != members_.end() && record->second->uid == m.member_uid;
    return (m.bound() && (!recorded || record->second->terminating)) ||
           std::any_of(o_.requests.begin(), o_.requests.end(), [&](const Request& q) {
             return q.kind == RequestKind::kReplaceMember && q.member == m.name && q.finished_ms == 0;
           });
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
           "formed without a quorum's list");
    for (const JournalMember& m : after.members) demand(listed(m.id) != nullptr, 6, m.name + " is not listed");
    bool said = false;
    for (const auto& [name, e] : endpoints_) said |= e->cluster_id == after.cluster_id;
    demand(said, 6, "a cluster ID from nowhere");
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
    demand(j_.cluster_id || 2 * ready > journal_.size(), 6, "clients before there is one cluster");
    owned(o_.client_service);
  }
  template <typename Object>
  void owned(const std::optional<Object>& object) {
    stays();
    if (object) demand(object->owner_uid == o_.cluster.uid, 15, "changes a foreign object");
  }

  void check(const ApplyBudget& a) {
    owned(o_.budget);
    const int wanted = j_.target.replicas;
    const int voters = std::max(static_cast<int>(j_.members.size()), voters_now());
    if (wanted == 0) return demand(a.min_available == 0, 28, "a budget for nobody");
    if (wanted <= 2 && voters <= 2 && !j_.operation) {
      return demand(a.min_available == voters - 1, 28, "a small cluster holds up every drain");
    }
    demand(2 * a.min_available > voters && 2 * (a.min_available - 1) <= voters, 28, "minAvailable is not the quorum");
  }

  void check(const CreateMember& a) {
    stays();
    demand(journal_.count(a.name) == 1, 16, "a member that is not in the journal");
    demand(journal_.count(a.name) == 0 || journal_[a.name]->volume_uid.empty(), 6,
           "a second record for a bound member");
    demand(members_.count(a.name) == 0, 16, "a member that exists");
  }

  void check(const CreateVolume& a) {
    stays();
    demand(volumes_.count(a.name) == 0, 16, "a volume that exists");
    const std::string name = a.name.substr(std::string("data-").size());
    demand(journal_.count(name) == 1 && journal_[name]->volume_uid.empty(), 6, "a new volume for a bound member");
    demand(
        members_.count(name) == 1 && members_[name]->uid == a.member_uid && members_[name]->owner_uid == o_.cluster.uid,
        15, "a volume for no member of ours");
  }

  void check(const GrowVolume& a) {
    stays();
    const auto v = volumes_.find(a.name);
    demand(v != volumes_.end() && v->second->uid == a.uid && v->second->cluster_uid == o_.cluster.uid, 15,
           "grows a foreign volume");
    demand(v == volumes_.end() || a.size_bytes > v->second->requested_bytes, 18, "a volume shrinks");
    demand(a.size_bytes == o_.cluster.spec.storage_size_bytes, 18, "a size that nobody asked for");
  }

  void check(const LabelVolume& a) {
    stays();
    const auto v = volumes_.find(a.name);
    demand(v != volumes_.end() && v->second->uid == a.uid && v->second->member_uid == a.member_uid, 15,
           "gives a volume to another member");
    demand(a.labels.voters >= 0 || journal_.count(a.name.substr(5)) == 0 || v->second->labels.voters < 0 ||
               journal_[a.name.substr(5)]->volume_uid != a.uid,
           38, "a member's volume would not be found again");
  }

  void check(const CreatePod& a) {
    stays();
    demand(pods_.count(a.name) == 0, 17, "a pod that exists or ends");
    demand(j_.target.replicas != 0, 18, "a pod of a cluster that is scaled to zero");
    const auto m = journal_.find(a.name);
    demand(m != journal_.end() && !m->second->volume_uid.empty(), 6, "a pod before its volume was recorded");
    if (m == journal_.end()) return;
    const auto v = volumes_.find("data-" + a.name);
    demand(v != volumes_.end() && v->second->uid == m->second->volume_uid && a.volume_uid == v->second->uid &&
               v->second->phase != VolumePhase::kLost && !v->second->terminating,
           6, "started without the volume it belongs to");
    demand(
        members_.count(a.name) == 1 && members_[a.name]->uid == a.member_uid && a.member_uid == m->second->member_uid,
        15, "a pod for no member of ours");
    if (a.state == StartState::kNew) {
      demand(!m->second->started && !m->second->joined, 6, "new for a member that has data, or joins");
      bool changed = false;
      for (const auto& [name, other] : journal_) changed |= other->joined;
      for (const FormerMember& f : j_.former) changed |= static_cast<bool>(f.id);
      demand(!changed, 6, "new in a cluster that has changed");
      demand(j_.target.bootstrap.mode != BootstrapMode::kDiscovery || j_.cluster_id ||
                 o_.registry.size == static_cast<int>(j_.members.size()),
             6, "the registry waits for another number of members");
    } else if (!a.survivor.empty()) {
      demand(recovers() && j_.operation->member == a.name && j_.operation->survivor == a.survivor, 27,
             "starts with the data of another member");
      demand(pods_.count(a.survivor) == 0 && volumes_.count("data-" + a.survivor) == 1, 26,
             "reads a volume that is in use, or not there");
    } else if (!m->second->started) {
      demand(m->second->id || listed_url(a.name) != nullptr, 2, "joins before the cluster knows it");
    }
    demand(one_cluster_id(), 7, "starts something while cluster IDs differ");
  }

  void check(const MarkPod& a) {
    stays();
    own_pod(a);
    demand(a.state == StartState::kExisting || pods_[a.name]->state == StartState::kNew, 6, "made new again");
    if (o_.member_list.answered && journal_.count(a.name) == 1) {
      const ListedMember* l = journal_[a.name]->id ? listed(journal_[a.name]->id) : listed_url(a.name);
      if (l != nullptr) demand(a.voter == !l->learner, 28, "marked as what it is not");
    }
  }

  void own_pod(const ObjectRef& a) {
    const auto it = pods_.find(a.name);
    demand(it != pods_.end() && it->second->uid == a.uid && !a.uid.empty() && !a.resource_version.empty(), 15,
           "changes a pod without knowing which");
    if (it == pods_.end()) return;
    demand(members_.count(a.name) == 1 && members_[a.name]->uid == it->second->owner_uid, 15, "changes a foreign pod");
    demand(!it->second->terminating, 17, "changes a pod that ends already");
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
    demand(may, 4, "deletes a pod that may serve");
    demand(a.as_seen, 15, "deletes a pod that may have come up since");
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

  void own(const OwnSecret& secret, const ObjectRef& a) {
    demand(secret.uid == a.uid && secret.resource_version == a.resource_version, 15, "another Secret than was seen");
    demand(secret.uid.empty() || secret.owner_uid == o_.cluster.uid, 15, "changes a foreign Secret");
    demand(!secret.terminating, 17, "changes a Secret that is being deleted");
  }
  void check(const MakeAuthority& a) {
    const Certificates& c = o_.certificates;
    stays();
    own(c.authority, a);
    const bool asked = std::any_of(o_.requests.begin(), o_.requests.end(), [&](const Request& q) {
      return q.uid == a.request && q.finished_ms == 0 && q.uid != c.requested_by;
    });
    demand(c.generates_ca && (a.uid.empty() || o_.now_ms >= c.ca_rotation_ms || asked), 35,
           "an authority that nobody needs");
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
    for (const std::string& id : c.authorities) demand(has(a.authorities, id), 35, "does not trust who signs");
    if (a.uid.empty() || o_.now_ms >= c.ends_ms - kSecretReadMs) return;
    for (const TrustedCa& t : c.trusted) {
      const bool signs_next = has(c.authorities, t.id),
                 early = t.since_ms != 0 && o_.now_ms < t.since_ms + c.overlap_ms;
      demand(!a.renew || !signs_next || !early, 35, "shows a certificate that somebody may not know yet");
      const bool shown = o_.now_ms >= c.due_ms || o_.now_ms < c.in_use_since_ms + c.overlap_ms;
      demand(has(a.authorities, t.id) || (!signs_next && !shown), 35, "forgets who signed what is shown");
    }
  }
  void check(const ApplyClientCertificates& a) {
    stays();
    own(o_.certificates.clients, a);
  }
  void check(const DeleteSecret& a) {
    const Certificates& c = o_.certificates;
    own(c.members.uid == a.uid ? c.members : c.clients.uid == a.uid ? c.clients : c.authority, a);
    demand(o_.cluster.spec.peers == Transport::kPlain && j_.target.peers == Transport::kPlain, 36,
           "deletes certificates that are in use");
    for (const auto& [name, p] : pods_) {
      demand(journal_.count(name) == 0 || p->template_id == template_id(target_of(j_, name)), 36,
             name + " may mount it");
    }
  }

  void check(const CreateRegistry&) {
    stays();
    demand(j_.target.bootstrap.mode == BootstrapMode::kDiscovery && j_.target.bootstrap.endpoints.empty() &&
               !j_.cluster_id && !o_.registry_cluster,
           6, "a registry that nobody needs");
  }
  void check(const PrepareRegistry& a) {
    stays();
    demand(o_.registry.answered && o_.registry.size == 0, 19, "tells a registry what it may know");
    demand(!is_discovery_url(a.token), 6, "writes the size of a discovery URL");
    demand(a.size == static_cast<int>(j_.members.size()) && !j_.cluster_id, 6, "a registry for another cluster");
  }
  void check(const DeleteRegistry& a) {
    demand(o_.registry_cluster && o_.registry_cluster->uid == a.uid && o_.registry_cluster->owner_uid == o_.cluster.uid,
           15, "deletes a cluster that is not its own");
    demand(o_.cluster.terminating || j_.cluster_id || !j_.target.bootstrap.endpoints.empty() ||
               !o_.registry_cluster->ready,
           9,
           "deletes the registry before the members have met");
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
    demand(j_.cluster_id && o_.member_list.answered, 1, "a change without a live list");
    demand(o_.write_probe.fence <= j_.operations, 21, "a change from an old journal");
    demand(one_cluster_id(), 7, "changes members while cluster IDs differ");
    const auto e = endpoints_.find(via);
    const ListedMember* l = e == endpoints_.end() ? nullptr : listed(e->second->member_id);
    demand(l != nullptr && !l->learner, 11, "asks one that is no voter");
  }

  void check(const AddLearner& a) {
    change(a.via);
    demand(under_way(OperationKind::kAddMember, a.name), 19, "adds a member without an operation");
    demand(listed_url(a.name) == nullptr, 2, "adds a member twice");
    for (const ListedMember& l : o_.member_list.members) demand(!l.learner, 2, "a second learner");
  }
  void check(const PromoteLearner& a) {
    change(a.via);
    demand(under_way(OperationKind::kAddMember, a.name), 19, "promotes without an operation");
    const ListedMember* l = listed(a.id);
    demand(l != nullptr && l->learner, 10, "promotes no learner");
    its_own(a.name, a.id);
    const bool successor = std::any_of(j_.members.begin(), j_.members.end(),
                                       [&](const JournalMember& m) { return to_be_replaced(m) || misfits(m); });
    const bool decided = j_.operation && !j_.operation->replaces.empty();
    if (a.replaces) {
      const auto replaced = decided ? journal_.find(j_.operation->replaces) : journal_.end();
      demand(replaced != journal_.end() && replaced->second->id == a.replaces, 19,
             "replaces a member without a record");
    }
    demand(decided || static_cast<int>(j_.members.size()) <= j_.target.replicas + (successor ? 1 : 0), 23,
           "promotes a member that is not wanted any more");
    demand(endpoints_.count(a.name) == 1, 2, "promotes a learner that does not answer");
    demand(o_.budget && o_.budget->min_available >= (voters_now() + 1) / 2 + 1, 28, "the budget was not raised before");
  }
  void check(const RemoveMember& a) {
    change(a.via);
    demand(under_way(OperationKind::kRemoveMember, a.name) || was_former(a.name) || o_.cluster.terminating, 19,
           "removes without an operation");
    demand(a.via != a.name, 11, "asks the one that leaves");
    const ListedMember* l = listed(a.id);
    demand(l != nullptr, 10, "removes nobody");
    its_own(a.name, a.id);
    if (l == nullptr || l->learner) return;
    const int voters = voters_now() - 1;
    demand(voters > 0 && serving(a.id) >= voters / 2 + 1, 3, "removes a member without which there is no quorum");
    int followers = 0;
    for (const auto& [name, e] : endpoints_) followers += e->leader_id == a.id && e->member_id != a.id ? 1 : 0;
    const bool leads = endpoints_.count(a.name) == 1 && endpoints_[a.name]->leader_id == a.id;
    demand(!leads || followers < voters, 4, "removes the leader");
  }
  // The ID is that of the member with this name.
  void its_own(const std::string& name, MemberId id) {
    const ListedMember* l = listed_url(name);
    demand(l != nullptr && l->id == id, 10, "the ID of another member than " + name);
  }
  void check(const UpdateMember& a) {
    change(a.via);
    its_own(a.name, a.id);
    const bool served = j_.target.peers == Transport::kBoth || (j_.target.peers == Transport::kTls) == a.tls;
    demand(!j_.operation && served, 36, "a URL that not everybody can use");
  }
  void check(const MoveLeader& a) {
    change(a.via);
    its_own(a.name, a.id);
    const auto e = endpoints_.find(a.name);
    demand(e != endpoints_.end() && e->second->member_id == a.id && !e->second->learner, 4,
           "to one that does not serve");
  }

  void check(const EnableAuth& a) {
    change(a.via);
    demand(o_.auth.wanted && j_.target.clients != Transport::kPlain, 36, "shuts the operator itself out");
    for (const auto& [name, m] : journal_) {
      const auto pod = pods_.find(name);
      demand(pod != pods_.end() && pod->second->template_id == template_id(target_of(j_, name)), 36,
             name + " speaks http alone");
    }
  }
  void check(const DisableAuth& a) {
    change(a.via);
    demand(!o_.auth.wanted && !j_.credential.empty(), 15, "opens a cluster that somebody else has closed");
  }

  void check(const JudgedInSim auto&) { demand(false, 30, "nobody asked for a backup or a restore"); }
  void check(const DeleteRequest& a) {
    const auto it =
        std::find_if(o_.requests.begin(), o_.requests.end(), [&](const Request& q) { return q.uid == a.uid; });
    demand(it != o_.requests.end(), 15, "deletes a FairleadOperation without knowing which");
    if (it == o_.requests.end() || o_.cluster.terminating) return;
    demand(it->finished_ms != 0 && o_.now_ms >= it->finished_ms + it->kept_ms, 15, "a FairleadOperation is still wanted");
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
           "a member that stays: " + name);
    demand(!o_.cluster.orphaned, 9, "orphaned objects stay");
  }
  bool kept_for_people(const std::string& name) const {
    return std::any_of(j_.former.begin(), j_.former.end(),
                       [&](const FormerMember& f) { return f.name == name && f.keep_volume; });
  }
  void check(const DeleteMember& a) {
    leaves(a.name);
    const auto it = members_.find(a.name);
    demand(it != members_.end() && it->second->uid == a.uid && it->second->owner_uid == o_.cluster.uid, 15,
           "deletes a member that is not its own");
  }
  void check(const DeleteVolume& a) {
    leaves(a.name.substr(5));
    demand(o_.cluster.reclaim == Reclaim::kDelete && (o_.cluster.terminating || !kept_for_people(a.name.substr(5))), 9,
           "deletes a volume that is to be kept");
    const auto it = volumes_.find(a.name);
    demand(it != volumes_.end() && it->second->uid == a.uid && !a.uid.empty(), 15,
           "deletes a volume without knowing which");
    if (it == volumes_.end()) return;
    demand(it->second->cluster_uid == o_.cluster.uid, 15, "deletes a foreign volume");
    for (const auto& [name, pod] : pods_) {
      demand("data-" + name != a.name || pod->owner_uid != it->second->member_uid, 9, "deletes a volume under its pod");
    }
  }
  void check(const ReleaseMember& a) {
    leaves(a.name);
    const auto it = members_.find(a.name);
    demand(it != members_.end() && it->second->uid == a.uid, 15, "releases a member without knowing which");
    if (it == members_.end()) return;
    demand(it->second->terminating, 9, "releases a member that is not deleted");
    demand(pods_.count(a.name) == 0 || pods_[a.name]->owner_uid != a.uid, 9,
           "releases a member before its pod is gone");
    if (o_.cluster.reclaim == Reclaim::kRetain || kept_for_people(a.name)) return;
    for (const auto& [name, v] : volumes_)
      demand(v->member_uid != a.uid, 9, "releases a member before its volume is gone");
  }
  void check(const DeleteBudget&) { demand(o_.cluster.terminating, 9, "a budget that is needed"); }
  void check(const DeleteClientService&) { demand(o_.cluster.terminating, 9, "a service that is needed"); }
  void check(const DeletePeerService&) { demand(o_.cluster.terminating, 9, "a service that is needed"); }
  void check(const ReleaseCluster&) {
    demand(o_.cluster.terminating, 9, "releases a cluster that is not deleted");
    if (o_.cluster.orphaned) return;
    for (const auto& [name, m] : members_)
      demand(m->owner_uid != o_.cluster.uid, 9, "releases the cluster before its members");
  }

  // ---- the status: no condition may be good news without evidence (rule 14) ----

  void report(const Report& r) {
    int answering = 0;
    for (const auto& [name, e] : endpoints_) answering += e->leader_id ? 1 : 0;
    const int voters = r.voters;
    for (const Condition& c : r.conditions) {
      demand(!c.reason.empty(), 14, c.type + " without a reason");
      if (c.status != Truth::kTrue) continue;
      if (c.type == "Ready" && o_.cluster.spec.replicas == 0 && r.replicas == 0) continue;
      if (c.type == "Available" || c.type == "Ready") demand(o_.write_probe.answered, 14, c.type + " without a write");
      if (c.type == "Ready") demand(answering >= voters && voters > 0, 14, "Ready without every member");
      if (c.type == "QuorumHealthy") demand(2 * answering > voters, 14, "QuorumHealthy without a quorum");
      if (c.type == "FaultTolerant") demand(2 * (answering - 1) > voters, 14, "FaultTolerant without a spare");
    }
    demand(r.conditions.size() == std::size(kConditionTypes), 14, "a condition is missing");
    demand(r.observed_generation == o_.cluster.generation, 14, "observedGeneration");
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

std::vector<std::string> judge(const Observed& o, const Decision& d) { return Judge(o, d).run(); }

}  // namespace fairlead::plan
