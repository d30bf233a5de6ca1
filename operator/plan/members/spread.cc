// Members that share a node or a zone (rule SpreadMembers). One of them is replaced by a new member, which the scheduler places.
// Unlike deleting a pod, this also works for volumes that cannot leave their node, and never reduces the voters.
#include <algorithm>
#include <set>

#include "base/planted.h"
#include "operator/plan/round.h"

namespace fairlead::plan {
namespace {

constexpr TimeMs kMoveRetryMinMs = 600'000;     // after a failed move, if other nodes are free now
constexpr TimeMs kMoveRetryMaxMs = 86'400'000;  // if they are the same
constexpr size_t kZonesMin = 3;                 // with fewer, one zone always holds a quorum

Node node_of(const Observed& o, const JournalMember& m) {
  const Pod* pod = own_pod(o, m);
  if (pod == nullptr) return {};
  const Node* node = find_node(o, pod->node);
  return node != nullptr ? *node : Node{pod->node, ""};
}

// `domain` is Node::name or Node::zone. A member that is being added does not count.
int members_in(const Observed& o, const Node& node, std::string Node::* domain) {
  const Journal& journal = o.cluster.journal;
  if ((node.*domain).empty()) return 0;
  return static_cast<int>(std::count_if(journal.members.begin(), journal.members.end(), [&](const JournalMember& m) {
    const bool joins = journal.operation && journal.operation->kind == OperationKind::kAddMember &&
                       journal.operation->member == m.name;
    return !joins && node_of(o, m).*domain == node.*domain;
  }));
}

// A move improves the balance of nodes, or else that of zones, so moves come to an end.
bool is_better(const Observed& o, const Node& from, const Node& to) {
  const auto gain = [&](std::string Node::* domain) {
    return members_in(o, from, domain) - members_in(o, to, domain) - 1;
  };
  return gain(&Node::name) > 0 || (gain(&Node::name) == 0 && !to.zone.empty() && gain(&Node::zone) > 0);
}

}  // namespace

int crowding(const Observed& o, const JournalMember& m) {
  const Node node = node_of(o, m);
  return members_in(o, node, &Node::name) * 2 * kMembersMax + members_in(o, node, &Node::zone);
}

SharedDomain shared_domain(const Observed& o) {
  const int spare = serving_voters(o) - quorum(live_voters(o));
  if (live_voters(o) == 0 || spare < 1 || PLANTED(kOperatorIgnoresNodes)) return {};
  std::set<std::string> zones;
  for (const Node& node : o.nodes) zones.insert(node.zone);
  zones.erase("");
  SharedDomain shared;
  for (const JournalMember& m : o.cluster.journal.members) {
    if (!serves(o, m)) continue;
    const Node node = node_of(o, m);
    if (const int count = members_in(o, node, &Node::name); count > spare)
      return {"SharedNode", "node " + node.name, count};
    if (const int count = members_in(o, node, &Node::zone); count > spare && zones.size() >= kZonesMin)
      shared = {"SharedZone", "zone " + node.zone, count};
  }
  return shared;
}

bool move_has_failed(const Observed& o, const JournalMember& successor) {
  const JournalMember* moving = find_journal_member(o.cluster.journal, o.cluster.journal.move.member);
  if (moving == nullptr) return false;
  const Pod* pod = own_pod(o, successor);
  if (pod == nullptr) {  // A ResourceQuota may not allow another member.
    return std::any_of(o.refusals.begin(), o.refusals.end(), [&](const Refusal& refusal) {
      return refusal.action.ends_with(" " + successor.name) ||
             refusal.action == describe(CreateVolume{volume_name(successor.name), "", ""});
    });
  }
  if (pod->node.empty()) return finds_no_node(*pod) && o.now_ms - pod->created_ms >= kPlacementMs;
  return !is_better(o, node_of(o, *moving), node_of(o, successor));
}

void spread(Round& r) {
  const std::vector<JournalMember>& members = r.journal.members;
  const Move& last = r.journal.move;
  const auto settled = [&](const JournalMember& m) { return serves_as_made(r.o, m); };
  if (!last.member.empty() || r.journal.restore || shared_domain(r.o).reason.empty() ||
      !std::all_of(members.begin(), members.end(), settled))
    return;
  const std::string leader = leader_name(r.o);
  const auto rank = [&](const JournalMember& m) { return std::pair(crowding(r.o, m), m.name != leader); };
  const JournalMember& m =
      *std::max_element(members.begin(), members.end(), [&](auto& a, auto& b) { return rank(a) < rank(b); });
  std::string free;
  for (const Node& node : r.o.nodes)
    if (node.usable && is_better(r.o, node_of(r.o, m), node)) free += node.name + ",";
  if (free.empty()) return;
  Journal next = r.journal;
  next.move = {m.name, r.o.now_ms, short_hash(free)};
  const TimeMs pause = next.move.nodes == last.nodes ? kMoveRetryMaxMs : kMoveRetryMinMs;
  if (last.time_ms != 0 && r.o.now_ms - last.time_ms < pause) return;
  r.write(std::move(next), "Spreading", m.name + " will be moved away from " + shared_domain(r.o).name,
          {rule::kIntentBeforeEffect, rule::kSpreadMembers});
}

}  // namespace fairlead::plan
