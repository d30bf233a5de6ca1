// etcd's write-ahead log, as far as an import needs it: whose it is, the hard state, and what lies behind an index.
//
// Files NUMBER-INDEX.wal (16 hex digits each), in order; frames of u64 (length in 56 bits, padding in the top byte),
// record, padding to 8 bytes; a record is a message: 1 type, 2 CRC32C over the data of all records so far, 3 data. A
// file begins with the checksum so far. The last file ends in zeroes, or in the middle of a frame.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "base/status.h"
#include "server/import/v2_request.h"
#include "server/io/io.h"

namespace fairlead::import {

constexpr uint32_t kAlarmRequest = 10;

struct WalEntry {
  uint64_t index = 0;
  uint64_t term = 0;
  uint32_t type = 0;  // 0 normal, 1 and 2 changes of the configuration
  bool empty = false;
  uint32_t request = 0;  // the field of the request that it holds; 0: unknown
  bool v2 = false;       // a request of the v2 API
  std::string data;      // a request, or a change of the configuration
};

struct EtcdWal {
  uint64_t cluster = 0;
  uint64_t member = 0;
  uint64_t term = 0;
  uint64_t vote = 0;
  uint64_t commit = 0;
  uint64_t last_index = 0;
  uint32_t checksum = 0;                   // of all complete records
  uint64_t snapshot_index = 0;             // of the last snapshot that was committed
  std::vector<uint64_t> snapshot_members;  // its voters and learners; empty before 3.5
  bool version_test = false;      // some entry, wherever, holds the one request that etcd 3.5 does not know
  std::vector<WalEntry> entries;  // behind the index that was asked for
};

// `on_earlier` gets the entries up to `behind` in order, without those that later ones have replaced. Requests
// for keys, leases and users of the v3 API come without their data.
using OnWalEntry = std::function<void(const WalEntry&)>;
Result<EtcdWal> read_wal(io::Disk& disk, const std::string& dir, uint64_t behind, const OnWalEntry& on_earlier = {});
// The name of an entry's content: "Put", "ConfChange", ...
std::string wal_entry_name(const WalEntry& entry);

}  // namespace fairlead::import
