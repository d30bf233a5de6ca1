// Tracks keys written with keep-versions, a put option that keeps only their last N revisions (docs/decisions/0021).
//
// Each such key has a floor, which is a per-key compact revision: revisions that a compaction at the floor would drop
// cannot be read. Limits and floors are replicated. Each member trims (frees) those revisions at its own pace.
//
// Deleting the key removes its limit, and a put can remove it too. The key stays in this table until a compaction
// reaches its floor. HashKV skips the keys in this table, so members with the same compact revision skip the same keys.
//
// It does no I/O and is not thread-safe.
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

constexpr size_t kLimitedKeysMax = 10'000;  // all members must agree on this, because it affects apply results

struct HistoryLimit {
  uint16_t keep = 0;  // number of revisions, or 0 if the limit was removed
  int64_t floor = 0;  // 0 until a revision is dropped
  int64_t since = 0;  // the revision of the put that set the limit, or 0 if the key had no older revisions
  bool operator==(const HistoryLimit&) const = default;
};
// These convert a limit to and from its on-disk form.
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
  void erase(std::string_view key);
  // Erases the entries of removed limits whose floor is at or below the compact revision. Returns their keys.
  std::vector<std::string> remove_ended(int64_t compact_revision);

  // Returns the highest floor in the range if it is above `revision`, and 0 otherwise.
  int64_t floor_above(std::string_view key, std::string_view range_end, int64_t revision) const;
  // Returns the sorted keys that HashKV excludes. Returns ErrCompacted if any limit has `since` > `revision`.
  Result<std::vector<std::string>> unhashed_keys(int64_t revision) const;

  struct Trim {
    std::string_view key;
    int64_t revision = 0;
  };
  // Returns a key whose old revisions can be freed now. `lowest_pin` is the oldest revision that a reader still needs.
  std::optional<Trim> next_trim(int64_t lowest_pin) const;
  void trimmed(const Trim& trim);  // records that the trim is complete

 private:
  struct Entry {
    HistoryLimit limit;
    int64_t trimmed_to = 0;
  };
  using ByRevision = std::set<std::pair<int64_t, std::string_view>>;  // views of the keys in entries_

  std::map<std::string, Entry, std::less<>> entries_;
  ByRevision by_floor_;
  ByRevision untrimmed_;  // the keys that are not yet trimmed up to their floor, ordered by trimmed_to
};

}  // namespace fairlead::mvcc
