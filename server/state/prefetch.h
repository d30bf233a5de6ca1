// Warms the processor's cache for entries that are about to be applied. It has no effect on the state.
#pragma once

#include <cstddef>

#include "server/mvcc/keyspace.h"
#include "server/raft/types.h"

namespace fairlead::state {

constexpr size_t kPrefetchEntries = 16;

// Covers up to kPrefetchEntries entries, starting at `entries[from]`.
void prefetch_keys(const mvcc::Keyspace& keyspace, const raft::Entries& entries, size_t from);

}  // namespace fairlead::state
