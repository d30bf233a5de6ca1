// The header fields of HTTP/2, and their compression with HPACK (RFC 7541). Internal to server/net.
#pragma once

#include <nghttp2/nghttp2.h>

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/check.h"
#include "base/codec.h"

namespace fairlead::net::h2 {

// Encodes a literal without indexing (section 6.2.2). Responses never use the dynamic table, so their header blocks can
// be encoded in advance, and sent in any order.
inline void append_field(std::string& block, std::string_view name, std::string_view value) {
  constexpr size_t kShortLengthEnd = 127;
  block.push_back('\0');
  for (const std::string_view text : {name, value}) {
    block.push_back(static_cast<char>(text.size() < kShortLengthEnd ? text.size() : kShortLengthEnd));
    if (text.size() >= kShortLengthEnd) put_varint(block, text.size() - kShortLengthEnd);
    block += text;
  }
}

// Must decode every header block of a connection in order, even those of refused streams.
class HeaderDecoder {
 public:
  HeaderDecoder() { CHECK(nghttp2_hd_inflate_new(&inflater_) == 0); }
  ~HeaderDecoder() { nghttp2_hd_inflate_del(inflater_); }
  HeaderDecoder(const HeaderDecoder&) = delete;
  HeaderDecoder& operator=(const HeaderDecoder&) = delete;

  // Calls `visit` with each name and value, which are valid only during that call. Returns false for an invalid block.
  template <typename Visit>
  bool decode(std::string_view block, const Visit& visit) {
    for (bool is_first = true; !block.empty(); is_first = false) {
      const auto* in = reinterpret_cast<const uint8_t*>(block.data());
      nghttp2_nv decoded{};
      const nghttp2_nv* field = &decoded;
      ssize_t used = 1;
      if (*in >= kIndexed && *in < kLongIndex) {  // Most fields are one such byte, and need only a lookup.
        field = nghttp2_hd_inflate_get_table_entry(inflater_, *in - kIndexed);
      } else {
        if (!is_first && (*in & kSizeUpdateMask) == kSizeUpdate) return false;
        int flags = 0;
        used = nghttp2_hd_inflate_hd2(inflater_, &decoded, &flags, in, block.size(), 1);
        if (used >= 0 && !(flags & NGHTTP2_HD_INFLATE_EMIT)) break;  // The block had only size updates.
      }
      if (used < 0 || field == nullptr) return false;
      block.remove_prefix(static_cast<size_t>(used));
      visit(std::string_view(reinterpret_cast<const char*>(field->name), field->namelen),
            std::string_view(reinterpret_cast<const char*>(field->value), field->valuelen));
    }
    return nghttp2_hd_inflate_end_headers(inflater_) == 0;
  }

 private:
  // The first byte of a field (sections 6.1 and 6.3).
  static constexpr uint8_t kIndexed = 0x80, kLongIndex = 0xFF, kSizeUpdate = 0x20, kSizeUpdateMask = 0xE0;

  nghttp2_hd_inflater* inflater_ = nullptr;
};

// The fields of a request. clear() keeps a small capacity, so that a pooled call needs no allocation.
class HeaderList {
 public:
  void add(std::string_view name, std::string_view value) {
    fields_.push_back({static_cast<uint32_t>(name.size()), static_cast<uint32_t>(value.size())});
    text_.append(name).append(value);
  }
  template <typename Visit>
  void for_each(const Visit& visit) const {
    const char* at = text_.data();
    for (const Sizes& sizes : fields_) {
      visit(std::string_view(at, sizes.name), std::string_view(at + sizes.name, sizes.value));
      at += sizes.name + sizes.value;
    }
  }
  // Returns the first value of the field, or an empty view.
  std::string_view find(std::string_view wanted) const {
    std::string_view found;
    for_each([&](std::string_view name, std::string_view value) {
      if (name == wanted && found.data() == nullptr) found = value;
    });
    return found;
  }
  size_t bytes() const { return text_.size() + fields_.size() * sizeof(Sizes); }
  void clear() {
    constexpr size_t kKeptBytesMax = 1024;
    const bool is_large = bytes() > kKeptBytesMax;
    text_.clear();
    fields_.clear();
    if (!is_large) return;
    text_.shrink_to_fit();
    fields_.shrink_to_fit();
  }

 private:
  struct Sizes {
    uint32_t name = 0;
    uint32_t value = 0;
  };
  std::string text_;  // names and values, one after the other
  std::vector<Sizes> fields_;
};

}  // namespace fairlead::net::h2
