// Registers the commands status, top and doctor.
#pragma once

#include "ctl/cli/command.h"

namespace fairlead::ctl {

void add_status_verb(Command& root);
void add_top_verb(Command& root);
void add_doctor_verb(Command& root);

}  // namespace fairlead::ctl
