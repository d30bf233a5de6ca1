// Collects the entries of a segment's key directory in revision order, and sorts them by key. No I/O.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "server/mvcc/record.h"

namespace fairlead::storage {

class DirectoryBuilder {
 public:
  struct Entry {
    std::string_view key;
    std::string_view fields;  // the encoded part of the entry that follows the key (docs/formats/segments.md)
  };

  void add(const mvcc::KeyRecord& record, uint64_t base_revision);
  void sort();  // entries with the same key keep their order
  size_t size() const { return items_.size(); }
  Entry operator[](size_t index) const;

 private:
  struct Item {
    uint64_t digits = 0;  // the part of the key that is being sorted on
    uint64_t offset = 0;  // in entries_
  };
  std::string_view key_of(const Item& item) const;
  static void sort_by_digits(std::span<Item> items, std::vector<Item>& scratch);

  std::string entries_;  // for each: u32 key length, u8 length of the fields, fields, key
  std::vector<Item> items_;
};

}  // namespace fairlead::storage
