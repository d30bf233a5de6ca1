// Saves, lists, reads and prunes the backups in a Store (a bucket or directory). A backup consists of a snapshot object
// and a manifest with its metadata. An object without a manifest was left by an interrupted save.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "base/backup_key/key.h"
#include "base/backup_reason.h"
#include "base/retention.h"
#include "ctl/backup/format/manifest.h"
#include "ctl/backup/store/location.h"
#include "ctl/backup/store/store.h"

namespace fairlead::backup {

struct Backup {
  std::string object;  // the name of the snapshot object in the store
  Manifest manifest;
  std::string problem;               // why the backup cannot be restored; empty if no problem is known
  Reason reason = Reason::kDamaged;  // classifies `problem`; kUnsupported if a later release wrote the backup
  int64_t stored_at = 0;             // the object's modification time

  bool is_damaged() const { return !problem.empty() && reason == Reason::kDamaged; }
};

// Lists the backups under `dir`, oldest first. An unreadable manifest is reported in Backup::problem; the call fails
// if no manifest is readable, unless an archive can be used instead.
Result<std::vector<Backup>> list_backups(Store& store, const std::string& dir, bool has_archive = false);
// Returns the backup whose object or manifest has this name, if there is one.
Result<std::optional<Backup>> find_backup(Store& store, const std::string& name);

// Stores the snapshot that `produce` writes in a new object under `dir`, reads it back to verify it, and then writes
// the manifest. `metadata` holds the fields that are known in advance, and an estimate of the size.
using Produce = std::function<Status(Sink&)>;
Result<Backup> save_backup(Store& store, const std::string& dir, Manifest metadata, const std::optional<Key>& key,
                           const Produce& produce);

// Writes the snapshot to `to`. Calls to.finish() if the data matches the manifest, and otherwise fails with kDamaged.
Status read_backup(Store& store, const Backup& backup, const std::optional<Key>& key, Sink& to);

// Reads the object and compares it with the manifest's checksum, which needs no key. A mismatch or a read error becomes
// the backup's problem. Fails only if the store is unreachable.
Status verify_object(Store& store, Backup& backup);

// Removes the manifest first, so that an interruption cannot leave a listed backup without its data.
Status remove_backup(Store& store, const std::string& object);
// Removes leftovers of interrupted saves under `dir` that are over a day old and match `filter`. Returns their names.
using NameFilter = std::function<bool(const std::string& name)>;
Result<std::vector<std::string>> remove_leftovers(Store& store, const std::string& dir, int64_t now, bool dry_run,
                                                  const NameFilter& filter);

struct PruneResult {
  struct Item {
    Backup backup;
    std::vector<std::string> kept_by;  // the retention rules that keep it; empty if it was removed
  };
  std::vector<Item> backups;           // the intact backups, oldest first
  std::vector<Backup> damaged;         // these are never removed
  std::vector<std::string> leftovers;  // the removed objects and uploads of interrupted saves
};
// Returns the retention rules that keep each of the intact backups, which are sorted oldest first. The damaged ones do not
// count, but may show which history is current.
using KeptBy = std::function<std::vector<std::vector<std::string>>(const std::vector<Backup>& intact,
                                                                   const std::vector<Backup>& damaged)>;
KeptBy retention_by_time(const Retention& rules);
// Applies the retention rules to the backups named `name`, and calls remove_leftovers(). All retained backups are
// verified before any is removed. With `dry_run`, nothing is removed.
Result<PruneResult> prune_backups(Store& store, const std::string& dir, const std::string& name, const KeptBy& rules,
                                  int64_t now, bool dry_run);

}  // namespace fairlead::backup
