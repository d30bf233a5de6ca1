// The settings and limits of the discovery service (docs/discovery-service.md).
#pragma once

#include <cstddef>
#include <string>

#include "server/io/io.h"

namespace fairlead::discovery_service {

// Servers that start at the same moment all register before they learn that the cluster is full.
constexpr size_t kSpareEntriesMax = 64;  // per token, in addition to the cluster size
constexpr size_t kEntryBytesMax = 1024;
constexpr size_t kMemberIdBytesMax = 64;

struct Options {
  bool dedicated = false;  // `fairlead discovery`: the client port does not serve the rest of the API
  std::string url;         // Has no trailing slash. If empty, the request's scheme and host are used.
  io::Nanos token_ttl = 7 * 24 * 3600 * io::kSecond;
  size_t tokens_max = 10'000;
  size_t size_max = 9;  // the largest cluster size that a token may have

  // These limits apply per member.
  size_t writes_max = 1024;  // proposed but not yet applied
  size_t waits_max = 10'000;  // open long polls and watches
  size_t waits_per_token_max = 256;
  io::Nanos wait_time_max = 600 * io::kSecond;  // Frees the waits of dead clients; live clients retry.
};

}  // namespace fairlead::discovery_service
