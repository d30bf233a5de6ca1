// Keys whose history is limited (put with keep-versions), and their floors. docs/decisions/0021 has the reasons.
//
// A key's floor is a compact revision of its own: what a compaction at the floor would drop of this key is unreadable.
// Limits and floors are replicated, one metadata record a key. How far a history is trimmed to its floor is not.
//
// A limit ends with a put that lifts it, or with the key. Its entry stays until a compaction reaches its floor.
// Only a compaction removes entries: members at one compact revision then leave the same keys out of HashKV.
//
// Pure. Threads: the keyspace's.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/status.h"

namespace fairlead::mvcc {

constexpr size_t kLimitedKeysMax = 10'000;  // entries; applying depends on it, so a change needs a feature level

struct HistoryLimit {
  uint16_t keep = 0;  // revisions; 0: the limit has ended
  int64_t floor = 0;  // 0: nothing is dropped yet
  int64_t since = 0;  // the revision that made the entry; 0 if the key had no history then
  bool operator==(const HistoryLimit&) const = default;
};
// The payload of a metadata record of kind kHistoryLimit.
std::string encode_history_limit(const HistoryLimit& limit);
Result<HistoryLimit> decode_history_limit(std::string_view payload);

Status err_too_many_limits();

class HistoryLimits {
 public:
  HistoryLimits() = default;
  HistoryLimits(const HistoryLimits&) = delete;
  HistoryLimits& operator=(const HistoryLimits&) = delete;

  size_t size() const { return entries_.size(); }
  const HistoryLimit* find(std::string_view key) const;
  void set(std::string_view key, const HistoryLimit& limit);
  // Removes the limits that have ended and whose floor is not above the compact revision. Returns their keys.
  std::vector<std::string> remove_ended(int64_t compact_revision);

  // The highest floor in a range, if that is above `revision`; else 0.
  int64_t floor_above(std::string_view key, std::string_view range_end, int64_t revision) const;
  // The keys that HashKV leaves out, sorted. Compacted for a revision before a key with history got its limit.
  Result<std::vector<std::string>> unhashed_keys(int64_t revision) const;

  struct Trim {
    std::string_view key;
    int64_t revision = 0;
  };
  // A history that can be trimmed further without passing the pin.
  std::optional<Trim> next_trim(int64_t lowest_pin) const;
  void trimmed(const Trim& trim);

 private:
  struct Entry {
    HistoryLimit limit;
    int64_t trimmed_to = 0;
  };
  using ByRevision = std::set<std::pair<int64_t, std::string_view>>;  // views of the keys in entries_

  std::map<std::string, Entry, std::less<>> entries_;
  ByRevision by_floor_;
  ByRevision untrimmed_;  // by trimmed_to, where that is below the floor
};

}  // namespace fairlead::mvcc
