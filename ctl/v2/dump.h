// Converts a v2 dump, the JSON of GET /v2/keys/...?recursive=true, to v3 keys and leases.
//
// In v2, a key and each of its parent directories can have a TTL. The one that expires first determines the key's
// lease. The lease ID is derived from that key or directory, so a repeated import reuses the lease.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "base/status.h"
#include "ctl/client/changes.h"

namespace fairlead::ctl::v2 {

struct Dump {
  std::vector<Change> puts;           // sorted by key
  std::map<int64_t, int64_t> leases;  // ID to TTL in seconds
  size_t expired = 0;                 // keys whose TTL had run out when the dump was made
  std::vector<std::string> empty_directories;
  std::vector<std::string> mangled;  // keys with U+FFFD, which replaces invalid UTF-8 in v2's JSON
};

// `file` is the dump's content in UTF-8 or UTF-16. `prefix` is prepended to each key. Fails with kInvalidArgument.
Result<Dump> read_dump(std::string_view file, std::string_view prefix);

}  // namespace fairlead::ctl::v2
