// Resets an unused single-member cluster when the --initial-* flags now describe a different cluster. This happens when
// a package starts the service with default flags before it is configured.
//
// The files are removed only if the member's log holds the complete history and contains no client write. An
// interrupted reset resumes at the next start. It blocks, and must run before the node opens the data directory.
#pragma once

#include "server/config/options.h"
#include "server/node/config.h"

namespace fairlead::server {

// Returns true if the data directory was reset.
Result<bool> rebootstrap(const io::World& world, const Options& options, const node::Config& config);

}  // namespace fairlead::server
