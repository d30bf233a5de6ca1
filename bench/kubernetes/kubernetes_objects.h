// Keys and values that resemble those of Kubernetes, and the requests that carry them.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "base/bytes.h"
#include "bench/generator/result.h"

namespace fairlead::bench {

std::string resource_prefix(size_t type);
// Consecutive IDs are scattered over the key range of their type.
std::string object_key(size_t type, uint64_t id);
uint64_t object_id(std::string_view key);
// Encodes the fields `key` and `range_end` of a RangeRequest or WatchCreateRequest. An empty `from` is the first key.
std::string resource_range(size_t type, std::string_view from = {});

// A write that succeeds only if the key has the expected mod revision.
struct GuardedWrite {
  std::string_view key;
  int64_t revision = 0;    // 0 creates the key.
  size_t value_bytes = 0;  // 0 deletes the key. A value has at least 64 bytes.
  int64_t lease = 0;
  int64_t scheduled = 0;  // This is stored in the value, for scheduled_time().
  bool get_on_failure = true;
};
int64_t scheduled_time(std::string_view value);

// A value is a unique header followed by the next slice of 32 MiB of generated Protobuf fields, which is shared and not
// copied. No slice repeats within that distance, and two versions of an object are no more alike than two objects.
class TxnEncoder {
 public:
  explicit TxnEncoder(uint64_t seed);
  // Returns the parts of a TxnRequest, with the fields in the order that etcd's Go client uses.
  std::array<Bytes, 3> encode(const GuardedWrite& write);

 private:
  Bytes append_put(const GuardedWrite& write, size_t lease_bytes);

  Random random_;
  Bytes fields_;
  size_t offset_ = 0;
  std::string out_;
};

}  // namespace fairlead::bench
