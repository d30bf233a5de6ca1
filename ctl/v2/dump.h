// A v2 dump, the JSON of GET /v2/keys/...?recursive=true, as keys and leases of v3. Pure.
//
// A key gets the lease of the node that expires first among itself and its directories. A lease's ID follows from that
// node, so a repeated import finds the lease again.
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
  std::vector<std::string> mangled;  // keys with U+FFFD, which v2's JSON has for bytes that are no UTF-8
};

// `file` as it was saved (base/text_file.h). Errors: kInvalidArgument, with what is wrong.
Result<Dump> read_dump(std::string_view file, std::string_view prefix);

}  // namespace fairlead::ctl::v2
