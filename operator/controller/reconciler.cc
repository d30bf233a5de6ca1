#include "operator/controller/reconciler.h"

#include <utility>

#include "base/planted.h"
#include "operator/controller/convert.h"
#include "operator/controller/execute.h"
#include "operator/controller/log.h"
#include "operator/controller/objects.h"
#include "operator/controller/requests.h"
#include "operator/controller/restores.h"
#include "operator/controller/source.h"
#include "operator/plan/plan.h"
#include "operator/plan/view.h"

namespace fairlead::ops {
namespace {

using kube::Json;

// Something that people want to hear of. All actions are in the log.
bool is_news(const plan::Decision& decision, const plan::Journal& before) {
  const plan::Change& change = decision.action->change;
  if (const auto* record = std::get_if<plan::WriteJournal>(&change)) {
    return record->journal.operation != before.operation || record->journal.cluster_id != before.cluster_id ||
           record->journal.target.replicas != before.target.replicas || record->journal.move != before.move ||
           record->journal.gate != before.gate;
  }
  return std::holds_alternative<plan::CreatePod>(change) || std::holds_alternative<plan::DeletePod>(change) ||
         std::holds_alternative<plan::MoveLeader>(change) || std::holds_alternative<plan::DeleteVolume>(change) ||
         std::holds_alternative<plan::CreateRestore>(change) || std::holds_alternative<plan::CreateBackup>(change) ||
         std::holds_alternative<plan::DemoteCluster>(change) || decision.action->reason == "VolumesKept";
}

bool is_record(const plan::Change& change) { return std::holds_alternative<plan::WriteJournal>(change); }

// Asked of the store, not of Kubernetes. It refuses what is not possible yet: a learner that is not in sync, a member
// that the others have just connected to.
bool is_member_change(const plan::Change& change) {
  return std::holds_alternative<plan::AddLearner>(change) || std::holds_alternative<plan::PromoteLearner>(change) ||
         std::holds_alternative<plan::RemoveMember>(change) || std::holds_alternative<plan::MoveLeader>(change) ||
         std::holds_alternative<plan::UpdateMember>(change) || std::holds_alternative<plan::EnableAuth>(change) ||
         std::holds_alternative<plan::DisableAuth>(change) || std::holds_alternative<plan::PrepareRegistry>(change);
}

std::string uid_of(const plan::Change& change) {
  return std::visit(
      [](const auto& c) -> std::string {
        if constexpr (requires { c.uid; }) return c.uid;
        return "";
      },
      change);
}

std::string rules_text(const std::vector<int>& rules) {
  std::string text;
  for (const int rule : rules) text += (text.empty() ? "" : ",") + std::to_string(rule);
  return text;
}

// Equal but for sizes and lags, which move with every write of a client.
bool equal_but_sizes(Json a, Json b) {
  for (Json* s : {&a, &b}) {
    s->erase("dbSize");
    for (const char* part : {"replication", "archive"})
      for (const char* field : {"lagSeconds", "lagRevisions", "lastRecoverableTime"})
        if (s->contains(part)) (*s)[part].erase(field);
  }
  return a == b;
}

const crd::Condition* find(const crd::ClusterStatus& status, std::string_view type) {
  for (const crd::Condition& c : status.conditions) {
    if (c.type == type) return &c;
  }
  return nullptr;
}

// No events come for Secrets, nodes, PersistentVolumes, or the backups of an earlier cluster.
int64_t resync_period_ms(const View& view) {
  const crd::ClusterSpec& spec = view.parsed.spec;
  bool polls = !spec.root_secret.empty() || !spec.tls.secret_name.empty() || !spec.tls.issuer.name.empty();
  polls |= spec.replication || spec.continuous || !view.observed.cluster.journal.env_secrets.empty();
  for (const crd::Condition& c : view.parsed.status.conditions)
    polls |= c.reason == "SharedNode" || c.reason == "SharedZone" || c.reason == "ProtectionMissing" ||
             c.reason == "StartedEmpty" || c.reason == "StoreUnreadable";
  return polls ? kPollPeriodMs : kResyncPeriodMs;
}

// An action that did not happen is not a plan that works out: the user is told the error.
void say_failed(const Status& status, plan::Decision* decision) {
  if (status.code() == Code::kAborted || status.code() == Code::kAlreadyExists) return;  // seen anew in the next round
  const plan::Change& change = decision->action->change;
  const std::string text = plan::describe(change) + " failed: " + std::string(status.message());
  decision->why = text;
  for (plan::Condition& c : decision->report.conditions) {
    if (c.type == "Reconciling") c = {c.type, plan::Truth::kTrue, "ActionFailed", text};
    if (std::holds_alternative<plan::ProtectVolume>(change)) continue;  // it has a condition of its own
    if (is_member_change(change)) continue;  // tried again in a moment
    if (c.type == "Stalled" && is_permanent_rejection(status)) c = {c.type, plan::Truth::kTrue, "ActionRefused", text};
    if (c.type == "Degraded" && is_permanent_rejection(status)) c = {c.type, plan::Truth::kTrue, "ActionRefused", text};
  }
}

// The journal as it is after it was written; before, and for other actions, the one that is there.
const plan::Journal& journal_after(const View& view, const plan::Decision& decision) {
  if (decision.action && is_record(decision.action->change)) {
    return std::get<plan::WriteJournal>(decision.action->change).journal;
  }
  return view.observed.cluster.journal;
}

}  // namespace

Reconciler::Reconciler(kube::Api& api, member::Client& members, kube::EventRecorder& events, Options options)
    : api_(api), members_(members), events_(events), options_(std::move(options)) {}

Outcome Reconciler::reconcile(const kube::ObjectKey& key) {
  Memory memory;
  uint64_t events = 0;
  {
    std::lock_guard lock(mutex_);
    if (const auto it = memory_.find(key); it != memory_.end()) memory = it->second;
    events = events_seen_[key];
  }
  Outcome outcome;
  if (still_settled(events, memory)) {
    outcome.requeue_after_ms = kSettledPeriodMs;
  } else {
    outcome = round(key, events, &memory);
  }
  std::lock_guard lock(mutex_);
  if (outcome.requeue_after_ms < 0) {
    memory_.erase(key);
    events_seen_.erase(key);
  } else {
    memory_[key] = std::move(memory);
  }
  return outcome;
}

void Reconciler::touch(const kube::ObjectKey& key) {
  std::lock_guard lock(mutex_);
  ++events_seen_[key];
}

std::map<kube::ObjectKey, ClusterFacts> Reconciler::facts() const {
  std::lock_guard lock(mutex_);
  std::map<kube::ObjectKey, ClusterFacts> all;
  for (const auto& [key, memory] : memory_) all.emplace(key, memory.facts);
  return all;
}

std::optional<std::string> Reconciler::remembered() const {
  std::lock_guard lock(mutex_);
  std::string text;
  const auto add = [&text](const std::string& name, int64_t number) {
    text += name + " " + std::to_string(number) + "\n";
  };
  for (const auto& [key, memory] : memory_) {
    if (memory.settled && memory.settled->observed.now_ms >= options_.now_ms()) return std::nullopt;
    add("settled", memory.settled ? memory.settled->observed.now_ms : 0);
    add(key.to_string() + " " + memory.cluster_uid + " " + memory.last_action, memory.size_written_ms);
    for (const auto& [member, ms] : memory.member_size_written_ms) add(member, ms);
    for (const auto& [action, refused] : memory.refused) {
      add(action + refused.text, refused.until_ms);
      add("pause", refused.backoff.last());
    }
  }
  return text;
}

// Nothing happened to the objects since they were read, and the members answer as they did: the status stands as it is,
// and the API server is left alone.
bool Reconciler::still_settled(uint64_t events, const Memory& memory) {
  const int64_t now_ms = options_.now_ms();
  if (PLANTED(kOperatorOldReads)) events = memory.settled_events;
  if (memory.settled == nullptr || events != memory.settled_events ||
      now_ms - memory.settled->observed.now_ms >= resync_period_ms(*memory.settled)) {
    return false;
  }
  View view = *memory.settled;
  view.observed.now_ms = now_ms;
  ask_source(members_, &view);
  ask_members(members_, &view);
  const plan::Decision decision = plan::plan(view.observed);
  if (decision.action) return false;
  const crd::ClusterStatus status =
      make_status(decision.report, view.observed.cluster.journal, decision, view.parsed, now_ms);
  const bool sizes_due = now_ms - memory.size_written_ms >= kSizeRefreshPeriodMs;
  const Json& before = kube::at(view.cluster, {"status"});
  const Json after = crd::to_json(status);
  return before == after || (!sizes_due && equal_but_sizes(before, after));
}

Outcome Reconciler::round(const kube::ObjectKey& key, uint64_t events, Memory* memory) {
  ObserveOptions options;
  options.now_ms = options_.now_ms();
  options.defaults = options_.defaults;
  for (int i = 0; i < kSuffixesPerRound; ++i) options.random_suffixes.push_back(options_.random_suffix());
  for (const auto& [action, refused] : memory->refused) {
    if (refused.until_ms > options.now_ms) options.refusals.push_back({action, refused.text});
  }
  memory->settled.reset();
  const auto seen = std::make_shared<View>();
  const Status observed = observe(api_, members_, key, std::move(options), seen.get());
  if (observed.code() == Code::kNotFound && seen->cluster.is_null()) {
    if (!memory->cluster_uid.empty()) members_.forget(memory->cluster_uid);
    const Result<std::vector<Json>> orphans = list_referring(api_, gvr::kMembers, key);
    const Status released = orphans.is_ok() ? release_orphans(api_, *orphans, "") : orphans.status();
    if (!released.is_ok()) return {released, 0, false, ""};
    const Result<bool> waited_for = report_no_cluster(api_, key, options_.now_ms());
    if (!waited_for.is_ok()) return {waited_for.status(), 0, false, ""};
    return {Status(), *waited_for ? kAbsentPeriodMs : -1, false, ""};
  }
  if (!observed.is_ok()) {
    const Status said = report_unobserved(*seen, observed);
    if (!said.is_ok()) log_warn("failed to update status", {{"cluster", key.to_string()}, {"error", said.to_string()}});
    return {observed, 0, false, ""};
  }
  const View& view = *seen;
  // A corrected spec is tried at once.
  if (std::exchange(memory->generation, view.parsed.meta.generation) != view.parsed.meta.generation) {
    memory->refused.clear();
    seen->observed.refusals.clear();
  }
  memory->cluster_uid = view.parsed.meta.uid;
  std::vector<Json> deleted;
  for (const auto& [name, member] : view.members)
    if (kube::is_terminating(member)) deleted.push_back(member);
  if (Status s = release_orphans(api_, deleted, memory->cluster_uid); !s.is_ok()) return {s, 0, false, ""};

  const plan::Decision decision = plan::plan(view.observed);
  crd::ClusterStatus status =
      make_status(decision.report, journal_after(view, decision), decision, view.parsed, view.observed.now_ms);
  Json cluster = view.cluster;
  Outcome outcome = act(view, decision, memory, &cluster, &status);
  const bool released = outcome.acted && std::holds_alternative<plan::ReleaseCluster>(decision.action->change);
  if (released) return outcome;
  // The report is written even when the action failed (rule 14); its error matters less than the
  // action's.
  const Status reported = report(view, cluster, status, decision, memory);
  if (outcome.status.is_ok() && !reported.is_ok()) outcome.status = reported;
  const bool settled = outcome.status.is_ok() && !decision.action && decision.report.requests.empty() &&
                       outcome.requeue_after_ms == kSettledPeriodMs && !plan::store_is_unchecked(view.observed.cluster);
  if (const Json& live = kube::at(view.cluster, {"status"});
      settled && live.is_object() && equal_but_sizes(live, crd::to_json(status))) {
    memory->settled = seen;
    memory->settled_events = events;
  }
  return outcome;
}

// What could not be read is not known. The journal and the rest of the status stay as they are.
Status Reconciler::report_unobserved(const View& view, const Status& error) {
  if (view.parsed.meta.uid.empty() || kube::is_transient(error)) return {};
  std::vector<crd::Condition> conditions;
  for (const std::string_view type : plan::kConditionTypes) {
    conditions.push_back({std::string(type), "Unknown", "ObservationFailed", std::string(error.message()),
                          view.parsed.meta.generation, ""});
  }
  crd::ClusterStatus status = view.parsed.status;
  status.conditions =
      crd::merge_conditions(status.conditions, std::move(conditions), kube::format_time(options_.now_ms()));
  const Json after = crd::to_json(status);
  if (kube::at(view.cluster, {"status"}) == after) return {};
  return write_status(api_, gvr::kClusters, view.cluster, after).status();
}

void Reconciler::remember_refusal(const plan::Action& action, const Status& status, int64_t now_ms, Memory* memory) {
  // Its kind is not there: cert-manager is not installed, or not all of our own CRDs are.
  const bool unknown_kind =
      status.code() == Code::kNotFound && (std::holds_alternative<plan::RequestCertificate>(action.change) ||
                                           std::holds_alternative<plan::CreateBackup>(action.change) ||
                                           std::holds_alternative<plan::CreateRestore>(action.change));
  if ((!is_permanent_rejection(status) && !unknown_kind) || is_record(action.change)) return;
  constexpr size_t kRefusedMax = 32;
  const std::string name = plan::describe(action.change);
  if (memory->refused.size() >= kRefusedMax && memory->refused.count(name) == 0) memory->refused.clear();
  Memory::Refused& refused = memory->refused[name];
  refused.until_ms = now_ms + refused.backoff.next();
  refused.text = name + " was refused: " + std::string(status.message());
}

Outcome Reconciler::act(const View& view, const plan::Decision& decision, Memory* memory, Json* cluster,
                        crd::ClusterStatus* status) {
  const std::string name = view.parsed.meta.name_space + "/" + view.parsed.meta.name;
  if (!decision.action) {
    memory->last_action.clear();
    const plan::Condition& ready = decision.report.conditions[0];
    int64_t again = ready.status == plan::Truth::kTrue ? kSettledPeriodMs : kUnsettledPeriodMs;
    if (decision.wake_at_ms != 0)
      again = std::min(again, std::max<int64_t>(1, decision.wake_at_ms - view.observed.now_ms));
    return {Status(), again, false, ""};
  }
  const plan::Action& action = *decision.action;
  const std::string action_name(plan::name_of(action.change)), object(plan::object_of(action.change));
  const Result<Json> done = execute(api_, members_, view, action, crd::to_json(*status));
  if (!done.is_ok()) {
    log_warn("action failed",
             {{"cluster", name}, {"action", action_name}, {"object", object}, {"error", done.status().to_string()}});
    remember_refusal(action, done.status(), view.observed.now_ms, memory);
    plan::Decision failed = decision;
    say_failed(done.status(), &failed);
    // Made anew from the intent that is there: what was not recorded must not be claimed.
    *status = make_status(failed.report, view.observed.cluster.journal, failed, view.parsed, view.observed.now_ms);
    // The store says "not yet" in many ways: ask again as often as one looks anyway.
    if (is_member_change(action.change) &&
        (done.code() == Code::kFailedPrecondition || done.code() == Code::kUnavailable)) {
      return {Status(), kUnsettledPeriodMs, false, action_name};
    }
    return {done.status(), 0, false, action_name};
  }
  memory->refused.erase(plan::describe(action.change));
  if (!done->is_null()) *cluster = *done;
  log_info(action.text, {{"cluster", name},
                         {"action", action_name},
                         {"object", object},
                         {"reason", action.reason},
                         {"rules", rules_text(action.rules)}});
  if (is_news(decision, view.observed.cluster.journal)) {
    events_.emit(*cluster, kube::EventType::kNormal, action.reason, object + ": " + action.text, options_.now_ms());
  }
  // The same write twice in a row on the same object did not have its effect: do not do it at full
  // speed.
  const std::string signature = action_name + "/" + object + "/" + uid_of(action.change);
  const bool repeated = memory->last_action == signature;
  memory->last_action = signature;
  return {Status(), repeated ? kUnsettledPeriodMs : 0, true, action_name};
}

Status Reconciler::report(const View& view, const Json& cluster, const crd::ClusterStatus& status,
                          const plan::Decision& decision, Memory* memory) {
  memory->facts.members = static_cast<int>(status.members.size());
  memory->facts.members_healthy = status.ready_replicas;
  memory->facts.replication = status.replication;
  memory->facts.archive = status.archive;
  const crd::Condition* pair = find(status, "PairHealthy");
  memory->facts.two_primaries = pair != nullptr && pair->reason == "TwoPrimaries";
  memory->facts.conditions.clear();
  for (const crd::Condition& c : status.conditions) memory->facts.conditions[c.type] = c.status;

  const Json after = crd::to_json(status);
  const Json& live = kube::at(cluster, {"status"});
  const bool refresh = view.observed.now_ms - memory->size_written_ms >= kSizeRefreshPeriodMs;
  if (live != after && (refresh || !equal_but_sizes(live.is_object() ? live : Json::object(), after))) {
    RETURN_IF_ERROR(write_status(api_, gvr::kClusters, cluster, after).status());
    memory->size_written_ms = view.observed.now_ms;
  }
  tell_transitions(cluster, view.parsed.status, status);
  RETURN_IF_ERROR(report_requests(api_, events_, view, decision.report.requests));
  RETURN_IF_ERROR(report_restores(api_, events_, view, decision.report.restores));
  return report_members(view, decision, memory);
}

Status Reconciler::report_members(const View& view, const plan::Decision& decision, Memory* memory) {
  for (const plan::MemberReport& m : decision.report.members) {
    const auto it = view.members.find(m.name);
    if (it == view.members.end()) continue;
    ASSIGN_OR_RETURN(const crd::Member previous, crd::parse_member(it->second));
    if (previous.meta.owner_uid != view.parsed.meta.uid) continue;
    const Json after = crd::to_json(make_member_status(m, previous, view.observed.now_ms));
    const Json& live = kube::at(it->second, {"status"});
    int64_t& written_ms = memory->member_size_written_ms[m.name];
    const bool refresh = view.observed.now_ms - written_ms >= kSizeRefreshPeriodMs;
    if (live == after || (!refresh && equal_but_sizes(live.is_object() ? live : Json::object(), after))) continue;
    const Result<Json> written = write_status(api_, gvr::kMembers, it->second, after);
    // This round may have released or deleted it; the next one sees what is there.
    if (written.code() == Code::kNotFound || written.code() == Code::kAborted) continue;
    RETURN_IF_ERROR(written.status());
    written_ms = view.observed.now_ms;
  }
  return {};
}

// Events for what a person should know about; each change once.
void Reconciler::tell_transitions(const Json& cluster, const crd::ClusterStatus& before,
                                  const crd::ClusterStatus& after) {
  struct Watched {
    const char* type;
    const char* bad;
  };
  static constexpr Watched kWatched[] = {{"Ready", ""},
                                         {"Available", "False"},
                                         {"Degraded", "True"},
                                         {"ClusterIDConsistent", "False"},
                                         {"SpecAccepted", "False"},
                                         {"SpaceAvailable", "False"},
                                         {"VolumesProtected", "False"},
                                         {"EarlierData", "True"},
                                         {"PairHealthy", "False"}};
  for (const Watched& w : kWatched) {
    const crd::Condition* now = find(after, w.type);
    const crd::Condition* then = find(before, w.type);
    if (now == nullptr) continue;
    const bool changed = then == nullptr || then->status != now->status || then->reason != now->reason;
    if (!changed || now->reason == "NotRequested" || now->reason == "StandbySeeding") continue;
    // While a cluster forms, nothing answers yet: no news.
    const bool expected = !after.journal.cluster_id && std::string_view(w.type) == "Available";
    if (now->status == w.bad && !expected) {
      events_.emit(cluster, kube::EventType::kWarning, now->reason, now->message, options_.now_ms());
    } else if (std::string_view(w.type) == "Ready" && now->status == "True") {
      events_.emit(cluster, kube::EventType::kNormal, "Ready", now->message, options_.now_ms());
    }
  }
}

}  // namespace fairlead::ops
