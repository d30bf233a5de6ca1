#include "operator/controller/operator.h"

#include <chrono>

#include "operator/controller/agents.h"
#include "operator/controller/log.h"
#include "operator/controller/objects.h"
#include "operator/controller/requests.h"

namespace fairlead::ops {
namespace {

constexpr std::string_view kBackupsOf = "backups:";  // before the key of a cluster, for a round of its backups

}  // namespace

Operator::Operator(kube::Api& api, Reconciler& reconciler, Metrics& metrics, Options options)
    : api_(api), reconciler_(reconciler), metrics_(metrics), options_(std::move(options)), queue_({}, 1) {}

Operator::~Operator() { stop(); }

void Operator::add_informer(const kube::Gvr& gvr, const std::string& selector) {
  kube::InformerOptions options;
  options.ns = options_.ns;
  options.label_selector = selector;
  options.seed = informers_.size() + 1;
  options.on_error = [resource = gvr.to_string()](const Status& status) {
    log_warn("failed to list or watch; retrying", {{"resource", resource}, {"error", status.to_string()}});
  };
  informers_.push_back(std::make_unique<kube::Informer>(
      api_, gvr, options, [this](const auto& before, const auto& after) { return wake(after ? after : before); }));
}

void Operator::start() {
  // What is read here decides only when to look. Pods carry most of the news; members are asked by
  // time.
  add_informer(gvr::kClusters, "");
  add_informer(gvr::kMembers, "");
  add_informer(kube::gvr::kPods, kLabelCluster);
  add_informer(kube::gvr::kPersistentVolumeClaims, kLabelCluster);
  add_informer(kube::gvr::kServices, kLabelCluster);
  add_informer(kube::gvr::kPodDisruptionBudgets, kLabelCluster);
  needed_ = informers_.size();
  // Where the kind or the right to read it is missing, as before an upgrade's manifests, the clusters are looked after.
  for (const kube::Gvr& kind : {gvr::kOperations, gvr::kRestores, gvr::kBackups, gvr::kSchedules})
    add_informer(kind, "");
  add_informer(gvr::kJobs, kLabelJobOf);
  add_informer(kube::gvr::kPods, kLabelAgentOf);
  for (const auto& informer : informers_) informer->start();
  for (int i = 0; i < options_.workers; ++i) {
    busy_since_.push_back(std::make_unique<std::atomic<int64_t>>(0));
    workers_.emplace_back([this, busy = busy_since_.back().get()](std::stop_token stop) { work(stop, busy); });
  }
}

void Operator::stop() {
  for (const auto& informer : informers_) informer->stop();
  for (std::jthread& worker : workers_) worker.request_stop();
  workers_.clear();  // joins
}

std::string Operator::unready() const {
  for (size_t i = 0; i < needed_; ++i) {
    if (informers_[i]->synced()) continue;
    const Status why = informers_[i]->last_error();
    return "informer caches have not synced" + (why.is_ok() ? "" : ": " + std::string(why.message()));
  }
  return informers_.empty() ? "not started" : "";
}

std::string Operator::unhealthy() const {
  const int64_t now = kube::steady_now_ms();
  for (const auto& busy : busy_since_) {
    const int64_t since = busy->load(std::memory_order_relaxed);
    if (since != 0 && now - since > kRoundStuckMs) return "a reconciliation has been running for over two minutes";
  }
  return "";
}

// The key of the cluster that an object belongs to: its reference, its label, or itself.
bool Operator::wake(const std::shared_ptr<const kube::Json>& object) {
  const auto labels = kube::labels_of(*object);
  const auto label = labels.find(labels.contains(kLabelAgentOf) ? kLabelAgentOf : kLabelCluster);
  kube::ObjectKey key = kube::key_of(*object);
  const std::string kind = kube::string_at(*object, {"kind"});
  const auto wake_backups = [&](const std::string& cluster) {
    return queue_.add(std::string(kBackupsOf) + key.ns + "/" + cluster);
  };
  if (kind == crd::kBackupKind || kind == crd::kScheduleKind) return wake_backups(referenced_cluster(*object));
  if (const auto job = labels.find(kLabelJobOf); job != labels.end() && kind != "Pod")
    return wake_backups(job->second);
  if (kind == crd::kClusterKind && reconciler_.backups().has_schedules(key) && !wake_backups(key.name)) return false;
  if (kind == crd::kOperationKind || kind == crd::kRestoreKind || kind == crd::kMemberKind) {
    key.name = referenced_cluster(*object);
  } else if (kind != crd::kClusterKind) {
    if (label == labels.end()) return true;
    key.name = label->second;
  }
  reconciler_.touch(key);
  return queue_.add(key.to_string());
}

void Operator::work(std::stop_token stop, std::atomic<int64_t>* busy_since) {
  while (const std::optional<std::string> key = queue_.get(stop)) {
    busy_since->store(kube::steady_now_ms(), std::memory_order_relaxed);
    round(*key);
    busy_since->store(0, std::memory_order_relaxed);
    queue_.done(*key);
  }
}

void Operator::round(const std::string& key) {
  const int64_t begin = kube::steady_now_ms();
  const Outcome outcome = key.starts_with(kBackupsOf)
                              ? reconciler_.backups().reconcile(kube::ObjectKey::parse(key.substr(kBackupsOf.size())))
                              : reconciler_.reconcile(kube::ObjectKey::parse(key));
  const int64_t now = kube::steady_now_ms();
  metrics_.reconciled(outcome, static_cast<double>(now - begin) / 1000);
  if (!outcome.status.is_ok()) {
    // A conflict is the ordinary way of learning that somebody else wrote; a failed action has its
    // line already.
    const bool known = outcome.status.code() == Code::kAborted || !outcome.action.empty();
    const LogLevel level = known ? LogLevel::kDebug : LogLevel::kWarn;
    log_line(level, "reconciliation failed", {{"cluster", key}, {"error", outcome.status.to_string()}});
    queue_.add_retry(key, now, kube::retry_after(outcome.status).value_or(std::chrono::milliseconds(0)));
    return;
  }
  if (outcome.requeue_after_ms != 0 || !outcome.acted) queue_.forget(key);
  if (outcome.requeue_after_ms >= 0) queue_.add_at(key, now + outcome.requeue_after_ms);
}

}  // namespace fairlead::ops
