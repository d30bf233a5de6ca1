// The kinds of requests, as metrics name them.
#pragma once

#include <array>
#include <cstdint>

namespace fairlead::state {

enum Operation : uint8_t {
  kOpPut,
  kOpDeleteRange,
  kOpTxn,
  kOpCompaction,
  kOpLeaseGrant,
  kOpLeaseRevoke,
  kOpLeaseCheckpoint,
  kOpMemberAttributes,
  kOpUnknown,
  kOpRange,        // reads: never applied
  kOpReadonlyTxn,  // likewise
  kOpV2,
  kOperationCount,
};
constexpr std::array<const char*, kOperationCount> kOperationNames = {"Put",
                                                                      "DeleteRange",
                                                                      "Txn",
                                                                      "Compaction",
                                                                      "LeaseGrant",
                                                                      "LeaseRevoke",
                                                                      "LeaseCheckpoint",
                                                                      "ClusterMemberAttrSet",
                                                                      "unknown",
                                                                      "Range",
                                                                      "ReadonlyTxn",
                                                                      "V2"};

}  // namespace fairlead::state
