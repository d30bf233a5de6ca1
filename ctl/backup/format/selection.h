// Selects the snapshot that a URL refers to: one backup, one object written by another tool, or the newest backup in a
// directory. A directory without Fairlead backups is searched for full snapshots of etcd-backup-restore.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "ctl/backup/format/backups.h"

namespace fairlead::backup {

constexpr std::string_view kAnyName = "*";

struct Candidate {
  std::string object;            // the object's name in the store
  std::optional<Backup> backup;  // empty if another tool wrote the object
  bool known_damaged = false;    // the directory listing already shows that it is damaged
};

// Returns the candidates, newest first; at least one is not known to be damaged. `name` is the --name that they were
// saved with, or kAnyName. It may be empty if all backups have the same name. Fails with kNotFound or kInvalidArgument.
// Beside an archive, it also returns a list that has no usable backup.
Result<std::vector<Candidate>> candidates(const Location& location, const std::string& name, bool has_archive = false);
// Returns the newest candidate that is not known to be damaged, without reading its data.
Result<Candidate> choose_backup(const Location& location, const std::string& name);

// Extracts the Unix time from an object name that etcd-backup-restore wrote: Full-<revision>-<revision>-<time>[.gz].
std::optional<int64_t> full_snapshot_time(const std::string& object);

// Writes the unpacked snapshot to `to`. If another tool wrote it, the caller must verify its trailing checksum.
Status read_candidate(Store& store, const Candidate& chosen, const std::optional<Key>& key, Sink& to);

}  // namespace fairlead::backup
