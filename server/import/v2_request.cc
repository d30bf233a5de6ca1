#include "server/import/v2_request.h"

#include <algorithm>

#include "base/proto_message.h"

namespace fairlead::import {

bool is_v2_request(std::string_view data) {
  std::optional<std::string_view> method;
  for_each_field(data, [&](const ProtoField& f) {
    if (f.number == 2 && !method) method = f.bytes;
  });
  return method && !method->empty() && std::ranges::all_of(*method, [](char c) { return c >= 'A' && c <= 'Z'; });
}

V2Request parse_v2_request(std::string_view data) {
  V2Request r;
  for_each_field(data, [&](const ProtoField& f) {
    if (f.number == 2) r.method = f.bytes;
    if (f.number == 3) r.path = f.bytes;
    if (f.number == 4) r.value = f.bytes;
    if (f.number == 5) r.dir = f.varint != 0;
    if (f.number == 6) r.previous_value = f.bytes;
    if (f.number == 7) r.previous_index = f.varint;
    if (f.number == 8) r.previous_exists = f.varint != 0;
    if (f.number == 9) r.expiration = static_cast<int64_t>(f.varint);
    if (f.number == 12) r.recursive = f.varint != 0;
    if (f.number == 15) r.time = static_cast<int64_t>(f.varint);
    if (f.number == 17) r.refresh = f.varint != 0;
  });
  return r;
}

}  // namespace fairlead::import
