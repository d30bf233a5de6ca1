// Compaction, cache, checkpoint, hash: what is done beside applying, in bounded pieces.
#include <algorithm>
#include <utility>

#include "base/codec.h"
#include "server/mvcc/impl.h"
#include "server/mvcc/mix.h"
#include "server/mvcc/prefix_usage.h"

namespace fairlead::mvcc {
namespace {
constexpr std::string_view kChainId = "chain";
constexpr uint64_t kChainN = 0xffffffff;  // behind all side records of its entry
// What survives an eviction is copied as long as live records fill less than this share of the budget.
constexpr size_t kLiveShareNumerator = 3, kLiveShareDenominator = 4;
constexpr size_t kMovesPerDrop = 32;  // moving this many revisions in a history counts as dropping one
constexpr size_t kDropsPerErase = 4;  // erasing a key needs a tree search
constexpr int kPrefetchDistance = 16;

void add_tombstone(FrozenTail& tail, const KeyRecord& record, const Slot& slot) {
  constexpr int64_t kRunMax = 1 << 16;  // a longer list would be copied as it grows
  const Position position = record.position;
  auto continues = [position](const FrozenTail::Tombstones& run) {
    return std::ssize(run.keys) < kRunMax && position == Position{run.first.main, run.first.sub + std::ssize(run.keys)};
  };
  if (tail.tombstones.empty() || !continues(tail.tombstones.back())) tail.tombstones.push_back({position, {}});
  tail.tombstones.back().keys.push_back(&slot.key);
  tail.bytes += key_record_size(record);
}

}  // namespace

void KeyspaceImpl::drop_place(Slot& slot) {
  if (!slot.place) return;
  bytes_placed_ -= logical_size(slot);
  slot.place = 0;
}

void KeyspaceImpl::set_place(Slot& slot, Place place) {
  slot.place = place;
  if (place) bytes_placed_ += logical_size(slot);
}

// ---- Compaction ----

int64_t KeyspaceImpl::compact_target() const {
  return pins_.revisions.empty() ? compact_revision_ : std::min(compact_revision_, *pins_.revisions.begin());
}

bool KeyspaceImpl::dies(int64_t main, bool tombstone, int64_t next_main, int64_t target) {
  return compacted_away(main, tombstone, next_main, target);
}

void KeyspaceImpl::died(Position position) {
  ++counters_.compact_keys_dropped_total;
  bury(position);
}

void KeyspaceImpl::bury(Position position) {
  if (position.main <= frozen_revision_) {
    dead_keys_.push_back(position);
    return;
  }
  auto it = std::lower_bound(tail_.begin(), tail_.end(), position,
                             [](const TailEntry& e, Position p) { return e.position() < p; });
  CHECK(it != tail_.end() && it->position() == position, "a record is neither checkpointed nor in memory");
  it->place = 0;
}

// Oldest first: a checkpoint between two slices must not lose a tombstone and keep what it hides.
KeyspaceImpl::Dropped KeyspaceImpl::drop_older(SlotId id, int64_t target, size_t revisions_max) {
  Slot& slot = slots_[id];
  const OlderRevision* older = slot.history_count ? history_.at(slot.history) : nullptr;
  uint32_t i = dropped_of(id);
  size_t revisions = 0;
  const uint64_t bytes_before = bytes_logical_;
  const auto report = [&] {
    if (!usages_.empty() && revisions > 0) report_usage(slot, bytes_before, 0);
  };
  for (; i < slot.history_count; ++i, ++revisions) {
    int64_t next = i + 1 < slot.history_count ? older[i + 1].main() : slot.main();
    if (!dies(older[i].main(), older[i].tombstone(), next, target)) break;
    if (revisions == revisions_max) {
      dropped_[id] = i;
      report();
      return {false, revisions, revisions};
    }
    bytes_logical_ -= size_of_class(older[i].size_class());
    bytes_logical_older_ -= size_of_class(older[i].size_class());
    --history_revisions_;
    bury(older[i].position());
  }
  report();
  if (i > revisions) dropped_.erase(id);
  if (i == 0) return {};
  history_.shrink(slot.history, slot.history_count, slot.history_count - i, older + i);
  return {true, revisions, revisions + slot.history_count / kMovesPerDrop};
}

uint32_t KeyspaceImpl::dropped_of(SlotId id) const {
  auto it = dropped_.find(id);
  return it == dropped_.end() ? 0 : it->second;
}

// Returns the work done, in revisions.
size_t KeyspaceImpl::compact_key(SlotId id, size_t revisions_max) {
  const int64_t target = compaction_.target();
  auto [all, revisions, work] = drop_older(id, target, revisions_max);
  counters_.compact_keys_dropped_total += revisions;
  if (!all) return work;
  if (dies(slots_[id].main(), slots_[id].tombstone(), kNewest, target)) {
    erase_key(id);
    work += kDropsPerErase;
  }
  compaction_.finish_key(slots_[id].history_count > 0 || slots_[id].tombstone());
  return std::max<size_t>(1, work);
}

void KeyspaceImpl::erase_key(SlotId id) {
  Slot& slot = slots_[id];
  CHECK(slot.history_count == 0, "a compacted tombstone still has older revisions");
  died(slot.position());
  bytes_logical_ -= logical_size(slot);
  if (!usages_.empty()) report_usage(slot, bytes_logical_ + logical_size(slot), 0);
  drop_place(slot);
  KeyTree::Path path;
  KeyBuffer buffer;
  CHECK(tree_.find(slots_.key(slot).join(buffer), path), "a live key is missing from the index");
  tree_.erase(path);
  slots_.free(id);
}

// `keys` also limits the revisions dropped: one key may have any number of them.
bool KeyspaceImpl::compact_slice(size_t keys) {
  if (running_.active || deferred_.frozen_revision != 0 || !compaction_pending()) return false;
  const size_t budget = std::max<size_t>(1, keys);
  compaction_.find_keys(compact_target(), budget);
  for (size_t work = 0; work < budget && compaction_.queued(0) != kNoSlot;) {
    if (const SlotId id = compaction_.queued(kPrefetchDistance); id != kNoSlot) slots_.prefetch(id);
    if (const SlotId id = compaction_.queued(kPrefetchDistance / 2); id != kNoSlot && slots_[id].history_count > 0)
      __builtin_prefetch(history_.at(slots_[id].history));
    work += compact_key(compaction_.queued(0), budget - work);
  }
  return compaction_pending();
}

// What puts have added since the last call comes on top of `revisions`, so that trimming keeps up with any load.
bool KeyspaceImpl::trim_histories(size_t revisions) {
  if (running_.active || limits_.size() == 0) return false;
  const int64_t lowest_pin = pins_.revisions.empty() ? kNewest : *pins_.revisions.begin();
  size_t budget = std::max<size_t>(1, revisions) + std::exchange(floors_raised_, 0);
  while (const std::optional<HistoryLimits::Trim> trim = limits_.next_trim(lowest_pin)) {
    if (budget == 0) return true;
    const SlotId id = find(trim->key);
    CHECK(id != kNoSlot, "a keep-versions limit refers to a compacted key");
    const Dropped dropped = drop_older(id, trim->revision, budget);
    counters_.versions_dropped_total += dropped.revisions;
    if (!dropped.all) return true;
    limits_.trimmed(*trim);
    budget -= std::min(budget, std::max<size_t>(1, dropped.work));
  }
  return false;
}

// A hole can only be reused by a key of the same length. Storing every key again fills the lowest holes of each length,
// and so empties the remaining blocks. A worker reads the keys of deferred tombstones, so those must not move meanwhile.
bool KeyspaceImpl::pack_keys(size_t keys) {
  constexpr size_t kHoleBytesMin = 1 << 20, kHoleShare = 16;
  const KeyStore& store = slots_.keys();
  packing_.holes_left = std::min(packing_.holes_left, store.hole_bytes());
  if (!packing_.from && store.hole_bytes() < packing_.holes_left + kHoleBytesMin + store.bytes() / kHoleShare)
    return false;
  if (running_.active || deferred_.frozen_revision != 0 || compaction_pending()) return false;
  const std::string from = std::exchange(packing_.from, std::nullopt).value_or("");
  StoredKey previous;
  size_t work = 0;
  for_each_key(Interval(from, std::string_view("\0", 1)), [&](SlotId id, bool) {
    if (work++ > keys) {
      packing_.from = slots_.key(id).to_string();
      return false;
    }
    if (!KeyStore::is_long(slots_[id].key)) previous = slots_.store_key_again(id, previous);
    return true;
  });
  if (!packing_.from) packing_.holes_left = store.hole_bytes();
  return packing_.from.has_value();
}

// ---- Cache ----

// A checkpoint moves over a hundred chunks into the cache, and evicting a chunk of small records is slow. To keep the
// pause short, a call stops as soon as it has made up for new records and for a lower budget.
bool KeyspaceImpl::trim_cache(size_t chunks) {
  if (running_.active) return false;
  size_t budget = cache_budget_.bytes(options_.cache_bytes_max);
  const auto excess = [&] { return static_cast<int64_t>(chunks_.cache_bytes() + chunks_.tail_bytes() - budget); };
  for (; chunks > 0 && chunks_.cache_bytes() > budget; --chunks) {
    bool keep_all = bytes_placed_ + 2 * Chunks::kChunkSize <= budget / kLiveShareDenominator * kLiveShareNumerator;
    bool keep_used = budget >= 4 * Chunks::kChunkSize;
    Position last;
    bool any = chunks_.evict(
        slots_, last,
        [&](SlotId id, Place place, bool used) {
          const Slot& slot = slots_[id];
          if (slot.place != place) return Chunks::Fate::kGarbage;
          bool keep = !slot.tombstone() && (keep_all || (keep_used && used));
          return keep ? Chunks::Fate::kKeep : Chunks::Fate::kDrop;
        },
        [&](SlotId id, Place place) {
          Slot& slot = slots_[id];
          drop_place(slot);
          set_place(slot, place);
        });
    if (!any) break;
    while (!tail_.empty() && tail_.front().position() <= last) tail_.pop_front();
    memory_from_ = std::max(memory_from_, Position{last.main, last.sub + 1});
    if (excess() < trimmed_excess_) break;
  }
  const bool more = chunks_.cache_bytes() > budget && chunks_.cache_bytes() > Chunks::kChunkSize;
  trimmed_excess_ = more ? std::min(trimmed_excess_, excess()) : excess();
  return more;
}

void KeyspaceImpl::cache(Position position, const ColdRecords::Entry& entry) {
  SlotId id = find(entry.record.key);
  if (id == kNoSlot) return;
  Slot& slot = slots_[id];
  if (slot.place || slot.position() != position || slot.tombstone()) return;
  set_place(slot, chunks_.add_copy(id, entry.bytes.view()));
}

// ---- Checkpoint ----

FrozenTail KeyspaceImpl::freeze() {
  CHECK(!checkpoint_open_, "a checkpoint is already in progress");
  CHECK(!running_.active, "cannot checkpoint a partly applied entry");
  checkpoint_open_ = true;
  FrozenTail out;
  out.revision = revision_;
  out.compact_revision = compact_revision_;
  auto first =
      std::partition_point(tail_.begin(), tail_.end(), [&](const TailEntry& e) { return e.main <= frozen_revision_; });
  for (auto it = first; it != tail_.end(); ++it) {
    if (!it->place) continue;
    if (it->deferred) {
      add_tombstone(out, tail_record(*it), slots_[it->place - 1]);
      deferred_.frozen_revision = it->main;
      continue;
    }
    // Consecutive records of a chunk are passed on together, without being read.
    const auto run = it;
    const auto ends_run = [&](const TailEntry& e) { return e.deferred || !Chunks::same_chunk(e.place, run->place); };
    it = std::find_if(run, tail_.end(), ends_run) - 1;
    const std::string_view record = chunks_.bytes(run->place), following = chunks_.entries_after(run->place, it->place);
    out.records.push_back({run->position(), chunks_.chunk(run->place).slice_of(record), following});
    out.bytes += record.size() + following.size() - static_cast<size_t>(it - run) * Chunks::kHeader;
  }
  deferred_.frozen_bytes = deferred_.bytes;
  unfrozen_memory_ = 0;
  out.dead_keys = std::move(dead_keys_);
  dead_keys_.clear();
  if (chain_ != chain_stored_) {
    std::string payload;
    put_fixed(payload, chain_);
    side_.set(SideKind::kKeyspace, kChainId, payload, {applied_.value, kChainN});
    chain_stored_ = chain_;
  }
  side_.freeze(out);
  flushed_revision_ = frozen_revision_;
  frozen_revision_ = revision_;
  checkpoint_mark_ = chunks_.seal();
  return out;
}

void KeyspaceImpl::flushed() {
  CHECK(checkpoint_open_, "no checkpoint is open");
  checkpoint_open_ = false;
  chunks_.flushed(checkpoint_mark_);
  deferred_.bytes -= deferred_.frozen_bytes;
  // A compaction may now free the keys of deferred tombstones, so watchers read those from storage.
  const int64_t last = std::exchange(deferred_.frozen_revision, 0);
  while (!tail_.empty() && tail_.front().main <= last) tail_.pop_front();
  memory_from_ = std::max(memory_from_, Position{last + 1, 0});
}

void KeyspaceImpl::thaw(FrozenTail tail) {
  CHECK(checkpoint_open_, "no checkpoint is open");
  checkpoint_open_ = false;
  frozen_revision_ = flushed_revision_;
  deferred_.frozen_revision = 0;
  for (Position position : std::exchange(dead_keys_, std::move(tail.dead_keys))) bury(position);
  side_.thaw(tail);
}

// ---- Hash and numbers ----

uint64_t KeyspaceImpl::state_hash() const {
  CHECK(!running_.active, "cannot hash a partly applied entry");
  uint64_t h =
      mix(mix(mix(side_.hash(), static_cast<uint64_t>(revision_)), static_cast<uint64_t>(compact_revision_)), chain_);
  auto add_revision = [&h](Position position, bool tombstone) {
    h = mix(mix(h, static_cast<uint64_t>(position.main) << 1 | tombstone), static_cast<uint64_t>(position.sub));
  };
  tree_.walk(
      "", nullptr, [](uint32_t, int64_t) { return false; },
      [&](const KeyTree::Leaf& leaf, uint32_t begin, uint32_t end, int64_t) {
        for (uint32_t i = begin; i < end; ++i) {
          const Slot& slot = slots_[leaf.id(i)];
          if (dies(slot.main(), slot.tombstone(), kNewest, compact_revision_)) continue;
          KeyBuffer buffer;
          const std::string_view key = slots_.key(slot).join(buffer);
          h = mix_bytes(h, key);
          const int64_t compacted = std::max(compact_revision_, limits_.floor_above(key, {}, 0));
          const OlderRevision* older = slot.history_count ? history_.at(slot.history) : nullptr;
          for (uint32_t j = 0; j < slot.history_count; ++j) {
            int64_t next = j + 1 < slot.history_count ? older[j + 1].main() : slot.main();
            if (dies(older[j].main(), older[j].tombstone(), next, compacted)) continue;
            add_revision(older[j].position(), older[j].tombstone());
          }
          add_revision(slot.position(), slot.tombstone());
          if (slot.tombstone()) continue;
          h = mix(mix(h, static_cast<uint64_t>(slots_.create(slot))), slot.version);
          h = mix(mix(h, static_cast<uint64_t>(slots_.lease(slot))), slot.value_size);
        }
        return true;
      });
  return h;
}

KeyspaceStats KeyspaceImpl::stats() const {
  KeyspaceStats s = counters_;
  s.keys = tree_.live();
  s.keys_indexed = tree_.size();
  s.revisions = slots_.used() + history_revisions_;
  s.bytes_logical = bytes_logical_;
  s.bytes_logical_older = bytes_logical_older_;
  s.bytes_tail = chunks_.tail_used_bytes() + deferred_.bytes + side_.changed_bytes();
  s.bytes_cached = chunks_.tail_bytes() + chunks_.cache_bytes();
  s.bytes_index = slots_.bytes() + tree_.bytes() + lookups_.bytes_max() + history_.bytes();
  for (const PrefixUsage* usage : usages_) s.bytes_index += usage->memory_bytes();
  s.bytes_history = history_.bytes();
  s.bytes_keys = slots_.keys().bytes() + slots_.keys().hole_bytes();
  s.leases = leases_.size();
  s.keys_limited = limits_.size();
  s.deaths_unwritten = dead_keys_.size() + side_.deaths_unwritten();
  return s;
}

void KeyspaceImpl::count_usage(PrefixUsage& usage, size_t keys_max) const {
  constexpr size_t kRevisionsPerKey = 32;  // Summing this many revisions costs about as much as reading a key.
  if (!usage.next_key_) return;
  const std::string from = *std::exchange(usage.next_key_, std::nullopt);
  KeyBuffer buffer;
  size_t work = 0;
  for_each_key(Interval(from, std::string_view("\0", 1)), [&](SlotId id, bool live) {
    const Slot& slot = slots_[id];
    const std::string_view key = slots_.key(slot).join(buffer);
    if (work >= keys_max) {
      usage.next_key_ = key;
      return false;
    }
    uint64_t bytes = key.size() + slot.value_size + kRevisionOverhead;
    if (slot.history_count > 0)
      for (uint32_t i = dropped_of(id); i < slot.history_count; ++i)
        bytes += size_of_class(history_.at(slot.history)[i].size_class());
    usage.add(key, static_cast<int64_t>(bytes), live ? 1 : 0);
    work += 1 + slot.history_count / kRevisionsPerKey;
    return true;
  });
}

void KeyspaceImpl::report_usage(const Slot& slot, uint64_t bytes_logical_before, int keys) {
  KeyBuffer buffer;
  const std::string_view key = slots_.key(slot).join(buffer);
  for (PrefixUsage* usage : usages_)
    usage->on_change(key, static_cast<int64_t>(bytes_logical_ - bytes_logical_before), keys);
}

}  // namespace fairlead::mvcc
