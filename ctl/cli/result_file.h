// Implements --result-file, which reports a command's outcome as one JSON object of at most 4096 bytes, the limit of
// Kubernetes' /dev/termination-log. A failure is {"reason": ..., "message": ...}, with a reason from backup/reason.h.
#pragma once

#include <string>

#include "base/backup_reason.h"
#include "ctl/cli/command.h"

namespace fairlead::ctl {

// After this call every failure is written to the file, with `reason` as the default reason, and SIGTERM makes the
// program exit immediately with code 143.
void begin_result(Context& context, backup::Reason reason);
bool wants_result();  // whether --result-file is set
// Adds "noData" to the result: true if the source of a restore is known to contain no keys.
void record_no_data(bool no_data);
void write_result(const std::string& json);  // does nothing without --result-file
// Called on a fatal error. Writes the message and any advice for the user to the result file, if there is one.
void record_failure(int code, const std::string& message);
// Exits with the code that corresponds to the status's reason.
[[noreturn]] void fail_backup(const Status& status);
// Exits like fail_backup() if --result-file is set, and otherwise with `code`, for compatibility with etcd's tools.
[[noreturn]] void fail_as(backup::Reason reason, int code, const std::string& message);

}  // namespace fairlead::ctl
