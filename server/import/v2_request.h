// Decodes v2 API requests from etcd's WAL, where etcd 3.5 and earlier store them as a bare etcdserverpb.Request.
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
  int64_t expiration = 0;  // Unix nanoseconds, or 0 if the key does not expire
  int64_t time = 0;        // A SYNC request deletes the keys that have expired by this time.
};
V2Request parse_v2_request(std::string_view data);

}  // namespace fairlead::import
