#include "base/codec.h"

namespace fairlead {

void put_varint(std::string& out, uint64_t value) {
  if (value < 0x80) return out.push_back(static_cast<char>(value));
  char raw[kVarintMax];
  out.append(raw, static_cast<size_t>(store_varint(raw, value) - raw));
}

uint64_t Reader::long_varint() {
  uint64_t value = 0;
  const char* p = p_;  // a char may alias p_, which would be stored for every byte
  for (unsigned shift = 0; shift < 70 && p != end_; shift += 7) {
    auto byte = static_cast<unsigned char>(*p++);
    if (shift == 63 && byte > 1) break;  // more than 64 bits
    value |= static_cast<uint64_t>(byte & 0x7f) << shift;
    if (byte >= 0x80) continue;
    p_ = p;
    return value;
  }
  fail();
  return 0;
}

}  // namespace fairlead
