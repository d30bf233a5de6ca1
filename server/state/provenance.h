// The replicated records of where a cluster's data came from, and of who copies it. docs/formats/timelines.md specifies them.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>

#include "base/status.h"
#include "base/timeline/ancestry.h"

namespace fairlead::state {

constexpr std::string_view kAncestryRecordId = "ancestry";
constexpr std::string_view kReadersRecordId = "readers";

// What a data directory records about the source of its data.
struct Provenance {
  Ancestry ancestry = {};
  // These are not 0 if the members were restored. They must be equal on all of them.
  uint64_t restored_hash = 0;
  int64_t restored_revision = 0;
  bool imported = false;  // The members were etcd's.

  uint64_t timeline() const { return ancestry.timeline(); }
};
std::string encode_provenance(const Provenance& provenance);
Result<Provenance> decode_provenance(std::string_view bytes);

// The standbys and archivers that read a primary's changes, with the Unix time in ms at which each was last seen.
using Readers = std::map<std::string, int64_t, std::less<>>;
constexpr size_t kReadersMax = 16;
constexpr size_t kReaderNameBytesMax = 256;
constexpr int64_t kReaderRetentionMs = int64_t{7} * 24 * 3600 * 1000;
void add_reader(Readers& readers, const std::string& name, int64_t seen_ms);
std::string encode_readers(const Readers& readers);
Result<Readers> decode_readers(std::string_view bytes);

}  // namespace fairlead::state
