// Estimates the memory that the replicated state uses, and records the memory limit of each member.
//
// It does no I/O and is not thread-safe.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>

#include "base/ids.h"
#include "server/mvcc/keyspace.h"
#include "server/state/membership.h"

namespace fairlead::state {

constexpr uint64_t kUnlimitedMemory = uint64_t{1} << 50;
constexpr uint64_t kLeaseMemoryBytes = 560;
constexpr std::string_view kMemoryRecordId = "memory";

// Estimated bytes, with allocator overhead. They vary by member, so applying a Raft entry must not depend on them.
struct DataMemory {
  uint64_t keys = 0, revisions = 0, leases = 0, auth = 0, v2 = 0;
  uint64_t reserved = 0;  // headroom, mainly for deleting and compacting all keys

  uint64_t resident() const { return keys + revisions + leases + auth + v2; }
  uint64_t total() const { return resident() + reserved; }
};
DataMemory data_memory(const mvcc::KeyspaceStats& index,   // sizes of the in-memory index of keys
                       const mvcc::SideTotals& metadata);  // sizes of the unversioned data: leases, auth and v2

// The memory limit that each member last published through the Raft log. The limits are stored beside the keys, in an
// unversioned record named kMemoryRecordId, as pairs of u64 member ID and u64 bytes.
class MemberMemory {
 public:
  Status load(std::string_view record);
  std::string encode() const;
  void set(MemberId member, uint64_t bytes, const MemberMap& members);  // also drops removed members

  uint64_t of(MemberId member) const;                       // kUnlimitedMemory if it is not known
  MemberId smallest_voter(const MemberMap& members) const;  // the voter with the lowest limit

 private:
  std::map<MemberId, uint64_t> bytes_;
};

}  // namespace fairlead::state
