// Registers the commands for snapshot files and data directories.
#pragma once

#include "ctl/cli/command.h"

namespace fairlead::ctl {

// These commands come from etcdutl. `customize` adds the flags that differ between running as etcdutl and fairleadctl.
using Customize = std::function<void(Command& verb)>;
void add_snapshot_status_verb(Command& snapshot, const Customize& customize);
void add_hashkv_verb(Command& root, const Customize& customize);
void add_offline_defrag_verb(Command& root, const Customize& customize);
void add_migrate_verb(Command& root, const Customize& customize);
void defrag_directory(Context& context);  // defrag --data-dir
void save_directory(Context& context);    // snapshot save --data-dir

}  // namespace fairlead::ctl
