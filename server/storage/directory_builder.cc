#include "server/storage/directory_builder.h"

#include <algorithm>
#include <array>
#include <numeric>
#include <utility>

#include "base/codec.h"
#include "server/io/preemption.h"
#include "server/mvcc/key_store.h"

namespace fairlead::storage {

namespace {

constexpr size_t kFieldsAt = 5;
constexpr size_t kDigitBytes = 7;
constexpr size_t kRadixItemsMin = 96;
constexpr size_t kPrefetchItems = 8;

// Call this after each pass over the items of a group.
void end_pass(size_t items) {
  constexpr size_t kLongPassItems = 4096;
  if (items >= kLongPassItems) io::preemption_point();
}

// The first seven bytes, padded with zeroes, and then the length up to eight. The numbers are ordered like the strings.
// Eight bytes must be readable.
uint64_t digits_of(std::string_view text) {
  const uint64_t bytes = __builtin_bswap64(load_fixed<uint64_t>(text.data()));
  return (bytes & ~(UINT64_MAX >> (8 * std::min(text.size(), kDigitBytes)))) | std::min(text.size(), kDigitBytes + 1);
}

}  // namespace

void DirectoryBuilder::add(const mvcc::KeyRecord& record, uint64_t base_revision) {
  char head[kFieldsAt + 1 + 6 * kVarintMax];
  char* end = head + kFieldsAt;
  *end++ = static_cast<char>(record.flags);
  end = store_varint(end, static_cast<uint64_t>(record.position.main) - base_revision);
  end = store_varint(end, static_cast<uint64_t>(record.position.sub));
  end = store_varint(end, static_cast<uint64_t>(record.create));
  end = store_varint(end, static_cast<uint64_t>(record.version));
  end = store_varint(end, zigzag(record.lease));
  end = store_varint(end, record.value.size());
  const auto size = static_cast<size_t>(end - head);
  store_fixed(head, static_cast<uint32_t>(record.key.size()));
  head[kFieldsAt - 1] = static_cast<char>(size - kFieldsAt);
  items_.push_back({0, entries_.size()});
  entries_.append(head, size).append(record.key);
}

std::string_view DirectoryBuilder::key_of(const Item& item) const {
  const char* entry = entries_.data() + item.offset;
  return {entry + kFieldsAt + static_cast<uint8_t>(entry[kFieldsAt - 1]), load_fixed<uint32_t>(entry)};
}

DirectoryBuilder::Entry DirectoryBuilder::operator[](size_t index) const {
  if (index + kPrefetchItems < items_.size())
    __builtin_prefetch(entries_.data() + items_[index + kPrefetchItems].offset);
  const std::string_view key = key_of(items_[index]);
  return {key, {entries_.data() + items_[index].offset + kFieldsAt, key.data()}};
}

// A stable radix sort that skips the bytes in which all items are equal.
void DirectoryBuilder::sort_by_digits(std::span<Item> items, std::vector<Item>& scratch) {
  uint64_t varying = 0;
  for (const Item& item : items) varying |= item.digits ^ items[0].digits;
  if (varying == 0) return;
  if (items.size() < kRadixItemsMin) {
    return std::sort(items.begin(), items.end(), [](const Item& a, const Item& b) {
      return a.digits != b.digits ? a.digits < b.digits : a.offset < b.offset;
    });
  }
  scratch.resize(std::max(scratch.size(), items.size()));
  std::span<Item> from = items, to(scratch.data(), items.size());
  for (int shift = 0; shift < 64; shift += 8) {
    if (((varying >> shift) & 0xff) == 0) continue;
    std::array<uint32_t, 257> next{};
    for (const Item& item : from) ++next[((item.digits >> shift) & 0xff) + 1];
    std::partial_sum(next.begin(), next.end(), next.begin());
    for (const Item& item : from) to[next[(item.digits >> shift) & 0xff]++] = item;
    std::swap(from, to);
    end_pass(items.size());
  }
  if (from.data() != items.data()) std::copy(from.begin(), from.end(), items.begin());
}

// Keys have long common prefixes. Each group is sorted by the bytes after its prefix, and ties form the next groups.
void DirectoryBuilder::sort() {
  if (items_.empty()) return;
  entries_.append(sizeof(uint64_t), '\0');  // for digits_of()
  std::vector<Item> scratch;
  std::vector<std::pair<std::span<Item>, size_t>> groups;  // with the number of key bytes known to be equal
  groups.emplace_back(items_, 0);
  while (!groups.empty()) {
    auto [items, depth] = groups.back();
    groups.pop_back();
    std::string_view prefix = key_of(items[0]).substr(depth);
    for (const Item& item : items) prefix = prefix.substr(0, mvcc::common_prefix(prefix, key_of(item).substr(depth)));
    depth += prefix.size();
    end_pass(items.size());
    for (Item& item : items) item.digits = digits_of(key_of(item).substr(depth));
    end_pass(items.size());
    sort_by_digits(items, scratch);
    for (size_t from = 0, to = 0; from < items.size(); from = to) {
      while (to < items.size() && items[to].digits == items[from].digits) ++to;
      if (to - from > 1 && (items[from].digits & 0xff) > kDigitBytes)
        groups.emplace_back(items.subspan(from, to - from), depth + kDigitBytes);
    }
  }
}

}  // namespace fairlead::storage
