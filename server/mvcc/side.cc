#include "server/mvcc/side.h"

#include <algorithm>
#include <bit>

#include "base/check.h"
#include "base/codec.h"
#include "server/mvcc/mix.h"

namespace fairlead::mvcc {
namespace {

constexpr size_t kRetiredMin = 64;  // fewer are not worth a pass over the list
// Records share a block of about this size. One allocation for each would leave the heap with a hole for each after
// the checkpoint, and malloc blocks the event loop for milliseconds while it sorts those.
constexpr size_t kBlockBytes = 2048;
constexpr size_t kSpareBytes = 32;  // of a payload's capacity; quotas count only its size
constexpr size_t kFramingBytesMax = 48;  // of a record, beside its id and payload
constexpr size_t kRecentSlotsMax = 1 << 18;
constexpr size_t kRecentSlotsPerEntry = 8;

struct Found {
  size_t offset = 0;
  size_t size = 0;  // 0: all records of the block lie before
  SidePosition position;
};

// The block's first record at or behind `position`.
Found find_in_block(std::string_view block, SidePosition position) {
  for (Reader in(block); !in.at_end();) {
    const size_t offset = block.size() - in.remaining();
    in.fixed<uint32_t>();  // CRC
    Reader body(in.lengthed());
    body.bytes(2);  // type, flags
    const SidePosition at{body.varint(), body.varint()};
    if (!(at < position)) return {offset, block.size() - in.remaining() - offset, at};
  }
  return {block.size(), 0, {}};
}

void shrink_below(std::string& block, size_t bytes) {
  if (block.size() < bytes) block.shrink_to_fit();
}

auto block_of(std::deque<FrozenTail::Side>& blocks, SidePosition position) {
  return std::partition_point(blocks.begin(), blocks.end(), [&](const auto& b) { return b.position < position; });
}

}  // namespace

void SideTable::set(SideKind kind, std::string_view id, std::string_view payload, SidePosition position) {
  CHECK(!frozen_to_ || *frozen_to_ < position, "a metadata record must be newer than the last checkpoint");
  if (observer_) observer_(kind, id);
  if (kind == queued_kind_) set_queued();
  Entries::value_type* known = recent(kind, id);
  bool fresh = false;
  if (known == nullptr) {
    const auto [it, inserted] = entries_.try_emplace({kind, std::string(id)});
    known = &*it;
    fresh = inserted;
    if (kind == SideKind::kV2Node) recent_slot(id) = known;
  }
  Entry& entry = known->second;
  if (!fresh) {
    retire(entry.position);
    totals_.remove(kind, id, entry.payload);
  }
  totals_.add(kind, id, payload);
  entry.payload.assign(payload);
  if (entry.payload.capacity() > 2 * payload.size() + kSpareBytes) entry.payload.shrink_to_fit();
  entry.position = position;
  add_change({position, 0, kind, id, payload});
}

void SideTable::add_change(const SideRecord& record) {
  if (!changed_.empty() && !(changed_.back().position < record.position)) {  // rare
    std::string encoded;
    append_side_record(encoded, record);
    changed_bytes_ += encoded.size();
    FrozenTail::Side& block = *block_of(changed_, record.position);
    retired_ -= block.records.empty();
    block.records.insert(find_in_block(block.records, record.position).offset, encoded);
    return;
  }
  const size_t bytes_max = record.id.size() + record.payload.size() + kFramingBytesMax;
  if (!changed_.empty() && changed_.back().records.size() + bytes_max <= kBlockBytes) {
    retired_ -= changed_.back().records.empty();
  } else {
    if (!changed_.empty()) shrink_below(changed_.back().records, kBlockBytes * 3 / 4);
    changed_.emplace_back();
  }
  FrozenTail::Side& block = changed_.back();
  block.records.reserve(std::max(kBlockBytes, bytes_max));
  const size_t before = block.records.size();
  append_side_record(block.records, record);
  changed_bytes_ += block.records.size() - before;
  block.position = record.position;
}

SideTable::Entries::value_type* SideTable::recent(SideKind kind, std::string_view id) const {
  if (kind != SideKind::kV2Node || !recent_) return nullptr;
  Entries::value_type* known = recent_[crc32c(id) & (recent_slots_ - 1)];
  return known != nullptr && known->first.second == id ? known : nullptr;
}

// More slots start empty.
SideTable::Entries::value_type*& SideTable::recent_slot(std::string_view id) {
  const size_t wanted = std::min(kRecentSlotsPerEntry * entries_.size(), kRecentSlotsMax);
  if (!recent_ || recent_slots_ < wanted) {
    recent_slots_ = std::bit_ceil(wanted);
    recent_ = std::make_unique<Entries::value_type*[]>(recent_slots_);
  }
  return recent_[crc32c(id) & (recent_slots_ - 1)];
}

void SideTable::enqueue(SideKind kind, std::string id, std::string payload, SidePosition position) {
  if (observer_) observer_(kind, id);
  if (kind != queued_kind_) set_queued();
  CHECK(queue_.empty() || queue_.back().first < id, "queued metadata IDs must increase");
  queued_kind_ = kind;
  queued_bytes_ += payload.size();
  totals_.add(kind, id, payload);
  queue_.emplace_back(std::move(id), Entry{std::move(payload), position});
}

void SideTable::set_queued() {
  queued_bytes_ = 0;
  const SideKind kind = std::exchange(queued_kind_, {});
  for (; !queue_.empty(); queue_.pop_front()) {
    const auto& [id, entry] = queue_.front();
    totals_.remove(kind, id, entry.payload);
    set(kind, id, entry.payload, entry.position);
  }
}

std::deque<SideTable::Queued>::const_iterator SideTable::queued_from(SideKind kind, std::string_view id) const {
  if (kind != queued_kind_) return queue_.end();
  return std::partition_point(queue_.begin(), queue_.end(), [id](const Queued& one) { return one.first < id; });
}

bool SideTable::erase(SideKind kind, std::string_view id) {
  if (observer_) observer_(kind, id);
  if (kind == queued_kind_ && !queue_.empty() && id >= queue_.front().first) {
    if (id == queue_.front().first) {
      queued_bytes_ -= queue_.front().second.payload.size();
      totals_.remove(kind, id, queue_.front().second.payload);
      queue_.pop_front();
      return true;
    }
    set_queued();
  }
  auto it = entries_.find(std::pair{kind, id});
  if (it == entries_.end()) return false;
  retire(it->second.position);
  totals_.remove(kind, id, it->second.payload);
  if (recent(kind, id) != nullptr) recent_slot(id) = nullptr;
  entries_.erase(it);
  return true;
}

void SideTable::retire(SidePosition position) {
  if (frozen_to_ && position <= *frozen_to_) {
    dead_.push_back(position);
    return;
  }
  auto block = block_of(changed_, position);
  const Found found = block == changed_.end() ? Found() : find_in_block(block->records, position);
  CHECK(found.size > 0 && found.position == position, "metadata record not found");
  changed_bytes_ -= found.size;
  block->records.erase(found.offset, found.size);
  shrink_below(block->records, block->records.capacity() / 4);
  if (!block->records.empty()) return;
  ++retired_;
  if (retired_ < kRetiredMin || retired_ * 2 < changed_.size()) return;
  std::erase_if(changed_, [](const FrozenTail::Side& s) { return s.records.empty(); });
  retired_ = 0;
}

const std::string* SideTable::find(SideKind kind, std::string_view id) const {
  if (const Entries::value_type* known = recent(kind, id)) return &known->second.payload;
  auto it = entries_.find(std::pair{kind, id});
  if (it != entries_.end()) return &it->second.payload;
  const auto queued = queued_from(kind, id);
  return queued != queue_.end() && queued->first == id ? &queued->second.payload : nullptr;
}

void SideTable::for_each(SideKind kind,
                         const std::function<void(std::string_view id, std::string_view payload)>& f) const {
  scan(kind, {}, [&f](std::string_view id, std::string_view payload) {
    f(id, payload);
    return true;
  });
}

void SideTable::scan(SideKind kind, std::string_view from,
                     const std::function<bool(std::string_view id, std::string_view payload)>& f) const {
  auto queued = queued_from(kind, from);
  for (auto it = entries_.lower_bound(std::pair{kind, from}); it != entries_.end() && it->first.first == kind; ++it)
    if (!f(it->first.second, it->second.payload)) return;
  while (queued != queue_.end() && f(queued->first, queued->second.payload)) ++queued;
}

void SideTable::load(const SideRecord& record) {
  auto [it, fresh] = entries_.try_emplace({record.kind, std::string(record.id)});
  Entry& entry = it->second;
  frozen_to_ = std::max(frozen_to_.value_or(record.position), record.position);
  if (!fresh) dead_.push_back(std::min(entry.position, record.position));  // two records: the later one counts
  if (!fresh && entry.position > record.position) return;
  if (!fresh) totals_.remove(record.kind, record.id, entry.payload);
  totals_.add(record.kind, record.id, record.payload);
  entry.payload.assign(record.payload);
  entry.position = record.position;
}

void SideTable::freeze(FrozenTail& out) {
  set_queued();
  flushed_to_ = frozen_to_;
  if (!changed_.empty()) frozen_to_ = changed_.back().position;
  out.side = std::exchange(changed_, {});
  out.bytes += std::exchange(changed_bytes_, 0);
  retired_ = 0;
  out.dead_side = std::exchange(dead_, {});
}

void SideTable::thaw(FrozenTail& tail) {
  frozen_to_ = flushed_to_;
  std::vector<SidePosition> died = std::exchange(dead_, std::exchange(tail.dead_side, {}));
  for (const FrozenTail::Side& side : tail.side) {
    changed_bytes_ += side.records.size();
    retired_ += side.records.empty();
  }
  changed_.insert(changed_.begin(), std::make_move_iterator(tail.side.begin()),
                  std::make_move_iterator(tail.side.end()));
  tail.side.clear();
  for (SidePosition position : died) retire(position);
}

uint64_t SideTable::hash() const {
  uint64_t h = 0;
  for (const auto& [key, entry] : entries_) {
    if (key.first >= SideKind::kV2Node) break;
    if (key.first == SideKind::kKeyspace) continue;
    h = mix(h, static_cast<uint64_t>(key.first));
    h = mix_bytes(mix_bytes(h, key.second), entry.payload);
  }
  for_each(SideKind::kHistoryLimit, [&h](auto key, auto limit) { h = mix_bytes(mix_bytes(h, key), limit); });
  return h;
}

}  // namespace fairlead::mvcc
