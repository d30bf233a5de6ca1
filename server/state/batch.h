// A batch of the change stream: whole revisions, a compaction and metadata changes, which a standby applies atomically.
// docs/formats/change-stream.md specifies the encoding. The structs hold views of the encoded bytes.
#pragma once

#include <array>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "server/mvcc/keyspace.h"

namespace fairlead::state {

// The kinds of unversioned records that are copied to a standby, in ascending order.
inline constexpr std::array kMetadataKinds = {
    mvcc::SideKind::kLease,  mvcc::SideKind::kAuth,    mvcc::SideKind::kUser,        mvcc::SideKind::kRole,
    mvcc::SideKind::kV2Node, mvcc::SideKind::kV2Event, mvcc::SideKind::kHistoryLimit};
constexpr uint64_t kind_bit(mvcc::SideKind kind) {
  return static_cast<unsigned>(kind) < 64 ? uint64_t{1} << static_cast<unsigned>(kind) : 0;
}
constexpr uint64_t kAuthKinds =
    kind_bit(mvcc::SideKind::kAuth) | kind_bit(mvcc::SideKind::kUser) | kind_bit(mvcc::SideKind::kRole);
constexpr uint64_t kV2Kinds = kind_bit(mvcc::SideKind::kV2Node) | kind_bit(mvcc::SideKind::kV2Event);
constexpr uint64_t kAllMetadataKinds =
    kAuthKinds | kV2Kinds | kind_bit(mvcc::SideKind::kLease) | kind_bit(mvcc::SideKind::kHistoryLimit);

struct Batch {
  int64_t revision = 1;  // after the batch
  int64_t compact_revision = -1;
  int64_t base_revision = 0;
  uint64_t source_index = 0;    // not 0 if the batch ends at a consistent point
  uint64_t replaced_kinds = 0;  // Records of these kinds are deleted unless `metadata` has them.
  std::string_view records = {};
  std::string_view metadata = {};
};
std::string encode_batch(const Batch& batch);
Result<Batch> decode_batch(std::string_view bytes);

// Appends a metadata change. A missing payload deletes the record.
void append_metadata(std::string& out, mvcc::SideKind kind, std::string_view id,
                     std::optional<std::string_view> payload);

// The payload of a log entry with a batch, or with a fragment of one.
struct BatchEntry {
  uint64_t replicator = 0;
  uint64_t sequence = 0;
  bool more = false;
  int64_t source_revision = 0;
  int64_t source_time_ms = 0;
  std::string_view bytes = {};
};
std::string encode_batch_entry(const BatchEntry& entry);
std::optional<BatchEntry> decode_batch_entry(std::string_view payload);

using MetadataChanges = std::map<std::pair<mvcc::SideKind, std::string>, std::optional<std::string_view>>;

// These decode the parts of a batch, and reject anything that would leave the keyspace invalid.
Result<std::vector<mvcc::KeyRecord>> checked_records(const Batch& batch, const mvcc::Keyspace& keyspace);
Result<MetadataChanges> checked_metadata(const Batch& batch, const mvcc::SideTable& current, uint64_t v2_index);

}  // namespace fairlead::state
