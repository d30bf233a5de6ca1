// Registers the commands status, top, doctor, usage, history, audit and check migration.
#pragma once

#include "ctl/cli/command.h"

namespace fairlead::ctl {

void add_status_verb(Command& root);
void add_top_verb(Command& root);
void add_doctor_verb(Command& root);
void add_usage_verb(Command& root);
void add_history_verb(Command& root);
void add_audit_verb(Command& root);
void add_check_migration_verb(Command& check);

}  // namespace fairlead::ctl
