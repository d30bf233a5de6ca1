#include "server/mvcc/history_limits.h"

#include <algorithm>

#include "base/codec.h"
#include "server/mvcc/errors.h"
#include "server/mvcc/slots.h"
#include "server/mvcc/types.h"

namespace fairlead::mvcc {

std::string encode_history_limit(const HistoryLimit& limit) {
  std::string out;
  put_varint(out, limit.keep);
  put_varint(out, static_cast<uint64_t>(limit.floor));
  put_varint(out, static_cast<uint64_t>(limit.since));
  return out;
}

Result<HistoryLimit> decode_history_limit(std::string_view payload) {
  Reader in(payload);
  const uint64_t keep = in.varint(), floor = in.varint(), since = in.varint();
  if (!in.ok() || !in.at_end() || keep > kKeepVersionsMax || std::max(floor, since) > kRevisionMax)
    return data_loss("the stored limit on a key's number of versions (keep-versions) is malformed");
  return HistoryLimit{static_cast<uint16_t>(keep), static_cast<int64_t>(floor), static_cast<int64_t>(since)};
}

Status err_too_many_limits() {
  return failed_precondition("fairlead: keep-versions is set on " + std::to_string(kLimitedKeysMax) +
                             " keys already: delete some or set their keep-versions to 0, then compact");
}

const HistoryLimit* HistoryLimits::find(std::string_view key) const {
  auto it = entries_.find(key);
  return it == entries_.end() ? nullptr : &it->second.limit;
}

void HistoryLimits::set(std::string_view key, const HistoryLimit& limit) {
  auto it = entries_.find(key);
  if (it == entries_.end()) it = entries_.emplace(key, Entry()).first;
  Entry& entry = it->second;
  if (limit.floor != entry.limit.floor) {
    by_floor_.erase({entry.limit.floor, it->first});
    by_floor_.emplace(limit.floor, it->first);
    untrimmed_.emplace(entry.trimmed_to, it->first);
  }
  entry.limit = limit;
}

void HistoryLimits::erase(std::string_view key) {
  const auto it = entries_.find(key);
  if (it == entries_.end()) return;
  by_floor_.erase({it->second.limit.floor, key});
  untrimmed_.erase({it->second.trimmed_to, key});
  entries_.erase(it);
}

std::vector<std::string> HistoryLimits::remove_ended(int64_t compact_revision) {
  std::vector<std::string> removed;
  for (const auto& [key, entry] : entries_)
    if (entry.limit.keep == 0 && entry.limit.floor <= compact_revision) removed.push_back(key);
  for (const std::string& key : removed) erase(key);
  return removed;
}

// Interleaves two searches, through the key range and down from the highest floor, and uses the first to finish.
int64_t HistoryLimits::floor_above(std::string_view key, std::string_view range_end, int64_t revision) const {
  auto top = by_floor_.rbegin();
  if (top == by_floor_.rend() || top->first <= revision) return 0;
  const bool open = range_end == std::string_view("\0", 1);
  auto holds = [&](std::string_view k) { return range_end.empty() ? k == key : k >= key && (open || k < range_end); };
  int64_t highest = 0;
  for (auto it = entries_.lower_bound(key); it != entries_.end() && holds(it->first); ++it, ++top) {
    if (top == by_floor_.rend() || top->first <= revision) return 0;
    if (holds(top->second)) return top->first;
    highest = std::max(highest, it->second.limit.floor);
  }
  return highest > revision ? highest : 0;
}

// A member that has not applied `since` yet would count the key, whose revisions may be gone here.
Result<std::vector<std::string>> HistoryLimits::unhashed_keys(int64_t revision) const {
  std::vector<std::string> keys;
  for (const auto& [key, entry] : entries_) {
    if (entry.limit.since > revision) return err_compacted();
    keys.push_back(key);
  }
  return keys;
}

std::optional<HistoryLimits::Trim> HistoryLimits::next_trim(int64_t lowest_pin) const {
  if (untrimmed_.empty() || untrimmed_.begin()->first >= lowest_pin) return std::nullopt;
  const std::string_view key = untrimmed_.begin()->second;
  return Trim{key, std::min(find(key)->floor, lowest_pin)};
}

void HistoryLimits::trimmed(const Trim& trim) {
  auto& [key, entry] = *entries_.find(trim.key);
  untrimmed_.erase({entry.trimmed_to, key});
  entry.trimmed_to = trim.revision;
  if (entry.trimmed_to < entry.limit.floor) untrimmed_.emplace(entry.trimmed_to, key);
}

}  // namespace fairlead::mvcc
