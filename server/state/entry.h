// The envelope around everything that node puts into a log entry: kind u8 | proposer u64 | request id u64 | payload.
// The kind's number is format. A new kind is proposed only from the feature level on that brings it (feature_level.h):
// a program that does not know it ends.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "base/bytes.h"
#include "base/codec.h"
#include "base/ids.h"
#include "base/status.h"
#include "server/raft/types.h"
#include "server/state/operation.h"

namespace fairlead::state {

enum EntryKind : uint8_t {
  kEntryCommand = 1,     // payload: mvcc::encode_command
  kEntryAttributes = 2,  // payload: encode_member of the proposer
  kEntryAs = 3,          // a command in the name of a user: user, auth revision, then as kEntryCommand
  kEntryAuth = 4,        // a change of users, roles or the auth setting
  kEntryAlarm = 5,       // raises or clears an alarm
  kEntryVersion = 6,     // cluster version, downgrade
  kEntryProbe = 7,       // changes nothing: proves that the cluster takes writes
  // 8 is not used: what is left of leases is a command
  // A change of the members (encode_change). Where it changes who votes or learns, the envelope is the context of a
  // Raft configuration entry; else it is an entry like any other.
  kEntryMembers = 9,
  kEntryFeatureLevel = 10,  // raises the feature level; payload: encode_feature_level
  kEntryTerm = 11,          // names the leader of its term; payload: u64 random number of the leader's start. Level 1
  kEntryV2 = 12,            // payload: v2::encode_command. Level 3
  kEntryMemory = 13,        // payload: u64 bytes of memory that the proposer has. Level 5
  kEntryPurge = 14,         // frees the keys that a compacted revision deleted; payload: i64 revision. Level 5
  kEntryRole = 15,          // payload: encode_role_change. Level 7
  kEntryBatch = 16,         // payload: encode_batch_entry. Level 7
  kEntryTimeline = 17,      // the first timeline; payload: encode_provenance. Level 8
  kEntryRecovery = 18,      // a timeline after --force-new-cluster; payload: Ancestry::encode of it alone. Level 8
  kEntryAncestryRole = 19,  // payload: length, Ancestry::encode of the source | encode_role_change. Level 8
  kEntryReaders = 20,       // payload: encode_readers of those that were seen. Level 8
};

struct Envelope {
  uint8_t kind = 0;
  MemberId proposer;
  uint64_t request = 0;
  std::string_view payload;
};

constexpr size_t kEnvelopeBytes = 17;

inline void append_envelope(std::string& out, uint8_t kind, MemberId proposer, uint64_t request) {
  put_fixed<uint8_t>(out, kind);
  put_fixed(out, proposer.value);
  put_fixed(out, request);
}

inline Result<Envelope> decode_envelope(std::string_view in) {
  if (in.size() < kEnvelopeBytes) return data_loss("a log entry is too short to contain its header");
  Envelope e;
  e.kind = static_cast<uint8_t>(in[0]);
  e.proposer = MemberId(load_fixed<uint64_t>(in.data() + 1));
  e.request = load_fixed<uint64_t>(in.data() + 9);
  e.payload = in.substr(kEnvelopeBytes);
  return e;
}

inline bool is_of_kind(EntryKind kind, const raft::Entry& entry) {
  return entry.type == raft::EntryType::kNormal && !entry.data.empty() &&
         static_cast<uint8_t>(entry.data.data()[0]) == kind;
}

inline std::optional<Envelope> envelope_if(EntryKind kind, const raft::Entry& entry) {
  if (!is_of_kind(kind, entry)) return std::nullopt;
  Result<Envelope> envelope = decode_envelope(entry.data.view());
  return envelope.is_ok() ? std::optional(*envelope) : std::nullopt;
}

// Its name in metrics. Command kinds are mvcc's first byte, in the order of Operation from 1 on.
inline Operation operation_of(uint8_t kind, std::string_view payload) {
  if (kind == kEntryAttributes) return kOpMemberAttributes;
  if (kind == kEntryV2) return kOpV2;
  if (kind != kEntryCommand || payload.empty()) return kOpUnknown;
  auto command = static_cast<uint8_t>(payload[0]);
  return command >= 1 && command <= kOpLeaseCheckpoint + 1 ? static_cast<Operation>(command - 1) : kOpUnknown;
}

}  // namespace fairlead::state
