// A member that ran before anybody told it its cluster, as a service does that starts when its package is installed: it
// made a cluster of its own. While nobody ever wrote to it, its initial-* settings still count: where they name another
// cluster now, its files are removed, and this start is a first one.
//
// Only a cluster of one, whose own log tells the whole history. Cut short, it goes on at the next start.
// Blocking, before the node opens the directory.
#pragma once

#include "server/config/options.h"
#include "server/node/config.h"

namespace fairlead::server {

// True: the directory is empty now.
Result<bool> rebootstrap(const io::World& world, const Options& options, const node::Config& config);

}  // namespace fairlead::server
