// The request types that are used as metric labels.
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
  kOpRange,        // read-only, never applied
  kOpReadonlyTxn,  // read-only, never applied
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
