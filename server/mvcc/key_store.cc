#include "server/mvcc/key_store.h"

#include <algorithm>
#include <bit>

#include "base/codec.h"

namespace fairlead::mvcc {
namespace {

// A prefix in the pool is a u32 reference count, a u8 size, and its bytes.
constexpr size_t kPrefixSizeOffset = 4, kPrefixHeaderBytes = 5;
constexpr size_t kPrefixBytesMax = 127;
constexpr size_t kInlineBytes = sizeof(StoredKey::suffix);
constexpr size_t kMallocOverheadBytes = 16;

// The pool holds this in place of the suffix of a long key.
struct LongKey {
  char* data;
  size_t size;
};

uint32_t pool_units(size_t bytes) { return static_cast<uint32_t>((bytes + sizeof(uint64_t) - 1) / sizeof(uint64_t)); }
uint32_t prefix_id(const StoredKey& key) { return load_fixed<uint32_t>(key.prefix); }
uint32_t suffix_id(const StoredKey& key) { return load_fixed<uint32_t>(key.suffix); }
size_t pooled_suffix_size(const StoredKey& key) {
  return key.suffix_inline ? 0 : load_fixed<uint8_t>(key.suffix + sizeof(uint32_t));
}
std::string_view prefix_bytes(const char* prefix) {
  return {prefix + kPrefixHeaderBytes, load_fixed<uint8_t>(prefix + kPrefixSizeOffset)};
}

}  // namespace

uint32_t common_prefix(std::string_view a, std::string_view b) {
  const size_t size = std::min(a.size(), b.size());
  uint32_t i = 0;
  for (; i + sizeof(uint64_t) <= size; i += sizeof(uint64_t)) {
    const uint64_t difference = load_fixed<uint64_t>(&a[i]) ^ load_fixed<uint64_t>(&b[i]);
    if (difference != 0) return i + std::countr_zero(difference) / 8;
  }
  while (i < size && a[i] == b[i]) ++i;
  return i;
}

std::string_view KeyParts::join(KeyBuffer& buffer) const {
  if (prefix.empty()) return suffix;
  std::copy(suffix.begin(), suffix.end(), std::copy(prefix.begin(), prefix.end(), buffer.data()));
  return {buffer.data(), size()};
}

bool KeyStore::is_long(const StoredKey& key) { return pooled_suffix_size(key) == kLongKeyBytes; }

KeyParts KeyStore::read(const Directory& directory, const StoredKey& key) {
  const auto chars = [&](uint32_t id) { return reinterpret_cast<const char*>(directory.at(id)); };
  KeyParts parts;
  if (key.shared > 0) parts.prefix = {chars(prefix_id(key)) + kPrefixHeaderBytes, key.shared};
  if (key.suffix_inline) {
    parts.suffix = {key.suffix, kInlineBytes};
  } else if (is_long(key)) {
    const auto whole = load_fixed<LongKey>(chars(suffix_id(key)));
    parts.suffix = {whole.data, whole.size};
  } else if (const size_t size = pooled_suffix_size(key); size > 0) {
    parts.suffix = {chars(suffix_id(key)), size};
    __builtin_prefetch(parts.suffix.data());  // overlaps with the cache miss on the prefix
  }
  return parts;
}

uint32_t KeyStore::allocate(size_t bytes) {
  bytes_ += pool_units(bytes) * sizeof(uint64_t);
  pooled_bytes_ += pool_units(bytes) * sizeof(uint64_t);
  return pool_.allocate(pool_units(bytes));
}

void KeyStore::release(uint32_t id, size_t bytes) {
  bytes_ -= pool_units(bytes) * sizeof(uint64_t);
  pooled_bytes_ -= pool_units(bytes) * sizeof(uint64_t);
  pool_.release(id, pool_units(bytes));
}

StoredKey KeyStore::add(std::string_view key, std::span<const StoredKey> neighbors) {
  StoredKey stored;
  if (key.size() > kInlineBytes && key.size() < kLongKeyBytes) set_prefix(stored, key, neighbors);
  set_suffix(stored, key.substr(stored.shared));
  return stored;
}

void KeyStore::set_prefix(StoredKey& stored, std::string_view key, std::span<const StoredKey> neighbors) {
  const std::string_view start = key.substr(0, std::min(kPrefixBytesMax, key.size() - kInlineBytes));
  uint32_t id = 0;
  uint32_t shared = 0;   // bytes in common with the best existing prefix
  uint32_t similar = 0;  // bytes in common with the closest neighbor
  for (const StoredKey& neighbor : neighbors) {
    const KeyParts parts = read(neighbor);
    const uint32_t common = parts.prefix.empty() ? 0 : common_prefix(start, prefix_bytes(at(prefix_id(neighbor))));
    if (common > shared) {
      shared = common;
      id = prefix_id(neighbor);
    }
    if (common >= neighbor.shared)
      similar = std::max(similar, neighbor.shared + common_prefix(start.substr(neighbor.shared), parts.suffix));
  }
  // A new prefix costs `shared` more bytes now, and saves `similar - shared` for each further key of this kind.
  if (shared < start.size() &&
      (shared < sizeof(uint64_t) || similar == start.size() || similar > shared + shared / 4)) {
    shared = static_cast<uint32_t>(start.size());
    id = allocate(kPrefixHeaderBytes + shared);
    store_fixed<uint32_t>(at(id), 0);
    store_fixed(at(id) + kPrefixSizeOffset, static_cast<uint8_t>(shared));
    std::copy(start.begin(), start.end(), at(id) + kPrefixHeaderBytes);
  }
  store_fixed(at(id), load_fixed<uint32_t>(at(id)) + 1);
  store_fixed(stored.prefix, id);
  stored.shared = shared;
}

void KeyStore::set_suffix(StoredKey& stored, std::string_view suffix) {
  if (suffix.empty()) return;
  char* out = stored.suffix;
  stored.suffix_inline = suffix.size() == kInlineBytes;
  if (!stored.suffix_inline) {
    store_fixed(stored.suffix + sizeof(uint32_t), static_cast<uint8_t>(std::min(suffix.size(), kLongKeyBytes)));
    store_fixed(stored.suffix, allocate(is_long(stored) ? sizeof(LongKey) : suffix.size()));
    out = at(suffix_id(stored));
  }
  if (is_long(stored)) {
    const LongKey whole{new char[suffix.size()], suffix.size()};
    bytes_ += whole.size + kMallocOverheadBytes;
    store_fixed(at(suffix_id(stored)), whole);
    out = whole.data;
  }
  std::copy(suffix.begin(), suffix.end(), out);
}

void KeyStore::remove(const StoredKey& key) {
  if (key.shared > 0) {
    char* prefix = at(prefix_id(key));
    const uint32_t references = load_fixed<uint32_t>(prefix) - 1;
    store_fixed(prefix, references);
    if (references == 0) release(prefix_id(key), kPrefixHeaderBytes + prefix_bytes(prefix).size());
  }
  if (is_long(key)) {
    const auto whole = load_fixed<LongKey>(at(suffix_id(key)));
    bytes_ -= whole.size + kMallocOverheadBytes;
    delete[] whole.data;
    release(suffix_id(key), sizeof(LongKey));
  } else if (pooled_suffix_size(key) > 0) {
    release(suffix_id(key), pooled_suffix_size(key));
  }
}

}  // namespace fairlead::mvcc
