#include "operator/controller/metrics.h"

#include <prometheus/counter.h>
#include <prometheus/gauge.h>
#include <prometheus/histogram.h>
#include <prometheus/registry.h>
#include <prometheus/text_serializer.h>

namespace fairlead::ops {
namespace {

void add_agents(const kube::ObjectKey& cluster, const ClusterFacts& f, prometheus::Registry& registry) {
  const auto set = [&](const char* name, const char* help, int64_t ms) {
    auto& family = prometheus::BuildGauge().Name(name).Help(help).Register(registry);
    family.Add({{"namespace", cluster.ns}, {"name", cluster.name}}).Set(static_cast<double>(ms) / 1000);
  };
  if (f.replication.role == plan::Role::kStandby)
    set("fairlead_operator_replication_lag_seconds", "Age of a standby's data.", f.replication.lag_ms);
  if (f.conditions.contains("PairHealthy"))
    set("fairlead_operator_two_primaries", "1 if a cluster and its source both accept writes.", f.two_primaries ? 1000 : 0);
  if (!f.archive || f.archive->last_ms == 0) return;
  set("fairlead_operator_archive_first_timestamp_seconds", "First recoverable time.", f.archive->first_ms);
  set("fairlead_operator_archive_last_timestamp_seconds", "Last recoverable time.", f.archive->last_ms);
  set("fairlead_operator_archive_last_gap_timestamp_seconds", "End of the newest gap, or 0.", f.archive->last_gap_ms);
}

void add_schedule(const ScheduleMetrics& f, prometheus::Registry& registry) {
  const auto set = [&](const char* name, const char* help, int64_t value) {
    prometheus::BuildGauge()
        .Name(name)
        .Help(help)
        .Register(registry)
        .Add({{"namespace", f.cluster.ns}, {"name", f.cluster.name}, {"schedule", f.name}})
        .Set(static_cast<double>(value));
  };
  set("fairlead_operator_backups", "Number of FairleadBackups of a schedule that have a snapshot.", f.backups);
  set("fairlead_operator_backup_stored_bytes", "Total size of a schedule's backups in the store.", f.stored_bytes);
  set("fairlead_operator_backups_without_key", "Number of a schedule's backups whose key is not in the store's Secret.",
      f.status.backups_without_key);
  set("fairlead_operator_backup_last_failed", "1 if the most recently finished backup failed.",
      f.status.last_backup.progress == plan::Progress::kFailed ? 1 : 0);
  if (f.status.last_success_ms != 0) {
    set("fairlead_operator_backup_last_success_timestamp_seconds", "Time of the last successful backup.",
        f.status.last_success_ms / 1000);
  }
  if (!f.suspended) {
    set("fairlead_operator_backup_due_timestamp_seconds",
        "Scheduled time of the first backup after the last successful one.", f.due_ms / 1000);
  }
  if (const std::optional<plan::DrillResult>& drill = f.status.last_drill) {
    set("fairlead_operator_backup_drill_succeeded", "1 if the last restore test succeeded.", drill->succeeded ? 1 : 0);
    set("fairlead_operator_backup_drill_keys", "Number of keys in the last restore test of a backup.", drill->keys);
    set("fairlead_operator_backup_drill_hash", "HashKV of the data in the last restore test of a backup.", drill->hash);
  }
}

}  // namespace

struct Metrics::Impl {
  prometheus::Registry registry;
  prometheus::Family<prometheus::Counter>& rounds = prometheus::BuildCounter()
                                                        .Name("fairlead_operator_reconcile_total")
                                                        .Help("Number of reconciliations, by result.")
                                                        .Register(registry);
  prometheus::Family<prometheus::Counter>& actions = prometheus::BuildCounter()
                                                         .Name("fairlead_operator_actions_total")
                                                         .Help("Attempted changes to clusters, by kind and result.")
                                                         .Register(registry);
  prometheus::Histogram& seconds =
      prometheus::BuildHistogram()
          .Name("fairlead_operator_reconcile_duration_seconds")
          .Help("Duration of a reconciliation, including reads and probes.")
          .Register(registry)
          .Add({}, prometheus::Histogram::BucketBoundaries{0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10});
  prometheus::Gauge& leader = prometheus::BuildGauge()
                                  .Name("fairlead_operator_leader")
                                  .Help("1 if this operator instance is the leader.")
                                  .Register(registry)
                                  .Add({});
};

Metrics::Metrics() : impl_(std::make_unique<Impl>()) {}
Metrics::~Metrics() = default;

void Metrics::reconciled(const Outcome& outcome, double seconds) {
  const char* result = outcome.status.is_ok() ? "ok" : outcome.status.code() == Code::kAborted ? "conflict" : "error";
  impl_->rounds.Add({{"result", result}}).Increment();
  if (!outcome.action.empty()) impl_->actions.Add({{"action", outcome.action}, {"result", result}}).Increment();
  impl_->seconds.Observe(seconds);
}

void Metrics::set_leader(bool leader) { impl_->leader.Set(leader ? 1 : 0); }

std::string Metrics::scrape(const Sources& sources) const {
  prometheus::Registry now;  // lives for this scrape
  const auto gauge = [&now](const char* name, const char* help) -> prometheus::Family<prometheus::Gauge>& {
    return prometheus::BuildGauge().Name(name).Help(help).Register(now);
  };
  auto& clusters = gauge("fairlead_operator_clusters", "Number of managed FairleadClusters.");
  auto& members = gauge("fairlead_operator_cluster_members", "Members of a cluster, by health.");
  auto& conditions =
      gauge("fairlead_operator_cluster_condition", "1 for the current status of each cluster condition.");
  gauge("fairlead_operator_queue_depth", "Number of clusters waiting to be reconciled.")
      .Add({})
      .Set(static_cast<double>(sources.queue_depth()));
  gauge("fairlead_operator_event_write_failures", "Number of Kubernetes Events that could not be written.")
      .Add({})
      .Set(static_cast<double>(sources.event_failures()));
  gauge("fairlead_operator_events_dropped", "Number of Kubernetes Events dropped because the queue was full.")
      .Add({})
      .Set(static_cast<double>(sources.events_dropped()));
  const auto facts = sources.facts();
  clusters.Add({}).Set(static_cast<double>(facts.size()));
  for (const auto& [key, f] : facts) {
    const std::map<std::string, std::string> labels = {{"namespace", key.ns}, {"name", key.name}};
    const auto with = [&labels](std::map<std::string, std::string> more) {
      more.insert(labels.begin(), labels.end());
      return more;
    };
    add_agents(key, f, now);
    members.Add(with({{"state", "healthy"}})).Set(f.members_healthy);
    members.Add(with({{"state", "unhealthy"}})).Set(f.members - f.members_healthy);
    for (const auto& [type, status] : f.conditions) conditions.Add(with({{"type", type}, {"status", status}})).Set(1);
  }
  for (const ScheduleMetrics& schedule : sources.schedules()) add_schedule(schedule, now);
  std::vector<prometheus::MetricFamily> all = impl_->registry.Collect();
  for (prometheus::MetricFamily& family : now.Collect()) all.push_back(std::move(family));
  return prometheus::TextSerializer().Serialize(all);
}

}  // namespace fairlead::ops
