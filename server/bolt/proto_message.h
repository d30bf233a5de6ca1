// Reads and writes etcd's stored protobuf messages by field number, using protozero. The input is untrusted: these
// wrappers never throw, and never reach protozero's assertions about wire types.
#pragma once

#include <cstdint>
#include <protozero/pbf_reader.hpp>
#include <protozero/pbf_writer.hpp>
#include <string>
#include <string_view>

#include "base/codec.h"

namespace fairlead::bolt {

struct ProtoField {
  uint32_t number = 0;
  bool is_bytes = false;  // The field is length-delimited.
  uint64_t varint = 0;    // also holds fixed32 and fixed64 values
  std::string_view bytes = {};
};

// Calls `visit` for each field in order. Stops and returns false at the first malformed field.
template <typename Visit>
bool for_each_field(std::string_view message, Visit visit) {
  using Type = protozero::pbf_wire_type;
  protozero::pbf_reader in(message.data(), message.size());
  // protozero silently truncates oversized tags, lengths and varints, which would hide corruption.
  auto next_varint_fits = [&](uint64_t max) {
    fairlead::Reader rest(message.substr(message.size() - in.length()));
    return rest.varint() <= max && rest.ok();
  };
  try {
    while (in) {
      if (!next_varint_fits(UINT32_MAX) || !in.next()) return false;
      ProtoField field{in.tag(), in.has_wire_type(Type::length_delimited)};
      if (field.is_bytes) {
        if (!next_varint_fits(UINT32_MAX)) return false;
        const protozero::data_view view = in.get_view();
        field.bytes = {view.data(), view.size()};
      } else if (in.has_wire_type(Type::varint)) {
        if (!next_varint_fits(UINT64_MAX)) return false;
        field.varint = in.get_uint64();
      } else {
        field.varint = in.has_wire_type(Type::fixed64) ? in.get_fixed64() : in.get_fixed32();
      }
      visit(field);
    }
  } catch (const protozero::exception&) {
    return false;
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
  if (value != 0) protozero::pbf_writer(out).add_uint64(field, value);
}
inline void put_proto_bytes(std::string& out, uint32_t field, std::string_view value) {
  if (!value.empty()) protozero::pbf_writer(out).add_bytes(field, value.data(), value.size());
}

}  // namespace fairlead::bolt
