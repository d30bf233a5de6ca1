// A request of the v2 API as etcd's log holds it: etcdserverpb.Request of etcd 3.5 and older, without an envelope.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

namespace fairlead::import {

bool is_v2_request(std::string_view data);

struct V2Request {
  std::string_view method, path, value, previous_value;
  uint64_t previous_index = 0;
  std::optional<bool> previous_exists;
  bool dir = false, recursive = false, refresh = false;
  int64_t expiration = 0;  // Unix nanoseconds; 0: never
  int64_t time = 0;        // of SYNC: what has expired by then goes
};
V2Request parse_v2_request(std::string_view data);

}  // namespace fairlead::import
