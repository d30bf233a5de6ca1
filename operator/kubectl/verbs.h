// The commands of `kubectl fairlead`. Results go to standard output; progress, prompts and errors to standard error.
#pragma once

#include "base/status.h"
#include "operator/kubectl/options.h"

namespace fairlead::kubectl {

struct Target;  // the API server connection and the FairleadCluster to act on
using Verb = Result<Exit>(const Target& target, const Options& options);

Verb status, why, members;                          // show.cc; `why` explains what the operator is doing
Verb backup, restore, move_leader, recover_quorum;  // tasks.cc
Verb switchover, promote, drill, reseed, backups;   // tasks.cc
Verb hibernate;                                     // hibernate.cc: stops all members and keeps their volumes
Verb report;                                        // report.cc: collects diagnostics in an archive
Verb ui;                                            // ui.cc: opens the web console

// Connects, finds the cluster and runs the command on it (target.cc).
Result<Exit> run(Verb* verb, const Options& options);

}  // namespace fairlead::kubectl
