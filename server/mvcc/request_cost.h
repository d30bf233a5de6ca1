// Estimates from the in-memory key index how much memory a request needs, and rewrites expensive requests into cheap
// ones with the same effect. This is needed because a request of a few bytes can read the entire store many times.
//
// A record is one stored revision of a key, identified by a Position. This code does no I/O and is not thread-safe.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "server/mvcc/keyspace.h"

namespace fairlead::mvcc {

struct ResponseLimit {
  uint64_t bytes_max = UINT64_MAX;
  uint64_t extra_bytes_max = UINT64_MAX;  // limits a transaction's response size, not counting its largest operation
};

enum class ReadScope : uint8_t { kNothing, kFewKeys, kManyKeys };
// Returns how many stored values the request may load, in any branch.
ReadScope read_scope(const TxnRequest& txn);
ReadScope read_scope(const Command& command);

// Returns the size of the keys and values that the request loads, or nullopt if that exceeds `limit`. `values` holds
// records read from disk. If a compare needs a record that is not yet in `values`, only the compares are counted.
std::optional<uint64_t> response_bytes(const Keyspace& keyspace, const TxnRequest& txn, const ColdRecords& values,
                                       const ResponseLimit& limit);
// A put with ignore_value writes the existing value again. Returns the total size of these values in the larger branch
// of the transaction. All members compute the same result.
uint64_t rewritten_bytes(const Keyspace& keyspace, const TxnRequest& txn);

// Rewrites the command so that its result contains no keys. Its effect and errors do not change.
void omit_response(Command& command);

// Evaluates the value compares of one transaction, with a few MiB of records in memory at a time.
class CompareScan {
 public:
  // Returns the records to load next. Pass them as `values` in the next call, with the original transaction and an
  // unchanged keyspace; older records may be freed. An empty result means that the scan is complete, and that each
  // value compare in `txn` was replaced by its result.
  std::vector<Position> resolve(const Keyspace& keyspace, TxnRequest& txn, const ColdRecords& values);

 private:
  std::vector<Position> scan(const KeyspaceImpl& index, const Compare& compare, const ColdRecords& values);

  std::vector<bool> results_;  // of the compares evaluated so far
  std::string next_key_;       // the key at which the current compare resumes; empty if that compare has not begun
};

}  // namespace fairlead::mvcc
