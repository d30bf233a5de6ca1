// The manifest, which holds a backup's metadata, and the names of a backup's two objects:
//
//   PREFIX/NAME/20261220T223455Z-r1234.db.zst[.enc]   the snapshot
//   PREFIX/NAME/20261220T223455Z-r1234.db.zst[.enc].json   the manifest, written once the snapshot was read back
//
// docs/formats/backup.md describes the format.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "base/status.h"
#include "base/timeline/ancestry.h"

namespace fairlead::backup {

constexpr int64_t kManifestFormat = 1;
constexpr size_t kNoteBytesMax = 1024;
constexpr std::string_view kManifestSuffix = ".json";

struct Manifest {
  std::string name;  // shared by a cluster's backups (--name)
  uint64_t cluster_id = 0;
  int64_t revision = 0;        // the snapshot is at this revision or a slightly later one
  int64_t created = 0;         // Unix seconds
  int64_t created_millis = 0;  // within that second
  Ancestry ancestry;           // empty for etcd, and below feature level 8
  bool confirmed = true;       // A quorum of a primary has confirmed the revision. The field is called "primary".
  // What the cluster had. These are 0 for etcd and for earlier releases.
  uint64_t keys = 0, users = 0;
  bool has_v2_writes = false;
  std::string server_version;
  uint64_t snapshot_bytes = 0;  // before compression and encryption
  std::string snapshot_sha256;  // hashes are in hex
  uint64_t object_bytes = 0;    // as stored
  std::string object_sha256;
  std::string compression = "zstd";
  std::string encryption;  // the cipher's name; empty if not encrypted
  std::string key_id;      // the encryption key's fingerprint; empty if not encrypted
  std::string note;        // --note
};

std::string to_json(const Manifest& manifest);
// Fails with kDamaged, or with kUnsupported for a newer format.
Result<Manifest> parse_manifest(std::string_view text);

// The record of a timeline, which an archiver writes before its first base backup. Errors are those of parse_manifest().
std::string timeline_to_json(const Ancestry& ancestry);
Result<Ancestry> parse_timeline(std::string_view text);

std::string object_name(const Manifest& manifest);  // returns the snapshot's name without "PREFIX/NAME/"
bool is_object_name(std::string_view name);         // whether object_name() can return this name
// Parses the time and the revision from an object's name, for backups whose manifest is unreadable.
Manifest manifest_from_name(const std::string& name);
std::string object_of(const std::string& name);  // strips the manifest suffix, if there is one
// Returns why `name` is not a valid backup name, or "". The name is used as a directory name.
std::string backup_name_error(std::string_view name);

}  // namespace fairlead::backup
