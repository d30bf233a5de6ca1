// Backups in a store: saved, found, read and pruned. A backup is an object and its manifest (manifest.h); an object
// without one is what an interrupted save left.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "base/retention.h"
#include "ctl/backup/key.h"
#include "ctl/backup/manifest.h"
#include "ctl/backup/place.h"
#include "ctl/backup/store.h"

namespace fairlead::backup {

struct Backup {
  std::string object;  // its name in the store
  Manifest manifest;
  std::string problem;  // why it cannot be restored, as far as names and sizes tell; empty: nothing
};

// All below a folder; the newest last.
Result<std::vector<Backup>> list_backups(Store& store, const std::string& folder);
// The one whose object or manifest has this name; none if there is none.
Result<std::optional<Backup>> find_backup(Store& store, const std::string& name);

// What a URL names: one backup, an object of another tool (then `backup` is empty), or of a folder the newest good one.
struct Chosen {
  std::string object;
  std::optional<Backup> backup;
};
// `name`: of the backups in the folder; empty where they have one name. kNotFound, kInvalidArgument: what else there
// is.
Result<Chosen> choose_backup(const Place& place, const std::string& name);
// Writes the snapshot in it. Of another tool's object only its form is checked: the rest is the snapshot's own
// checksum.
Status read_chosen(Store& store, const Chosen& chosen, const std::optional<Key>& key, Sink& to);

// The snapshot that `produce` writes goes to a new object below `folder`. It is read back whole and compared before its
// manifest is written. `facts`: what is known of it without reading it.
using Produce = std::function<Status(Sink&)>;
Result<Backup> save_backup(Store& store, const std::string& folder, Manifest facts, const std::optional<Key>& key,
                           const Produce& produce);

// Writes the snapshot, and fails with kDamaged unless all that the manifest says is true. `to` is finished only then.
Status read_backup(Store& store, const Backup& backup, const std::optional<Key>& key, Sink& to);

struct Pruned {
  struct Item {
    Backup backup;
    std::vector<std::string> kept_by;  // rules; none: removed
  };
  std::vector<Item> backups;           // good ones; the newest last
  std::vector<Backup> damaged;         // not touched
  std::vector<std::string> left_over;  // objects and uploads of saves that did not end: removed
};
// Of one name, in its folder. What saves left behind goes if it is older than a day. With `dry` nothing is removed.
Result<Pruned> prune_backups(Store& store, const std::string& folder, const std::string& name, const Retention& rules,
                             int64_t now, bool dry);

}  // namespace fairlead::backup
