// Converts etcd WAL entries into Fairlead log entries with the same index, term and effect. This is needed when the WAL
// is ahead of the database, for example after etcd was killed. Uncommitted entries are converted too, and Raft resolves
// them as after any restart.
//
// The conversion is deterministic, so the logs of all members stay consistent. An unsupported entry fails with
// kFailedPrecondition, which includes its index and type.
#pragma once

#include <string>
#include <vector>

#include "server/import/etcd_wal.h"
#include "server/raft/types.h"
#include "server/state/membership.h"

namespace fairlead::import {

// Returns whether the entry is a v3 read or an Authenticate request, which change no data.
bool only_reads(const WalEntry& entry);

// Converts an entry that holds a v2 request. `command` is the request's effect, as computed by V2Replay. Use the result
// instead of EntryConverter's, which is a no-op because EntryConverter has no v2 store.
raft::Entry v2_command_entry(const WalEntry& entry, std::string_view command);

class EntryConverter {
 public:
  // `members` and `removed` come from the database. `lease_ttl_min` is the minimum lease TTL (mvcc::min_ttl).
  EntryConverter(state::MemberMap members, std::vector<MemberId> removed, int64_t lease_ttl_min);

  Result<raft::Entry> convert(const WalEntry& entry);  // Call it in log order.

 private:
  struct Payload {
    uint8_t kind = 0;  // one of the state::kEntry constants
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
