// What is known of a backup without reading it, and how its two objects are called:
//
//   PREFIX/NAME/20261220T223455Z-r1234.db.zst[.enc]   the snapshot
//   PREFIX/NAME/20261220T223455Z-r1234.db.zst[.enc].json   the manifest, written once the snapshot was read back
//
// The format: docs/formats/backup.md. Pure functions of their arguments. Threads: any.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "base/status.h"

namespace fairlead::backup {

constexpr int64_t kManifestFormat = 1;
constexpr std::string_view kManifestSuffix = ".json";

struct Manifest {
  std::string name;
  uint64_t cluster_id = 0;
  int64_t revision = 0;  // the snapshot holds it, and maybe a few more
  int64_t created = 0;   // Unix seconds
  std::string server_version;
  uint64_t snapshot_bytes = 0;
  std::string snapshot_sha256;  // hexadecimal, as all of these
  uint64_t object_bytes = 0;
  std::string object_sha256;
  std::string compression = "zstd";
  std::string encryption;  // empty: none
  std::string key_id;      // likewise
};

std::string to_json(const Manifest& manifest);
// kDamaged, and kUnsupported for a format that is newer than this program.
Result<Manifest> parse_manifest(std::string_view text);

std::string rfc3339(int64_t seconds);  // "2026-12-20T22:34:55Z"

std::string object_name(const Manifest& manifest);  // without folders
bool is_object_name(std::string_view name);         // likewise: what object_name() makes
// Time and revision as an object's name has them: all that is known where the manifest cannot be read.
Manifest facts_of_name(const std::string& name);
std::string object_of(const std::string& name);  // of a manifest; any other name stays
// "" or why this cannot be the name of backups: it is a folder.
std::string unfit_name(std::string_view name);

}  // namespace fairlead::backup
