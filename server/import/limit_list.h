// Reads and writes the per-key limits on retained versions in a snapshot. They are stored under `keep_versions` in the
// bucket `fairlead` (docs/formats/bbolt.md).
#pragma once

#include <cstdint>
#include <map>
#include <string>

#include "base/status.h"
#include "server/bolt/etcd.h"

namespace fairlead::import {

struct ListedLimit {
  uint16_t keep = 0;  // the number of versions to retain
  // The key's create revision. It reveals a stale limit: etcd keeps the list even if the key is deleted and recreated.
  int64_t create = 0;
  bool operator==(const ListedLimit&) const = default;
};
using LimitList = std::map<std::string, ListedLimit, std::less<>>;  // by key

void add_limit_list(const LimitList& limits, bolt::EtcdState& state);  // Adds nothing if the list is empty.
Result<LimitList> read_limit_list(const bolt::EtcdState& state);

}  // namespace fairlead::import
