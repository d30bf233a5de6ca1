// Reconciles the FairleadBackup and FairleadBackupSchedule objects of one cluster: reads them, lets plan/backups.h
// decide what to change, and writes those changes to Kubernetes.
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
#include "operator/plan/backups/backups.h"

namespace fairlead::ops {

struct ScheduleMetrics {
  kube::ObjectKey cluster;
  std::string name;
  bool suspended = false;
  int64_t due_ms = 0;        // the first scheduled Unix time after the last successful backup
  int64_t backups = 0;       // number of the schedule's backups that have a snapshot
  int64_t stored_bytes = 0;  // total size of the schedule's backups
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
  const Defaults defaults_;  // operator-wide settings, such as the server image
  mutable std::mutex mutex_;
  std::map<kube::ObjectKey, std::vector<ScheduleMetrics>> metrics_;  // by cluster; guarded by mutex_
};

}  // namespace fairlead::ops
