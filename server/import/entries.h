// Entries of etcd's log as entries of ours: same index, same term, same effect once they are applied. For a member
// whose log is ahead of its database, as a killed one leaves it. Whether an entry is committed is not asked: it goes
// into our log, where Raft finds out as after any start.
//
// Every member of a cluster makes the same entry of the same one, so that their logs agree.
// Errors: kFailedPrecondition for what is not understood, by index and type.
#pragma once

#include <string>
#include <vector>

#include "server/import/etcd_wal.h"
#include "server/raft/types.h"
#include "server/state/membership.h"

namespace fairlead::import {

// A request of the v3 API that only reads, or logs in.
bool only_reads(const WalEntry& entry);

// What a v2 request does depends on etcd's store: V2Replay makes the command, and the converter an entry without effect.
raft::Entry v2_command_entry(const WalEntry& entry, std::string_view command);

class EntryConverter {
 public:
  // The members as the database has them; `lease_ttl_min`: as the member grants them (mvcc::min_ttl).
  EntryConverter(state::MemberMap members, std::vector<MemberId> removed, int64_t lease_ttl_min);

  Result<raft::Entry> convert(const WalEntry& entry);  // in order

 private:
  struct Payload {
    uint8_t kind = 0;  // of the envelope
    std::string bytes;
  };
  Result<Payload> convert_request(const WalEntry& entry);
  Payload convert_v2(const WalEntry& entry);
  Result<raft::Entry> convert_members(const WalEntry& entry);

  state::MemberMap members_;
  std::vector<MemberId> removed_;
  int64_t lease_ttl_min_;
};

}  // namespace fairlead::import
