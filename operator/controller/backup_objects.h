// Converts FairleadBackups and FairleadBackupSchedules between JSON and the structs of the operator's decision logic.
#pragma once

#include "operator/kube/object.h"
#include "operator/plan/backups/backups.h"

namespace fairlead::ops {

plan::Backup backup_to_plan(const kube::Json& backup);
plan::Schedule schedule_to_plan(const kube::Json& schedule, int64_t now_ms);
// Returns when the next backup is due, counting from the last successful backup. An invalid schedule is always due.
int64_t backup_due_ms(const kube::Json& schedule);

// These build a new status. Transition times of unchanged conditions are copied from the existing object.
kube::Json status_json(const kube::Json& backup, const plan::BackupStatus& status, int64_t now_ms);
kube::Json status_json(const kube::Json& schedule, const plan::ScheduleStatus& status, int64_t now_ms);
// Builds the FairleadBackup for one run of a schedule.
kube::Json scheduled_backup_object(const kube::Json& schedule, const plan::CreateScheduledBackup& action);

}  // namespace fairlead::ops
