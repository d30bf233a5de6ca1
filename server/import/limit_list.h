// History limits in a snapshot: the key `keep_versions` of the bucket `fairlead` (docs/formats/bbolt.md).
#pragma once

#include <cstdint>
#include <map>
#include <string>

#include "base/status.h"
#include "server/bolt/etcd.h"

namespace fairlead::import {

struct ListedLimit {
  uint16_t keep = 0;
  int64_t create = 0;  // the key's create revision: etcd keeps the list, also if the key is deleted and made again
  bool operator==(const ListedLimit&) const = default;
};
using LimitList = std::map<std::string, ListedLimit, std::less<>>;  // by key

void add_limit_list(const LimitList& limits, bolt::EtcdState& state);  // nothing for an empty one
Result<LimitList> read_limit_list(const bolt::EtcdState& state);

}  // namespace fairlead::import
