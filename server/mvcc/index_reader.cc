#include "server/mvcc/index_reader.h"

#include <algorithm>

#include "server/mvcc/impl.h"

namespace fairlead::mvcc {
namespace {

std::span<const OlderRevision> older_revisions(const HistoryPool& pool, const Slot& slot, uint32_t dropped) {
  if (slot.history_count == 0) return {};
  return {pool.at(slot.history) + dropped, slot.history_count - dropped};
}

}  // namespace

void IndexReader::scan(std::string_view key, std::string_view range_end, int64_t writes_after,
                       const Visitor& visit) const {
  KeyBuffer buffer;
  impl_.for_each_key(Interval(key, range_end), [&](SlotId id, bool live) {
    const Slot& slot = impl_.slots_[id];
    const std::string_view name = impl_.slots_.key(slot).join(buffer);
    const auto older = older_revisions(impl_.history_, slot, slot.history_count == 0 ? 0 : impl_.dropped_of(id));
    IndexedKey found{.key = name,
                     .live = live,
                     .bytes = live ? name.size() + slot.value_size : 0,
                     .create_revision = impl_.slots_.create(slot),
                     .lease = impl_.slots_.lease(slot),
                     .revisions = older.size() + 1};
    if (slot.main() > writes_after)
      found.writes = 1 + (older.end() - std::ranges::upper_bound(older, writes_after, {}, &OlderRevision::main));
    return visit(found);
  });
}

void IndexReader::prefetch(std::span<const std::string_view> keys) const {
  impl_.lookups_.prefetch(keys, impl_.history_);
}

uint64_t IndexReader::history_bytes(std::string_view key) const {
  const SlotId id = impl_.find(key);
  if (id == kNoSlot) return 0;
  const Slot& slot = impl_.slots_[id];
  uint64_t bytes = slot.tombstone() ? key.size() + kRevisionOverhead : 0;
  for (const OlderRevision& older : older_revisions(impl_.history_, slot, impl_.dropped_of(id)))
    bytes += size_of_class(older.size_class());
  return bytes;
}

int64_t IndexReader::compact_revision(std::string_view key) const {
  return std::max(impl_.compact_revision_, impl_.limits_.floor_above(key, "", 1));
}

std::vector<IndexReader::Version> IndexReader::history(std::string_view key, int64_t before, size_t limit) const {
  std::vector<Version> out;
  const SlotId id = impl_.find(key);
  const int64_t compacted = compact_revision(key);
  if (id == kNoSlot || before <= compacted) return out;
  // Compaction frees memory later, so the index may still have versions that cannot be read.
  const auto add = [&](int64_t revision, bool deleted) {
    if (revision > compacted || !deleted) out.push_back({revision, deleted});
    return revision > compacted && out.size() < limit;
  };
  const Slot& slot = impl_.slots_[id];
  bool more = slot.main() >= before || add(slot.main(), slot.tombstone());
  const auto older = older_revisions(impl_.history_, slot, impl_.dropped_of(id));
  for (auto it = std::ranges::lower_bound(older, before, {}, &OlderRevision::main); more && it != older.begin();) {
    --it;
    more = add(it->main(), it->tombstone());
  }
  return out;
}

std::vector<int64_t> IndexReader::lease_ids(int64_t from, size_t limit) const {
  std::vector<int64_t> ids;
  for (auto it = impl_.leases_.lower_bound(from); it != impl_.leases_.end() && ids.size() < limit; ++it)
    ids.push_back(it->first);
  return ids;
}

}  // namespace fairlead::mvcc
