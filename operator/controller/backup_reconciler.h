// Reconciles the backups and schedules of one cluster: reads them, calls the planner (plan/backups.h) and applies its
// changes.
//
// Different clusters may be reconciled concurrently. The only state that it keeps is for metrics.
#pragma once

#include <functional>
#include <map>
#include <mutex>
#include <optional>
#include <vector>

#include "operator/controller/defaults.h"
#include "operator/controller/outcome.h"
#include "operator/kube/api.h"
#include "operator/kube/events.h"
#include "operator/plan/backups.h"

namespace fairlead::ops {

struct ScheduleMetrics {
  kube::ObjectKey cluster;
  std::string name;
  bool suspended = false;
  int64_t due_ms = 0;        // when the first backup after the last successful one is due
  int64_t backups = 0;       // number of the schedule's backups that have a snapshot
  int64_t stored_bytes = 0;  // total of the schedule's backups
  plan::ScheduleStatus status;
};

class BackupReconciler {
 public:
  BackupReconciler(kube::Api& api, kube::EventRecorder& events, std::function<int64_t()> now_ms, Defaults defaults);

  Outcome reconcile(const kube::ObjectKey& cluster);
  bool has_schedules(const kube::ObjectKey& cluster) const;
  std::vector<ScheduleMetrics> schedule_metrics() const;

 private:
  kube::Api& api_;
  kube::EventRecorder& events_;
  const std::function<int64_t()> now_ms_;
  const Defaults defaults_;
  mutable std::mutex mutex_;
  std::map<kube::ObjectKey, std::vector<ScheduleMetrics>> metrics_;  // by cluster; guarded by mutex_
};

}  // namespace fairlead::ops
