// Reads and writes Protobuf messages by field number, without a schema. The input may be corrupt.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "base/codec.h"

namespace fairlead {

enum ProtoWireType : uint8_t { kWireVarint = 0, kWireFixed64 = 1, kWireBytes = 2, kWireFixed32 = 5 };

struct ProtoField {
  uint32_t number = 0;
  bool is_bytes = false;  // The field is length-delimited.
  uint64_t varint = 0;    // also holds fixed32 and fixed64 values
  std::string_view bytes = {};
};

// Calls `visit` for each field in order. Stops and returns false at the first malformed field.
template <typename Visit>
bool for_each_field(std::string_view message, Visit visit) {
  for (Reader in(message); !in.at_end();) {
    const uint64_t tag = in.varint();
    ProtoField field{static_cast<uint32_t>(tag >> 3), (tag & 7) == kWireBytes};
    switch (tag & 7) {
      case kWireVarint:
        field.varint = in.varint();
        break;
      case kWireFixed64:
        field.varint = in.fixed<uint64_t>();
        break;
      case kWireBytes:
        field.bytes = in.lengthed();
        break;
      case kWireFixed32:
        field.varint = in.fixed<uint32_t>();
        break;
      default:
        return false;
    }
    if (!in.ok() || tag > UINT32_MAX || field.number == 0) return false;
    visit(field);
  }
  return true;
}

// A view of an encoded message. Each accessor scans it and uses the last occurrence of the field. A field that is
// missing or has another wire type reads as zero or empty.
class ProtoMessage {
 public:
  explicit ProtoMessage(std::string_view data) : data_(data) {}
  bool valid() const {
    return for_each_field(data_, [](const ProtoField&) {});
  }
  uint64_t number(uint32_t field) const { return find(field).varint; }
  int64_t integer(uint32_t field) const { return static_cast<int64_t>(number(field)); }
  std::string_view bytes(uint32_t field) const { return find(field).bytes; }
  std::string text(uint32_t field) const { return std::string(bytes(field)); }

 private:
  ProtoField find(uint32_t field) const {
    ProtoField last;
    for_each_field(data_, [&](const ProtoField& f) { last = f.number == field ? f : last; });
    return last;
  }

  std::string_view data_;
};

// Both functions omit zero and empty values, as proto3 serializers do.
inline void put_proto_number(std::string& out, uint32_t field, uint64_t value) {
  if (value == 0) return;
  put_varint(out, field << 3 | kWireVarint);
  put_varint(out, value);
}
inline void put_proto_bytes(std::string& out, uint32_t field, std::string_view value) {
  if (value.empty()) return;
  put_varint(out, field << 3 | kWireBytes);
  put_lengthed(out, value);
}

}  // namespace fairlead
