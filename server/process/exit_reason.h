// Writes the reason for a fatal error to --fairlead-termination-log as JSON (docs/formats/exit-reason.md).
#pragma once

#include "base/status.h"
#include "server/config/options.h"

namespace fairlead::server {

// Does nothing without the flag.
void write_exit_reason(const Options& options, const Status& failure);

}  // namespace fairlead::server
