// Checks the quotas, the limits files and the audit logs of all members.
#pragma once

#include "server/diagnosis/findings.h"

namespace fairlead::diagnosis {

// Adds nothing for a cluster that uses none of them.
void check_limits_and_audit(const Survey& survey, Findings& out);
void check_failing_audit_logs(const Survey& survey, Findings& out);

}  // namespace fairlead::diagnosis
