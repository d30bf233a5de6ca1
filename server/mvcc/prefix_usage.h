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
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace fairlead::mvcc {

class PrefixUsage {
 public:
  struct Usage {
    size_t pattern = 0;  // an index into patterns()
    int64_t bytes = 0;
    int64_t keys = 0;  // Deleted keys do not count.
  };
  struct Match {
    size_t prefix_size = 0;
    size_t pattern = 0;
  };
  using Prefixes = std::map<std::string, Usage, std::less<>>;

  explicit PrefixUsage(std::vector<std::string> patterns);
  PrefixUsage(const PrefixUsage&) = delete;
  PrefixUsage& operator=(const PrefixUsage&) = delete;

  // Returns the prefixes of `key` that match a pattern. If several patterns match the same prefix, the one whose
  // wildcard comes last wins. The result is valid until the next call of any method.
  const std::vector<Match>& matches(std::string_view key) const;
  const std::vector<std::string>& patterns() const { return patterns_; }
  const Prefixes& prefixes() const { return prefixes_; }  // only those that have keys or history
  uint64_t memory_bytes() const { return memory_bytes_; }
  bool is_complete() const { return !next_key_; }

 private:
  friend class KeyspaceImpl;

  // A trie of the patterns. Node 0 is the root.
  struct Node {
    std::string bytes;  // one for each child
    std::vector<uint32_t> children;
    uint32_t wildcard = 0;
    std::optional<uint32_t> pattern;
  };

  void on_change(std::string_view key, int64_t bytes, int64_t keys) {
    if (!next_key_ || key < *next_key_) add(key, bytes, keys);
  }
  void add(std::string_view key, int64_t bytes, int64_t keys);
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
  std::vector<Prefixes::iterator> cached_;
};

}  // namespace fairlead::mvcc
