// --fairlead-termination-log: why the server failed, in a form that programs read (docs/formats/exit-reason.md).
#pragma once

#include "base/status.h"
#include "server/config/options.h"

namespace fairlead::server {

// Does nothing without the flag.
void write_exit_reason(const Options& options, const Status& failure);

}  // namespace fairlead::server
