// The rules of quotas by prefix. Members enforce them, and `fairleadctl` predicts them.
#pragma once

#include <cstdint>

namespace fairlead {

constexpr int64_t kRevisionBytes = 32;  // what the keyspace counts for a revision, besides its key and value

// Returns the least quota that admits a write after which its prefix has `bytes`. Updates may exceed a quota by a
// quarter, because Kubernetes must update an object with finalizers to delete it.
constexpr int64_t least_quota_for(int64_t bytes, bool adds_keys) { return adds_keys ? bytes : bytes - bytes / 5; }
constexpr double kQuotaOvershoot = 1.25;  // the most that a prefix can have, as a multiple of its quota

}  // namespace fairlead
