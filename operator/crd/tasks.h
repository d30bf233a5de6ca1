// JSON mappings (see fields.h) of the custom resources FairleadOperation (plan::Request), FairleadBackup,
// FairleadBackupSchedule and FairleadRestore. They omit conditions and Job settings, which the controller handles.
#pragma once

#include "operator/crd/fields.h"
#include "operator/plan/backups/backups.h"

namespace fairlead::crd {

// These map a complete object, and are only used for reading.
void map_fields(Fields& f, plan::Request& q);
void map_fields(Fields& f, plan::Backup& b);
void map_fields(Fields& f, plan::Schedule& s);
void map_fields(Fields& f, plan::RestoreRequest& q);

void map_fields(Fields& f, plan::Snapshot& s);
void map_fields(Fields& f, plan::BackupStatus& s);
void map_fields(Fields& f, plan::ScheduleStatus& s);

// Parses one of the four resources. An invalid field keeps its default, so that it cannot block reconciliation.
template <typename Task>
Task read_task(const json& object) {
  Task task;
  Status ignored;
  Fields f(object, &ignored);
  f.field("metadata.name", task.name);
  f.field("metadata.uid", task.uid);
  f.field("metadata.resourceVersion", task.resource_version);
  map_fields(f, task);
  return task;
}

}  // namespace fairlead::crd
