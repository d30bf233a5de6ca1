// Counts keys and bytes by prefix, for quotas. Bytes are counted as in KeyspaceStats::bytes_logical, so they include
// the history. The counts belong to one member: they are neither stored nor replicated.
//
// A pattern is a key prefix in which "*/" stands for any text up to the next slash. Each prefix that matches a pattern
// is counted separately, and a key counts for all of its prefixes.
//
// A new PrefixUsage knows no keys. Keyspace::count_usage() reads the index in key order, and Keyspace::track_usage()
// reports changes. A change counts only if its key has been read, so writes can continue in between.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

namespace fairlead::mvcc {

class PrefixUsage {
 public:
  // What writes that are not applied yet may add to a prefix.
  struct Reservation {
    int64_t bytes = 0;
    int64_t new_keys = 0;
    int64_t updates = 0;  // puts to keys that exist now
    void add(const Reservation& other);
  };
  struct Usage {
    size_t pattern = 0;  // an index into patterns()
    int64_t bytes = 0;
    int64_t keys = 0;  // Deleted keys do not count.
    Reservation reserved = {};
    uint64_t deletions = 0;
    int64_t earlier_updates = 0;  // the reserved updates from before the last deletion
    int64_t recreations = 0;      // how many of those may have lost their key, and would create it again
  };
  struct Match {
    size_t prefix_size = 0;
    size_t pattern = 0;
  };
  struct Hash : std::hash<std::string_view> {
    using is_transparent = void;
  };
  using Prefixes = std::unordered_map<std::string, Usage, Hash, std::equal_to<>>;
  using Prefix = Prefixes::value_type;

  explicit PrefixUsage(std::vector<std::string> patterns);
  PrefixUsage(const PrefixUsage&) = delete;
  PrefixUsage& operator=(const PrefixUsage&) = delete;

  // Returns the prefixes of `key` that match a pattern. If several patterns match the same prefix, the one whose
  // wildcard comes last wins. The result is valid until the next call of any method.
  const std::vector<Match>& matches(std::string_view key) const;
  // Returns the entries of those prefixes, and creates the missing ones. The caller must later release() each.
  const std::vector<Prefix*>& prefixes_of(std::string_view key);
  // Subtracts from Usage::reserved. `deletions` is what Usage had when the reservation was added. The entry is
  // destroyed if it then has neither data nor reserved bytes.
  void release(Prefix& prefix, const Reservation& reservation, uint64_t deletions);
  const std::vector<std::string>& patterns() const { return patterns_; }
  const Prefixes& prefixes() const { return prefixes_; }  // only those that have keys, history or a reservation
  uint64_t memory_bytes() const { return memory_bytes_; }
  bool is_complete() const { return !next_key_; }

 private:
  friend class KeyspaceImpl;

  // A trie of the patterns. Node 0 is the root.
  struct Node {
    std::string label;  // must follow in the key before this node is reached
    std::string bytes;  // one for each child
    std::vector<uint32_t> children;
    uint32_t wildcard = 0;
    std::optional<uint32_t> pattern;
  };

  void on_change(std::string_view key, int64_t bytes, int64_t keys) {
    if (!next_key_ || key < *next_key_) add(key, bytes, keys);
  }
  void add(std::string_view key, int64_t bytes, int64_t keys);
  void erase_if_unused(const Prefix& prefix);
  void walk(uint32_t node, std::string_view key, size_t at) const;

  std::vector<std::string> patterns_;
  std::vector<Node> nodes_;
  Prefixes prefixes_;
  uint64_t memory_bytes_ = 0;
  std::optional<std::string> next_key_ = "";  // the first key that has not been counted

  mutable std::vector<Match> matches_;
  mutable size_t examined_ = 0;  // bytes of the last key that decided its matches; more than its size if it ended early
  // All keys that start with `cached_head_` count for the prefixes in `cached_`.
  std::optional<std::string> cached_head_;
  std::vector<Prefix*> cached_;
};

}  // namespace fairlead::mvcc
