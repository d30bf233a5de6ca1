// Loads the 32-byte encryption key for backups from a file that holds it raw, in hex or in base64. Further lines of the
// file may have earlier keys. Thread-safe.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/status.h"

namespace fairlead::backup {

constexpr size_t kKeyBytes = 32;
constexpr size_t kKeyIdBytes = 4;

struct Key {
  std::string bytes;
  std::string id() const;       // a fingerprint of kKeyIdBytes raw bytes that does not reveal the key
  std::string id_text() const;  // id() in hexadecimal

  std::vector<std::string> earlier = {};  // the file's other keys, which only decrypt
  // Returns this key or an earlier one, by its id() or its id_text().
  std::optional<Key> find(std::string_view id) const;
};

// Both fail with kInvalidArgument if there is no valid key.
Result<Key> parse_key(std::string_view text);
Result<Key> read_key(const std::string& path);

// Returns a function that reads the key again, for processes that outlive a rotation. It returns the last valid key if the
// file has none, or is a pipe.
std::function<std::optional<Key>()> key_reader(std::string path, std::optional<Key> first);

// Derives 32 bytes with HKDF-SHA256 (RFC 5869).
std::string derive_key(std::string_view key, std::string_view salt, std::string_view info);

}  // namespace fairlead::backup
