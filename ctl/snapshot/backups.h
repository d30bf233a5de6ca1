// The snapshot that `snapshot restore` gets from somewhere else than a plain file: a backup in a store, or a file that
// is compressed or encrypted. And the flags that all verbs for backups share.
#pragma once

#include <optional>
#include <string>

#include "ctl/backup/archive.h"
#include "ctl/backup/choice.h"
#include "ctl/backup/key.h"
#include "ctl/backup/place.h"
#include "ctl/cli/command.h"

namespace fairlead::ctl {

void add_backup_verbs(Command& snapshot);  // list, verify, prune, and the flags of save and restore for stores
void save_to_store(Context& context);      // snapshot save --to
// For `snapshot save FILE`: exits if a flag asks for encryption or a bucket, and warns about other flags of --to.
void check_flags_of_file_save(Context& c);
// Exits if the flag is given without a value, as happens with an unset shell variable.
void reject_empty(const Context& c, const std::string& flag);
void delete_backups(Context& context);  // snapshot delete
void snapshot_restore(Context& context);

Command& add_store_flags(Command& verb);
Command& add_key_flag(Command& verb);
// These end the program on errors.
backup::Place open_place(Context& context, const std::string& url);
std::optional<backup::Key> encryption_key(Context& context);

// The manifest and where the backup is, as one JSON object; indent -1: in one line.
std::string facts_json(const backup::Backup& backup, const backup::Store& store, int indent);
// The same of a snapshot without a manifest.
std::string facts_json(const std::string& location, uint64_t bytes, const std::string& sha256);
// Reads the plain snapshot at `path` for them.
Result<std::string> facts_of_file(const std::string& path, const std::string& location);

// Whether `source` is for fetch_snapshot(), and no snapshot or data directory itself.
bool must_be_fetched(const std::string& source);
// Writes the snapshot to the new file `path`, which is not synced. Returns what facts_json() says of it.
Result<std::string> fetch_snapshot(backup::Store& store, const backup::Chosen& chosen,
                                   const std::optional<backup::Key>& key, const std::string& path);

}  // namespace fairlead::ctl
