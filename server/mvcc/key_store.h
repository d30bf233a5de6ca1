// Stores the keys of the index with prefix compression (docs/decisions/0034).
//
// A key is the start of a reference-counted prefix, followed by a suffix of its own. A new key shares the prefix of one
// of its neighbors in key order, or creates one. Stored keys never change. The class is not thread-safe.
#pragma once

#include <array>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>

#include "server/mvcc/pools.h"

namespace fairlead::mvcc {

constexpr size_t kLongKeyBytes = 255;  // keys of at least this size are not compressed, and are read without a copy
using KeyBuffer = std::array<char, kLongKeyBytes>;

uint32_t common_prefix(std::string_view a, std::string_view b);

// The default is the empty key.
struct StoredKey {
  char prefix[4] = {};            // its ID in the pool, if `shared` is not 0
  uint8_t shared : 7 = 0;         // the number of bytes taken from the prefix
  uint8_t suffix_inline : 1 = 0;  // `suffix` has the last five bytes of the key
  char suffix[5] = {};            // otherwise, an ID in the pool and a size
};
static_assert(sizeof(StoredKey) == 10);

struct KeyParts {
  std::string_view prefix, suffix;

  size_t size() const { return prefix.size() + suffix.size(); }
  int compare(std::string_view key) const {
    const int order = prefix.compare(key.substr(0, prefix.size()));
    return order != 0 ? order : suffix.compare(key.substr(prefix.size()));
  }
  std::string_view join(KeyBuffer& buffer) const;  // uses the buffer only if there is a prefix
  std::string to_string() const { return std::string(prefix).append(suffix); }
};

class KeyStore {
 public:
  using Directory = ArrayPool<uint64_t>::Directory;

  // Each key must be removed before the store is destroyed, or at least each long key.
  StoredKey add(std::string_view key, std::span<const StoredKey> neighbors);
  void remove(const StoredKey& key);
  static bool is_long(const StoredKey& key);

  // The result may point into `key`.
  static KeyParts read(const Directory& directory, const StoredKey& key);
  KeyParts read(const StoredKey& key) const { return read(directory(), key); }
  const Directory& directory() const { return pool_.directory(); }

  size_t bytes() const { return bytes_; }  // with allocator overhead, without the StoredKey objects
  size_t hole_bytes() const { return pool_.bytes() - pooled_bytes_; }  // released, but not returned to the system

 private:
  uint32_t allocate(size_t bytes);
  void release(uint32_t id, size_t bytes);
  char* at(uint32_t id) const { return reinterpret_cast<char*>(pool_.at(id)); }
  void set_prefix(StoredKey& stored, std::string_view key, std::span<const StoredKey> neighbors);
  void set_suffix(StoredKey& stored, std::string_view suffix);

  ArrayPool<uint64_t> pool_;
  size_t bytes_ = 0;
  size_t pooled_bytes_ = 0;  // the part that is in the pool
};

}  // namespace fairlead::mvcc
