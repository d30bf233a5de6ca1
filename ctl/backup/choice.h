// Which snapshot a URL means: one backup, one object of another tool, or the newest in a folder. A folder without
// backups of ours may hold full snapshots of etcd-backup-restore. Errors: those of reason.h. Threads: one at a time.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "ctl/backup/archive.h"

namespace fairlead::backup {

constexpr std::string_view kAnyName = "*";

struct Chosen {
  std::string object;
  std::optional<Backup> backup;  // empty: another tool's
  bool unfit = false;            // found in a folder, whose listing shows that it is damaged
};

// The newest first; at least one is not unfit. `name`: of the backups; empty where they have one name, or kAnyName.
// kNotFound and kInvalidArgument say what else there is.
Result<std::vector<Chosen>> candidates(const Place& place, const std::string& name);
Result<Chosen> choose_backup(const Place& place, const std::string& name);  // the first that is not unfit

// Unix seconds, if this is named as a full snapshot of etcd-backup-restore: Full-<revision>-<revision>-<time>[.gz].
std::optional<int64_t> full_snapshot_time(const std::string& object);

// Writes the snapshot in it. Of another tool's object only its form is checked: the rest is the snapshot's own
// checksum.
Status read_chosen(Store& store, const Chosen& chosen, const std::optional<Key>& key, Sink& to);

}  // namespace fairlead::backup
