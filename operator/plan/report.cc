// What the user is told. Everything here follows from this round's observations; nothing is carried
// over, so a status can be wrong only as long as one round takes (rules 13, 14).
#include <algorithm>
#include <tuple>

#include "base/planted.h"
#include "base/units.h"
#include "operator/plan/rules.h"
#include "operator/plan/view.h"

namespace fairlead::plan {
namespace {

constexpr const char* kScaledToZero = "spec.replicas is 0: members are stopped and volumes are retained";

// In coarse steps: a text that changes every second would be a write every second.
std::string how_long(TimeMs now, TimeMs then) {
  struct Step {
    TimeMs ms;
    const char* text;
  };
  static constexpr Step kSteps[] = {{3'600'000, " for over an hour"},
                                    {300'000, " for over 5 minutes"},
                                    {60'000, " for over a minute"},
                                    {10'000, " for over 10 seconds"}};
  for (const Step& step : kSteps) {
    if (now - then >= step.ms) return step.text;
  }
  return "";
}

// Compares runs of digits as numbers, so that 3.9 comes before 3.10.
bool version_less(const std::string& a, const std::string& b) {
  const auto numbers = [](const std::string& text) {
    std::vector<long> parts = {0};
    for (const char c : text) {
      if (c == '.') {
        parts.push_back(0);
      } else if (c >= '0' && c <= '9') {
        parts.back() = parts.back() * 10 + (c - '0');
      } else {
        break;
      }
    }
    return parts;
  };
  return numbers(a) < numbers(b);
}

// How many voters answered with a leader, and of how many we cannot tell.
struct Census {
  int voters = 0;
  int answering = 0;
  int unknown = 0;
  int healthy = 0;  // answering, and their pod is ready

  int needed() const { return quorum(voters); }
};

class Reporter {
 public:
  Reporter(const Observed& o, const Decision& d, const std::vector<Block>& blocks)
      : o_(o), c_(o.cluster), d_(d), blocks_(blocks), gaps_(spec_gaps(o)) {}

  Report make() {
    r_.observed_generation = c_.generation;
    for (const JournalMember& m : c_.journal.members) r_.members.push_back(member(m));
    summary();
    for (const std::string_view type : kConditionTypes) r_.conditions.push_back(condition(type));
    for (const Request& q : o_.requests) {
      if (q.finished_ms == 0 && !q.terminating) r_.requests.push_back(report_request(o_, q));
    }
    return std::move(r_);
  }

 private:
  bool formed() const { return static_cast<bool>(c_.journal.cluster_id); }

  const Block* block_of(const std::string& member) const {
    for (const Block& b : blocks_) {
      if (b.member == member) return &b;
    }
    return nullptr;
  }
  const Block* first_stalled() const {
    const Block* first = nullptr;
    for (const Block& b : blocks_) {
      if (b.stalled && std::ranges::count(b.rules, rule::kAskSourceFirst) != 0) return &b;  // It says how to get the data back.
    }
    for (const Block& b : blocks_) {
      if (!b.stalled) continue;
      if (b.reason == "RestoreFailed" || b.reason == "VolumeLost") return &b;  // data first
      if (first == nullptr) first = &b;
    }
    return first;
  }

  // ---- members ----

  MemberReport member(const JournalMember& m) const {
    MemberReport r;
    r.name = m.name;
    r.id = m.id;
    r.volume_uid = m.volume_uid;
    const Pod* pod = own_pod(o_, m);
    if (pod != nullptr) r.pod_uid = pod->uid;
    const Endpoint* e = find_endpoint(o_, m.name);
    if ((pod != nullptr || m.outside) && e != nullptr && e->answered) {
      r.version = e->version;
      r.fairlead_version = e->fairlead_version;
      r.db_size_bytes = e->db_size_bytes;
      r.learner = e->learner;
      r.leader = e->leader_id && e->leader_id == e->member_id;
    }
    judge(m, pod, e, &r);
    // A lost volume is said even while the pod that still holds it open serves.
    const Failure failure = failure_of(o_, m);
    r.healthy = r.healthy && (failure.reason.empty() || (failure.keeps_data && !failure.ends_with_pod));
    if (const Block* b = block_of(m.name); b != nullptr) {
      r.reason = b->reason;
      r.message = b->text;
    }
    return r;
  }

  void judge(const JournalMember& m, const Pod* pod, const Endpoint* e, MemberReport* r) const {
    const auto say = [r](const char* reason, std::string message) {
      r->reason = reason;
      r->message = std::move(message);
    };
    if (m.outside) {
      r->healthy = serves(o_, m);
      return say("TakenOver", r->healthy ? "this member of the adopted etcd cluster serves until it is replaced"
                                         : "this member of the adopted cluster is unreachable and will be replaced");
    }
    if (pod == nullptr) return say("PodMissing", m.bound() ? "the pod is missing" : "not started yet");
    if (const Node* node = find_node(o_, pod->node); node != nullptr && !node->ready && !serves(o_, m))
      return say("NodeNotReady", "its node " + node->name + " is not ready");
    if (pod->terminating) return say("PodTerminating", "the pod is terminating");
    if (pod->phase == PodPhase::kFailed || pod->phase == PodPhase::kSucceeded)
      return say("PodFailed", "the pod has terminated" + (pod->problem.empty() ? "" : ": " + pod->problem));
    if (!pod->cause.empty()) return say(pod->cause.c_str(), "a container is failing: " + pod->problem);
    if (pod->phase != PodPhase::kRunning) {
      return say("PodStarting", pod->problem.empty() ? "the pod is starting" : "the pod cannot start: " + pod->problem);
    }
    if (e == nullptr) return say("NotProbed", "the pod has no IP address yet");
    if (!e->answered) {
      return say("Unreachable", "no response" + (pod->node.empty() ? "" : " from node " + pod->node) +
                                    how_long(o_.now_ms, e->unknown_since_ms) + ": " + e->error +
                                    (pod->problem.empty() ? "" : " (" + pod->problem + ")"));
    }
    if (formed() && e->cluster_id != c_.journal.cluster_id)
      return say("ClusterIDMismatch", "the member reports a different cluster ID");
    if (m.id && e->member_id != m.id) return say("MemberIDMismatch", "the member reports a different member ID");
    if (!e->leader_id) return say("NoLeader", "the member has no leader");
    if (!pod->ready)
      return say("NotReady",
                 pod->problem.empty() ? "the member responds, but its readiness probe is failing" : pod->problem);
    r->healthy = true;
    say("Healthy", e->learner ? "the learner is responding" : "the member is responding and has a leader");
  }

  void summary() {
    const auto owned = [this](const Pod& p) {
      return !p.terminating &&
             std::any_of(c_.journal.members.begin(), c_.journal.members.end(),
                         [&](const JournalMember& m) { return m.name == p.name && m.member_uid == p.owner_uid; });
    };
    r_.replicas = static_cast<int>(std::count_if(o_.pods.begin(), o_.pods.end(), owned));
    const auto votes = [this](const MemberReport& m) {
      const Pod* pod = find_pod(o_, m.name);
      return !joins(m) || (m.version.empty() ? pod != nullptr && pod->voter : !m.learner);
    };
    r_.voters = live_voters(o_);
    if (r_.voters == 0) r_.voters = static_cast<int>(std::count_if(r_.members.begin(), r_.members.end(), votes));
    census_.voters = r_.voters;
    for (size_t i = 0; i < r_.members.size(); ++i) {
      const MemberReport& m = r_.members[i];
      r_.db_size_bytes = std::max(r_.db_size_bytes, m.db_size_bytes);
      if (!m.version.empty() && (r_.version.empty() || version_less(m.version, r_.version))) r_.version = m.version;
      if (!m.fairlead_version.empty() &&
          (r_.fairlead_version.empty() || version_less(m.fairlead_version, r_.fairlead_version)))
        r_.fairlead_version = m.fairlead_version;
      if (m.healthy) ++r_.ready_replicas;
      if (m.healthy && !m.learner) ++census_.healthy;
      count(c_.journal.members[i], m);
    }
    r_.leader = leader_name(o_);
  }

  void count(const JournalMember& m, const MemberReport& r) {
    const Endpoint* e = find_endpoint(o_, m.name);
    const Pod* pod = find_pod(o_, m.name);
    if (m.outside) {
      ++(serves(o_, m) ? census_.answering : census_.unknown);
      return;
    }
    if (r.pod_uid.empty()) return;
    if (e != nullptr && e->answered) {
      const bool ours = !formed() || e->cluster_id == c_.journal.cluster_id;
      if (ours && e->leader_id && !e->learner) ++census_.answering;
    } else if ((pod->phase == PodPhase::kRunning || pod->phase == PodPhase::kUnknown) && pod->cause.empty() &&
               r.reason != "NodeNotReady") {
      ++(PLANTED(kOperatorSilenceIsHealth) ? census_.answering : census_.unknown);  // its silence may be ours
    }
  }

  // ---- conditions ----

  static Condition say(std::string_view type, Truth truth, std::string reason, std::string message) {
    return Condition{std::string(type), truth, std::move(reason), std::move(message)};
  }

  Condition condition(std::string_view type) const {
    if (type == "Available") return with_cause(available(type));
    if (type == "QuorumHealthy") return with_cause(quorum_healthy(type));
    if (type == "SpaceAvailable") return space_condition(o_);
    if (type == "VolumesProtected") return protection_condition(o_);
    if (type == "EarlierData") return earlier_data_condition(o_);
    if (type == "FaultTolerant") return fault_tolerant(type);
    if (type == "ClusterIDConsistent") return cluster_id(type);
    if (type == "Reconciling") return reconciling(type);
    if (type == "Degraded") return degraded(type);
    if (type == "Stalled") return stalled(type);
    if (type == "SpecAccepted") return spec_accepted(type);
    if (type == "PodsCurrent") return pods_current(type);
    return ready(type);
  }

  // Members whose containers fail still have their data. "QuorumLost" would lead people to a recovery.
  Condition with_cause(Condition c) const {
    if (c.reason != "QuorumLost" && c.reason != "WriteProbeFailed" && c.reason != "NoMembers") return c;
    for (const JournalMember& m : c_.journal.members) {
      const Pod* pod = own_pod(o_, m);
      if (pod == nullptr || !cannot_run(*pod) || pod->data_lost || pod->volume_empty) continue;
      return say(c.type, c.status,
                 finds_no_node(*pod) ? "Unschedulable"
                 : lacks_image(*pod) ? "ImagePullFailed"
                                     : pod->cause,
                 m.name + ": " + pod->problem + "; " + c.message);
    }
    return c;
  }

  // The spec asks for no pods, and there are none.
  bool asleep() const {
    return c_.spec.replicas == 0 && r_.replicas == 0 && (!c_.journal.recorded || hibernated(c_.journal));
  }

  std::string counted() const {
    std::string text = std::to_string(census_.answering) + " of " + format_count(census_.voters, "voter") +
                       " responding with a leader, " + std::to_string(census_.needed()) + " needed for quorum";
    if (census_.unknown != 0) text += "; " + std::to_string(census_.unknown) + " running but not responding";
    return text;
  }

  Condition available(std::string_view type) const {
    if (const Condition space = space_condition(o_); space.reason == "NoSpace")
      return say(type, Truth::kFalse, space.reason, space.message);
    if (o_.replication.role == Role::kDemoted)
      return say(type, Truth::kFalse, "Demoted", "this cluster is no longer the primary, and serves no clients");
    if (c_.journal.gate == Gate::kUntilChecked ||
        (c_.journal.gate == Gate::kOpen && o_.replication.role == Role::kPrimary && o_.replication.any_gated))
      return say(type, Truth::kFalse, "CheckingSource", "the members serve no clients until the source is checked");
    // A proposal that was committed proves more than a read: the leader's disk and a quorum take writes now.
    if (o_.write_probe.answered) {
      return say(type, Truth::kTrue, "WriteCommitted", "the operator's latest test write was committed");
    }
    if (hibernated(c_.journal)) return say(type, Truth::kFalse, "ScaledToZero", kScaledToZero);
    if (!c_.journal.recorded || r_.replicas == 0) return say(type, Truth::kFalse, "NoMembers", "no member is running");
    if (!o_.write_probe.asked) {
      if (census_.unknown == 0) return say(type, Truth::kFalse, "NoMembers", "no member is running yet");
      return say(type, Truth::kUnknown, "NotProbed", "no member has an IP address yet");
    }
    const std::string failed = "the operator's test write failed: " + o_.write_probe.error;
    const bool somebody =
        std::any_of(o_.endpoints.begin(), o_.endpoints.end(), [](const Endpoint& e) { return e.answered; });
    if (somebody) return say(type, Truth::kFalse, "WriteProbeFailed", failed);
    if (census_.answering + census_.unknown < census_.needed())
      return say(type, Truth::kFalse, "QuorumLost", counted());
    return say(type, Truth::kUnknown, "Unreachable", "no member can be reached: " + o_.write_probe.error);
  }

  Condition quorum_healthy(std::string_view type) const {
    if (hibernated(c_.journal)) return say(type, Truth::kFalse, "ScaledToZero", kScaledToZero);
    if (c_.journal.members.empty()) return say(type, Truth::kFalse, "Bootstrapping", "no member has started yet");
    if (census_.answering >= census_.needed()) return say(type, Truth::kTrue, "QuorumAnswers", counted());
    if (census_.answering + census_.unknown < census_.needed()) {
      return formed() ? say(type, Truth::kFalse, "QuorumLost", counted() + survivors())
                      : say(type, Truth::kFalse, "Bootstrapping", counted());
    }
    return say(type, Truth::kUnknown, "Unreachable", counted());
  }

  // Who could be the start of a new cluster, the best one first.
  std::string survivors() const {
    std::vector<const Endpoint*> found;
    for (const Endpoint& e : o_.endpoints) {
      if (e.answered && !e.learner && !e.corrupt) found.push_back(&e);
    }
    if (found.empty()) return "";
    std::sort(found.begin(), found.end(), [](const Endpoint* a, const Endpoint* b) {
      return std::tie(b->applied, b->term) < std::tie(a->applied, a->term);
    });
    std::string text = ". Surviving members with data: ";
    for (const Endpoint* e : found) {
      text += (e == found[0] ? "" : ", ") + e->name + " (term " + std::to_string(e->term.value) + ", entry " +
              std::to_string(e->applied.value) + ")";
    }
    return text + "; recovering from one of them would lose the Raft entries that only other members have";
  }

  Condition fault_tolerant(std::string_view type) const {
    const int spare = census_.answering - census_.needed();
    if (hibernated(c_.journal)) return say(type, Truth::kFalse, "ScaledToZero", kScaledToZero);
    if (c_.journal.members.empty()) return say(type, Truth::kFalse, "Bootstrapping", "no member has started yet");
    if (const SharedDomain shared = shared_domain(o_); spare >= 1 && !shared.reason.empty()) {
      return say(type, Truth::kFalse, shared.reason,
                 std::to_string(shared.members) + " of " + std::to_string(census_.voters) + " voters run in " +
                     shared.name + ", and its failure would cause quorum loss");
    }
    if (spare >= 1) {
      return say(type, Truth::kTrue, "SpareMembers", "the cluster can lose " + format_count(spare, "more member"));
    }
    if (census_.voters < 3)
      return say(type, Truth::kFalse, "SingleMember",
                 "a cluster with fewer than 3 voters cannot tolerate a member failure");
    if (spare + census_.unknown < 1) return say(type, Truth::kFalse, "NoSpareMember", counted());
    return say(type, Truth::kUnknown, "Unreachable", counted());
  }

  Condition cluster_id(std::string_view type) const {
    if (cluster_ids_differ(o_))
      return say(type, Truth::kFalse, "ClusterIDMismatch", "members report different cluster IDs");
    if (!formed()) return say(type, Truth::kUnknown, "Bootstrapping", "not all members have reported a cluster ID yet");
    for (const Endpoint& e : o_.endpoints) {
      if (e.answered) return say(type, Truth::kTrue, "OneClusterID", "all responding members belong to this cluster");
    }
    return say(type, Truth::kUnknown, "Unreachable", "no member is responding");
  }

  // Pods that are still to be replaced; empty: none.
  std::string outdated() const {
    const std::vector<JournalMember>& members = c_.journal.members;
    const auto say = [&](const char* what, auto&& holds) {
      const auto count = std::count_if(members.begin(), members.end(), holds);
      return count == 0 ? "" : std::to_string(count) + " of " + format_count(members.size(), "member") + what;
    };
    const std::string pods =
        say(" still to be updated to the current spec", [&](const JournalMember& m) { return is_outdated(o_, m); });
    if (!pods.empty()) return pods;
    const std::string misfits = say(" still to be replaced to match spec.storage or node placement",
                                    [&](const JournalMember& m) { return !misfit_of(o_, m).reason.empty(); });
    return misfits.empty() && follows_spec(o_) ? "the spec has changed" : misfits;
  }

  // What is being done about the members; empty: nothing.
  std::string change() const {
    const int size = static_cast<int>(c_.journal.members.size()), wanted = c_.journal.target.replicas;
    if (!formed() || hibernated(c_.journal)) return "";
    if (c_.journal.operation && !begins_new_cluster(c_.journal)) {
      const Operation& op = *c_.journal.operation;
      std::string text = (op.kind == OperationKind::kAddMember ? "adding " : "removing ") + op.member;
      for (const MemberReport& m : r_.members) {
        if (m.name == op.member && !m.healthy) text += ": " + m.message;
      }
      return text;
    }
    const Target& target = c_.journal.target;
    if (size == wanted && outdated().empty() && (c_.spec.peers != target.peers || c_.spec.clients != target.clients))
      return "changing between HTTP and HTTPS";
    if (size == wanted) return outdated();
    return "scaling from " + std::to_string(size) + " to " + format_count(wanted, "member");
  }

  Condition reconciling(std::string_view type) const {
    if (c_.paused && !c_.terminating) return say(type, Truth::kFalse, "Paused", d_.why);
    if (c_.terminating) return say(type, Truth::kTrue, "Deleting", d_.why);
    if (d_.action) {
      return say(type, Truth::kTrue, d_.action->reason, object_of(d_.action->change) + ": " + d_.action->text);
    }
    // kstatus reports the first of Reconciling and Stalled that is true.
    if (const Condition c = stalled(type); c.status == Truth::kTrue)
      return say(type, Truth::kFalse, c.reason, c.message);
    if (hibernated(c_.journal) || asleep()) {
      return say(type, r_.replicas != 0 ? Truth::kTrue : Truth::kFalse, "ScaledToZero", d_.why);
    }
    if (c_.journal.restore) return say(type, Truth::kTrue, "Restoring", d_.why);
    if (!formed()) return say(type, Truth::kTrue, "Bootstrapping", "waiting for members: " + unhealthy());
    if (const std::string text = change(); !text.empty()) return say(type, Truth::kTrue, "ChangingMembers", text);
    if (!unhealthy().empty()) return say(type, Truth::kTrue, "WaitingForMembers", unhealthy());
    if (pending()) return say(type, Truth::kTrue, "Pending", d_.why);
    return say(type, Truth::kFalse, "Settled", d_.why);
  }

  // A member that is only being added is no trouble yet.
  bool joins(const MemberReport& m) const {
    const std::optional<Operation>& op = c_.journal.operation;
    return op && op->kind == OperationKind::kAddMember && op->member == m.name;
  }

  std::string unhealthy() const {
    std::string text;
    for (const MemberReport& m : r_.members) {
      if (!m.healthy && !joins(m)) text += (text.empty() ? "" : "; ") + m.name + ": " + m.message;
    }
    return text;
  }

  Condition degraded(std::string_view type) const {
    if (const Block* b = first_stalled()) return say(type, Truth::kTrue, b->reason, block_text(*b));
    if (hibernated(c_.journal)) return say(type, Truth::kFalse, "ScaledToZero", kScaledToZero);
    if (!formed()) return say(type, Truth::kFalse, "Bootstrapping", "the cluster is not formed yet");
    for (const JournalMember& m : c_.journal.members) {
      if (const Failure f = failure_of(o_, m); !f.reason.empty() && (!f.keeps_data || f.ends_with_pod))
        return say(type, Truth::kTrue, f.reason, unhealthy());
    }
    if (!unhealthy().empty()) return say(type, Truth::kTrue, "MemberNotHealthy", unhealthy());
    return say(type, Truth::kFalse, "AllMembersHealthy", "every member is healthy");
  }

  static std::string block_text(const Block& b) { return (b.member.empty() ? "" : b.member + ": ") + b.text; }

  Condition stalled(std::string_view type) const {
    if (const Block* b = first_stalled()) return say(type, Truth::kTrue, b->reason, block_text(*b));
    if (!gaps_.empty()) return say(type, Truth::kTrue, gaps_[0].reason, gap_text());
    return say(type, Truth::kFalse, "NotStalled", "no manual intervention is needed");
  }

  std::string gap_text() const {
    std::string text;
    for (const SpecGap& gap : gaps_) text += (text.empty() ? "" : "; ") + gap.text;
    return text;
  }

  // Something in the spec is still to be done.
  bool pending() const {
    const Target& target = c_.journal.target;
    return !c_.journal.recorded || c_.spec.replicas != target.replicas ||
           c_.spec.storage_size_bytes != target.storage_size_bytes || c_.spec.storage_class != target.storage_class ||
           spec_changed(o_);
  }

  Condition spec_accepted(std::string_view type) const {
    if (!gaps_.empty()) return say(type, Truth::kFalse, gaps_[0].reason, gap_text());
    if (c_.paused && pending()) {
      return say(type, Truth::kFalse, "Paused", "the changed spec will be applied when spec.paused is false");
    }
    if (spec_changed(o_) && !follows_spec(o_)) {
      return say(type, Truth::kFalse, "Pending",
                 "the changed spec will be applied when no member is joining or leaving");
    }
    if (c_.journal.recorded && c_.spec.storage_size_bytes > c_.journal.target.storage_size_bytes) {
      return say(type, Truth::kFalse, "VolumesGrow", "the volumes are smaller than spec.storage.size");
    }
    if (c_.journal.recorded && c_.spec.storage_size_bytes < c_.journal.target.storage_size_bytes) {
      return say(type, Truth::kFalse, "VolumesShrink", "the volumes are larger than spec.storage.size");
    }
    for (const Pod& p : o_.pods) {
      if (p.unknown_field.empty()) continue;
      return say(type, Truth::kFalse, "UnknownField", "Kubernetes ignores " + p.unknown_field + ": check its spelling");
    }
    const int wanted = c_.spec.replicas;
    if (wanted != 0 && wanted % 2 == 0) {
      return say(type, Truth::kTrue, "EvenNumberOfMembers",
                 std::to_string(wanted) + " members tolerate " + format_count(wanted - quorum(wanted), "failure") +
                     ", the same as " + format_count(wanted - 1, "member") + "; use an odd number");
    }
    return say(type, Truth::kTrue, "Accepted", "the spec is accepted");
  }

  // Pods that cannot be told that their member has data.
  Condition pods_current(std::string_view type) const {
    std::string old;
    for (const JournalMember& m : c_.journal.members) {
      const Pod* pod = own_pod(o_, m);
      if (pod != nullptr && pod->state_fixed && pod->state == StartState::kNew)
        old += (old.empty() ? "" : ", ") + m.name;
    }
    if (old.empty())
      return say(type, Truth::kTrue, "Current", "no pod from an earlier operator version needs replacing");
    return say(type, Truth::kFalse, "StartsAsNew",
               old +
                   ": created by an earlier operator version, and would bootstrap a new cluster if the volume were "
                   "emptied. Delete these pods one at a time, and wait for each to become ready again");
  }

  Condition ready(std::string_view type) const {
    if (c_.terminating) return say(type, Truth::kFalse, "Deleting", d_.why);
    if (const Block* b = first_stalled()) return say(type, Truth::kFalse, b->reason, block_text(*b));
    if (asleep()) return say(type, Truth::kTrue, "ScaledToZero", kScaledToZero);
    if (hibernated(c_.journal)) return say(type, Truth::kFalse, "ScaledToZero", kScaledToZero);
    if (!formed()) {
      if (const Block* b = block_of("")) return say(type, Truth::kFalse, b->reason, b->text);
      const bool named = c_.journal.recorded && !unhealthy().empty();
      return say(type, Truth::kFalse, "Bootstrapping", named ? unhealthy() : d_.why);
    }
    const Condition read = with_cause(available("Available"));
    if (read.status != Truth::kTrue) return say(type, read.status, read.reason, read.message);
    if (!unhealthy().empty()) return say(type, Truth::kFalse, "MemberNotHealthy", unhealthy());
    if (c_.paused && pending()) return say(type, Truth::kFalse, "Paused", "spec.paused is true, and the spec has changed");
    if (const std::string text = change(); !text.empty()) return say(type, Truth::kFalse, "ChangingMembers", text);
    if (census_.healthy < census_.voters) return say(type, Truth::kFalse, "MemberNotHealthy", counted());
    if (!o_.client_service)
      return say(type, Truth::kFalse, "ClientServiceMissing", "the client Service does not exist yet");
    if (c_.spec.clients != Transport::kPlain && o_.certificates.clients.uid.empty())
      return say(type, Truth::kFalse, "ClientSecretMissing", "the Secret for clients does not exist yet");
    const Auth& auth = o_.auth;
    if (auth.wanted && !follows_source(o_) && (auth.answered ? !auth.enabled : c_.journal.credential.empty()))
      return say(type, Truth::kFalse, "AuthPlanned", "authentication is not enabled yet");
    const std::string healthy =
        std::to_string(r_.ready_replicas) + " of " + format_count(r_.voters, "member") + " healthy";
    // The first thing people look at says so when the cluster is not what they asked for.
    if (!gaps_.empty()) return say(type, Truth::kTrue, gaps_[0].reason, healthy + "; " + gap_text());
    return say(type, Truth::kTrue, "AllMembersHealthy", healthy);
  }

  const Observed& o_;
  const Cluster& c_;
  const Decision& d_;
  const std::vector<Block>& blocks_;
  const std::vector<SpecGap> gaps_;
  Report r_;
  Census census_;
};

}  // namespace

Report make_report(const Observed& o, const Decision& decision, const std::vector<Block>& blocks) {
  return Reporter(o, decision, blocks).make();
}

}  // namespace fairlead::plan
