// Takes over a running cluster (spec.bootstrap.joinExisting). Its members are recorded in the journal as external
// members without Kubernetes objects. Each is removed after a managed member has joined (see failure_of()), so the
// cluster never shrinks.
#include <algorithm>
#include <set>

#include "base/units.h"
#include "operator/plan/round.h"

namespace fairlead::plan {
namespace {

constexpr size_t kNameBytesMax = 63;

// Names must be unique in the journal and valid in --initial-cluster.
std::string name_for(const ListedMember& l, const std::set<std::string>& used) {
  const bool usable = !l.name.empty() && l.name.size() <= kNameBytesMax && used.count(l.name) == 0 &&
                      l.name.find_first_of(",= ") == std::string::npos;
  return usable ? l.name : to_hex(l.id.value);
}

// Returns true if the external members have been unreachable long enough to be considered gone.
bool others_are_gone(const Observed& o) {
  return std::all_of(o.endpoints.begin(), o.endpoints.end(), [&](const Endpoint& e) {
    return find_pod(o, e.name) != nullptr || (!e.answered && o.now_ms - e.unknown_since_ms >= kJoinTimeoutMs);
  });
}

bool is_listed(const Observed& o, const JournalMember& m) { return find_listed(o, m.name, m.id) != nullptr; }

// Returns why the cluster cannot be taken over, or an empty string.
std::string obstacle(const Observed& o) {
  if (!o.member_list.answered) {
    return "cannot reach a quorum at spec.bootstrap.joinExisting.endpoints: " +
           (o.member_list.error.empty() ? "no endpoint was contacted" : o.member_list.error);
  }
  if (!o.write_probe.answered)
    return "the existing cluster does not accept writes, or does not run Fairlead: " + o.write_probe.error;
  if (o.cluster.spec.peers != Transport::kPlain) {
    return "taking over a cluster requires HTTP: remove spec.tls until all its original members are replaced";
  }
  if (data_too_large(o)) {
    return "the existing data exceeds the database quota of the new members (a third of spec.storage.size): "
           "increase spec.storage.size";
  }
  if (o.member_list.members.size() > static_cast<size_t>(kMembersMax)) {
    return "the existing cluster has more than " + std::to_string(kMembersMax) + " members: remove some";
  }
  for (const ListedMember& l : o.member_list.members) {
    const std::string name = l.name.empty() ? to_hex(l.id.value) : l.name;
    if (l.learner) return "member " + name + " is a learner: promote or remove it";
    const bool uses_http = std::all_of(l.peer_urls.begin(), l.peer_urls.end(),
                                       [](const std::string& url) { return url.starts_with("http://"); });
    if (!uses_http) return "the peer URL of member " + name + " is https: clusters with TLS cannot be taken over yet";
    const bool answers = std::any_of(o.endpoints.begin(), o.endpoints.end(),
                                     [&](const Endpoint& e) { return e.answered && e.member_id == l.id; });
    if (!answers) {
      return "no endpoint responds for member " + name +
             ": spec.bootstrap.joinExisting.endpoints must have the client URL of every member";
    }
  }
  return "";
}

}  // namespace

bool runs_outside(const Journal& journal) {
  return std::any_of(journal.members.begin(), journal.members.end(), [](const JournalMember& m) { return m.outside; });
}

void begin_takeover(Round& r) {
  if (const std::string why = obstacle(r.o); !why.empty() || cluster_ids_differ(r.o)) {
    return r.block("", "TakeoverBlocked", why.empty() ? "the endpoints belong to different clusters" : why,
                   {rule::kOneClusterId, rule::kLiveReads}, true);
  }
  Journal journal;
  journal.recorded = true;
  journal.token = r.cluster.name + "-" + r.cluster.uid;
  journal.target = r.cluster.spec;
  std::set<std::string> names;
  for (const ListedMember& l : r.o.member_list.members) {
    JournalMember& m = journal.members.emplace_back();
    m.name = name_for(l, names);
    m.id = l.id;
    m.started = m.joined = m.outside = true;
    names.insert(m.name);
  }
  for (const Endpoint& e : r.o.endpoints) {
    if (e.answered) journal.cluster_id = e.cluster_id;
  }
  // Continue from the fence of any previous operator, so that the journal does not appear outdated.
  journal.operations = r.o.write_probe.fence;
  r.write(std::move(journal), "TakeoverBegins",
          "taking over an existing cluster by replacing its " + format_count(names.size(), "member"),
          {rule::kNewOnlyOnce, rule::kOneClusterId, rule::kIdentityById, rule::kIntentBeforeEffect});
}

// If the FairleadCluster is deleted during the takeover, the managed members leave and the external ones continue.
bool leave_running_cluster(Round& r) {
  const std::vector<JournalMember>& members = r.journal.members;
  if (!runs_outside(r.journal) || others_are_gone(r.o)) return false;
  if (!r.o.member_list.answered) {
    r.block("", "NoQuorum", "cannot remove members from the existing cluster until a quorum confirms the member list",
            {rule::kOneChangeAtATime, rule::kQuorumBeforeRemoval}, false);
    return true;
  }
  if (std::none_of(members.begin(), members.end(),
                   [&](const JournalMember& m) { return m.outside && is_listed(r.o, m); })) {
    return false;  // No external member remains.
  }
  for (const JournalMember& m : members) {
    const ListedMember* listed = find_listed(r.o, m.name, m.id);
    if (m.outside || listed == nullptr) continue;
    if (!listed->learner && !removable(r.o, m)) {
      r.block(m.name, "QuorumAtRisk",
              "the member will leave the existing cluster when the remaining members have a healthy quorum",
              {rule::kQuorumBeforeRemoval}, false);
      return true;
    }
    const JournalMember* next = next_leader(r.o, m.name);
    if (leader_name(r.o) == m.name && next != nullptr) {
      r.act(MoveLeader{next->name, m.name, next->id}, "LeaderMoved",
            "transferring leadership before removing " + m.name, {rule::kRepairFirst});
    } else {
      r.act(RemoveMember{m.name, any_voter(r, m.name), listed->id}, "MemberLeaves",
            "the FairleadCluster is being deleted; the existing cluster continues without this member",
            {rule::kOneChangeAtATime, rule::kQuorumBeforeRemoval, rule::kOrderlyDeparture, rule::kCallsGoToVoters});
    }
    return true;
  }
  return false;
}

}  // namespace fairlead::plan
