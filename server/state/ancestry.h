// The ancestry of a cluster's data: its timeline, and the timelines that it was derived from.
//
// A timeline is one sequence of revisions. A new one starts whenever two clusters could continue from the same data,
// for example at a restore. docs/formats/timelines.md specifies the encoding.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "base/status.h"

namespace fairlead::state {

constexpr std::string_view kAncestryRecordId = "ancestry";
constexpr std::string_view kReadersRecordId = "readers";
constexpr size_t kAncestryMax = 64;

// Why a timeline was started.
enum class Origin : uint8_t {
  kUnknown = 0,  // The cluster had data before ancestry was recorded.
  kCreated = 1,  // The cluster started empty.
  kRestore = 2,
  kSwitchover = 3,
  kForcedPromotion = 4,
  kDrill = 5,
  kQuorumRecovery = 6,
  kImport = 7,  // of an etcd data directory
};
std::string_view origin_name(Origin origin);
Origin parse_origin(std::string_view name);  // returns kUnknown for other names

struct Branch {
  uint64_t id = 0;  // 0 in a restored directory, until the first leader chooses it
  Origin origin = Origin::kUnknown;
  int64_t branch_revision = 0;  // the last revision that it took from its parent
  int64_t start_revision = 0;   // the same, plus a revision bump
  int64_t began_ms = 0;         // Unix time on its first leader, or 0 if that was not recorded
  bool operator==(const Branch&) const = default;
};

// Oldest first. Each timeline is the parent of the next, and the last is the cluster's own.
using Ancestry = std::vector<Branch>;
inline uint64_t timeline_of(const Ancestry& ancestry) { return ancestry.empty() ? 0 : ancestry.back().id; }
// The data of a drill stays test data through later failovers. Only a restore makes it an ordinary history.
bool is_drill(const Ancestry& ancestry);
void add_branch(Ancestry& ancestry, const Branch& branch);  // drops the oldest timeline at the limit
std::string encode_ancestry(const Ancestry& ancestry);
Result<Ancestry> decode_ancestry(std::string_view bytes);

// What a data directory records about the source of its data.
struct Provenance {
  Ancestry ancestry = {};
  // These are not 0 if the members were restored. They must be equal on all of them.
  uint64_t restored_hash = 0;
  int64_t restored_revision = 0;
  bool imported = false;  // The members were etcd's.

  uint64_t timeline() const { return timeline_of(ancestry); }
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
