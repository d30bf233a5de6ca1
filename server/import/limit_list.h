// Fairlead can limit how many versions of a key it retains. This reads and writes those limits in an etcd-format
// snapshot, under `keep_versions` in the bbolt bucket `fairlead` (docs/formats/bbolt.md).
#pragma once

#include <cstdint>
#include <map>
#include <string>

#include "base/status.h"
#include "server/bolt/etcd.h"

namespace fairlead::import {

struct ListedLimit {
  uint16_t keep = 0;  // the number of versions to retain
  // The key's create revision. etcd ignores this bucket, so it may delete and recreate the key without removing the
  // limit. The revisions then differ, which shows that the limit is stale.
  int64_t create = 0;
  bool operator==(const ListedLimit&) const = default;
};
using LimitList = std::map<std::string, ListedLimit, std::less<>>;  // by key

void add_limit_list(const LimitList& limits, bolt::EtcdState& state);  // Adds nothing if the list is empty.
Result<LimitList> read_limit_list(const bolt::EtcdState& state);

}  // namespace fairlead::import
