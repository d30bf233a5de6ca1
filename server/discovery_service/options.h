// The settings and limits of the discovery service (docs/discovery-service.md).
#pragma once

#include <cstddef>
#include <string>

#include "server/io/io.h"

namespace fairlead::discovery_service {

// Servers that start at the same moment all register before they learn that the cluster is full.
constexpr size_t kSpareEntriesMax = 64;  // of a token, beyond its size
constexpr size_t kEntryBytesMax = 1024;
constexpr size_t kMemberIdBytesMax = 64;

struct Options {
  bool dedicated = false;  // `fairlead discovery`: the client port does not serve the rest of the API
  std::string url;         // without a slash at the end; empty: scheme and host of the request
  io::Nanos token_ttl = 7 * 24 * 3600 * io::kSecond;
  size_t tokens_max = 10'000;
  size_t size_max = 9;

  // Of one member.
  size_t writes_max = 1024;  // that are not applied yet
  size_t waits_max = 10'000;
  size_t waits_per_token_max = 256;
  io::Nanos wait_time_max = 600 * io::kSecond;  // frees the place of a client that has vanished; others ask again
};

}  // namespace fairlead::discovery_service
