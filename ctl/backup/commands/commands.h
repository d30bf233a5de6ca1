// Declares the backup commands ("verbs") and their shared helpers: flags, JSON results, and fetching a snapshot from a
// store (a bucket or directory of backups) or from a compressed or encrypted file.
#pragma once

#include <nlohmann/json_fwd.hpp>
#include <optional>
#include <string>

#include "base/backup_key/key.h"
#include "ctl/backup/format/backups.h"
#include "ctl/backup/format/selection.h"
#include "ctl/backup/store/location.h"
#include "ctl/cli/command.h"
#include "ctl/stream/clock.h"

namespace fairlead::ctl {

class Client;

void add_restore_verb(Command& snapshot);  // with etcdutl's flags
void add_archive_verb(Command& snapshot);
void add_backup_verbs(Command& snapshot);  // also adds the backup flags to save and restore
void save_to_store(Context& context);      // snapshot save --to
// For `snapshot save FILE`: exits if a flag asks for encryption or a bucket, and warns about flags that need --to.
void check_file_save_flags(Context& c);
void check_save_flags(const Context& c);  // for --to: exits if the name, the key or an S3 flag is invalid
// Warns if the member has no quorum, or if its cluster is demoted or is a standby that lags far behind its source.
void warn_if_cluster_is_behind(Client& client);
// Exits if the flag is given without a value, as happens with an unset shell variable.
void reject_empty(const Context& c, const std::string& flag);

// These run `snapshot list`, `verify`, `prune` and `delete`.
void list_store(Context& context);
void verify_store(Context& context);
void prune_store(Context& context);
void delete_backups(Context& context);

Command& add_store_flags(Command& verb);  // adds the S3 connection flags and --result-file
Command& add_key_flag(Command& verb);     // adds --encryption-key-file
Command& add_save_flags(Command& verb);   // adds both, and server-side encryption
// These functions exit the program on an error.
backup::Location open_location(Context& context, const std::string& url);
backup::Location location_argument(Context& context, const char* verb);
backup::Location existing_location(Context& context, const char* verb);  // The same, but a directory must exist.
std::optional<backup::Key> encryption_key(Context& context);

std::string one_line(const nlohmann::ordered_json& json);  // replaces invalid UTF-8
// Returns the backup's manifest (its metadata file) and location as one JSON object. An indent of -1 gives one line.
std::string metadata_json(const backup::Backup& backup, const backup::Store& store, int indent);
// Returns the metadata JSON for a snapshot that has no manifest.
std::string metadata_json(const std::string& location, uint64_t bytes, const std::string& sha256);
// Computes metadata_json() by reading the uncompressed, unencrypted snapshot at `path`.
Result<std::string> file_metadata_json(const std::string& path, const std::string& location);

// Returns whether `source` needs fetch_snapshot(), because it is neither a plain snapshot nor a data directory.
bool must_be_fetched(const std::string& source);
// Writes the snapshot to the new file `path`, without syncing it. Returns its metadata_json().
Result<std::string> fetch_snapshot(backup::Store& store, const backup::Candidate& chosen,
                                   const std::optional<backup::Key>& key, const std::string& path);

}  // namespace fairlead::ctl
