#include "server/state/memory.h"

#include "base/codec.h"

namespace fairlead::state {

// e2e/memory checks these figures against real processes.
DataMemory data_memory(const mvcc::KeyspaceStats& index, const mvcc::SideTotals& metadata) {
  using Kind = mvcc::SideKind;
  constexpr uint64_t kTombstoneBytes = 36;  // in the history, the tail and the checkpoint
  constexpr uint64_t kDeadRevisionBytes = 16;
  constexpr uint64_t kDeadNodeBytes = 96;
  // A short permission is far larger in memory than in its record.
  constexpr uint64_t kRoleExpansion = 10, kUserExpansion = 3;
  constexpr uint64_t kFragmentExpansion = 4;  // Fragments are joined and decoded when the last one arrives.
  const auto bytes_of = [&](Kind kind, uint64_t overhead, uint64_t id_copies, uint64_t payload_copies) {
    const mvcc::SideTotals::Total& total = metadata.of(kind);
    return total.records * overhead + total.id_bytes * id_copies + total.payload_bytes * payload_copies;
  };
  return {.keys = index.bytes_index - index.bytes_history + index.bytes_keys + bytes_of(Kind::kHistoryLimit, 400, 2, 1),
          .revisions = index.bytes_history + bytes_of(Kind::kBatchFragment, 0, 0, kFragmentExpansion),
          .leases = bytes_of(Kind::kLease, kLeaseMemoryBytes, 0, 0),
          .auth = bytes_of(Kind::kUser, 450, 3, 2) + bytes_of(Kind::kRole, 320, 2, 2),
          .v2 = bytes_of(Kind::kV2Node, 240, 2, 1) + bytes_of(Kind::kV2Event, 160, 1, 1),
          .reserved = index.keys * kTombstoneBytes + (index.revisions - index.keys_indexed) * kDeadRevisionBytes +
                      bytes_of(Kind::kV2Node, kDeadNodeBytes, 1, 0) + bytes_of(Kind::kRole, 0, 0, kRoleExpansion) +
                      bytes_of(Kind::kUser, 0, 0, kUserExpansion)};
}

Status MemberMemory::load(std::string_view record) {
  if (record.size() % (2 * sizeof(uint64_t)) != 0)
    return data_loss("the record of the members' memory limits is malformed");
  for (Reader in(record); !in.at_end();) {
    const MemberId member(in.fixed<uint64_t>());
    bytes_[member] = in.fixed<uint64_t>();
  }
  return {};
}

std::string MemberMemory::encode() const {
  std::string record;
  for (const auto& [member, bytes] : bytes_) {
    put_fixed(record, member.value);
    put_fixed(record, bytes);
  }
  return record;
}

void MemberMemory::set(MemberId member, uint64_t bytes, const MemberMap& members) {
  bytes_[member] = bytes;
  std::erase_if(bytes_, [&](const auto& entry) { return !members.contains(entry.first); });
}

uint64_t MemberMemory::of(MemberId member) const {
  const auto it = bytes_.find(member);
  return it == bytes_.end() ? kUnlimitedMemory : it->second;
}

MemberId MemberMemory::smallest_voter(const MemberMap& members) const {
  MemberId smallest;
  for (const auto& [id, member] : members)
    if (!member.is_learner && of(id) < of(smallest)) smallest = id;
  return smallest;
}

}  // namespace fairlead::state
