// Registers the commands for snapshot files and data directories.
#pragma once

#include "ctl/cli/command.h"

namespace fairlead::ctl {

// For files and data directories: etcdutl's. What else such a verb needs under the program's name is given to `dress`.
using Dress = std::function<void(Command& verb)>;
void add_snapshot_file_verbs(Command& snapshot, const Dress& dress);  // status, restore
void add_hashkv_verb(Command& root, const Dress& dress);
void add_offline_defrag_verb(Command& root, const Dress& dress);
void add_migrate_verb(Command& root, const Dress& dress);
void defrag_directory(Context& context);  // with --data-dir
void save_directory(Context& context);    // likewise

}  // namespace fairlead::ctl
