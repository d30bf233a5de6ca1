// --result-file: what became of the command, for programs: one JSON object in a file of 4096 bytes at most, as
// Kubernetes reads it from /dev/termination-log. Success has the facts, a failure {"reason": ..., "message": ...}; the
// reasons are those of backup/reason.h.
#pragma once

#include <string>

#include "ctl/backup/reason.h"
#include "ctl/cli/command.h"

namespace fairlead::ctl {

// From here on each failure of the program is written. `reason`: of those that say none themselves.
// SIGTERM then ends the program at once, with code 143.
void begin_result(Context& context, backup::Reason reason);
bool wants_result();
// Adds "noData" to the result: whether the folder to restore from certainly holds no key.
void note_no_data(bool no_data);
void write_result(const std::string& json);  // only where a file was asked for
// Called by fail(). With a result file it also says why and what to do (exit.h).
void note_failure(int code, const std::string& message);
// Ends the program, with the exit code of the reason.
[[noreturn]] void fail_backup(const Status& status);
// The same where a result file was asked for; else with `code`, which scripts know from etcd's tools.
[[noreturn]] void fail_as(backup::Reason reason, int code, const std::string& message);

}  // namespace fairlead::ctl
