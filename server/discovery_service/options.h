// Settings of the discovery service, where a new cluster's members register under a token (docs/discovery.md).
#pragma once

#include <cstddef>
#include <string>

#include "server/io/io.h"

namespace fairlead::discovery_service {

// The number of registrations that a token accepts beyond its cluster size. Extra registrations occur when servers
// start at the same moment and register before they learn that the cluster is full.
constexpr size_t kSpareEntriesMax = 64;
constexpr size_t kEntryBytesMax = 1024;
constexpr size_t kMemberIdBytesMax = 64;

struct Options {
  bool dedicated = false;  // set by `fairlead discovery`: the client port serves only discovery, not etcd's API
  std::string url;         // base of token URLs, without a trailing slash; if empty, the request's scheme and host
  io::Nanos token_ttl = 7 * 24 * 3600 * io::kSecond;
  size_t tokens_max = 10'000;
  size_t size_max = 9;  // the largest cluster size that a token may have

  // These limits apply to each member of the cluster that hosts the service.
  size_t writes_max = 1024;   // proposed but not yet applied
  size_t waits_max = 10'000;  // open long polls and watches
  size_t waits_per_token_max = 256;
  io::Nanos wait_time_max = 600 * io::kSecond;  // A long poll or watch ends after this time; live clients retry.
};

}  // namespace fairlead::discovery_service
