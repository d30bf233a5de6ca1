#include "server/mvcc/index_estimate.h"

#include <utility>

#include "server/mvcc/lookup_cache.h"
#include "server/mvcc/slots.h"

namespace fairlead::mvcc {

void IndexEstimate::add_key(std::string_view key, std::span<const RecordMeta> revisions) {
  constexpr uint64_t kTreeBytes = 9, kRevisionBytes = 14;
  if (revisions.empty()) return;
  const RecordMeta& newest = revisions.back();
  if (!compacted_away(newest.position.main, newest.tombstone(), INT64_MAX, compact_revision_)) {
    stats_.keys += !newest.tombstone();
    ++stats_.keys_indexed;
    leased_keys_ += newest.lease != 0;
    const size_t before = keys_.bytes();
    const StoredKey stored = keys_.add(key, {&last_key_, 1});
    stats_.bytes_keys += keys_.bytes() - before;
    keys_.remove(std::exchange(last_key_, stored));
  }
  stats_.revisions += revisions.size();
  stats_.bytes_history = (stats_.revisions - stats_.keys_indexed) * kRevisionBytes;
  stats_.bytes_index = stats_.keys_indexed * (sizeof(Slot) + kTreeBytes) + leased_keys_ * sizeof(LeaseLink) +
                       LookupCache::bytes_for(stats_.keys_indexed) + stats_.bytes_history;
}

}  // namespace fairlead::mvcc
