#include "server/mvcc/keyspace.h"

#include <algorithm>

#include "server/mvcc/impl.h"

namespace fairlead::mvcc {

Keyspace::Keyspace(const KeyspaceOptions& options) : impl_(std::make_shared<KeyspaceImpl>(options)) {}
Keyspace::~Keyspace() = default;
Keyspace::Keyspace(Keyspace&&) noexcept = default;
Keyspace& Keyspace::operator=(Keyspace&&) noexcept = default;

int64_t Keyspace::revision() const { return impl_->revision_; }
int64_t Keyspace::compact_revision() const { return impl_->compact_revision_; }
const HistoryLimits& Keyspace::history_limits() const { return impl_->limits_; }

std::vector<Position> Keyspace::needs(const Command& command, const ColdRecords& values) const {
  return impl_->needs(command, values);
}
void Keyspace::apply(const Command& command, Index applied, const ColdRecords& values, ApplyResult& out) {
  bool done = impl_->apply_some(command, applied, values, kNoLimit, out);
  CHECK(done, "an apply without a key limit must finish in one step");
}
bool Keyspace::apply_some(const Command& command, Index applied, const ColdRecords& values, size_t keys,
                          ApplyResult& out) {
  return impl_->apply_some(command, applied, values, std::max<size_t>(1, keys), out);
}
void Keyspace::skip_revision() { ++impl_->revision_; }
bool Keyspace::applying() const { return impl_->running_.active; }
std::optional<KeyRecord> Keyspace::event_prev(const Event& event) const {
  impl_->cache_budget_.on_previous_read(impl_->revision_);
  if (!event.prev_place) return std::nullopt;
  return impl_->chunks_.record(event.prev_place);
}

Status Keyspace::range(const RangeRequest& request, const ColdRecords& values, RangeResult& out,
                       std::vector<Position>& missing) const {
  CHECK(!unloaded());
  return impl_->range(request, values, out, missing);
}
Status Keyspace::read_txn(const TxnRequest& request, const ColdRecords& values, TxnResult& out,
                          std::vector<Position>& missing) const {
  CHECK(!unloaded());
  return impl_->read_txn(request, values, out, missing);
}
uint64_t Keyspace::count(std::string_view key, std::string_view range_end) const {
  return impl_->count_newest(Interval(key, range_end));
}
Status Keyspace::check_revision(int64_t revision) const { return impl_->check_revision(revision); }

Keyspace::Pin Keyspace::pin(int64_t revision) {
  CHECK(revision >= impl_->compact_revision_, "cannot pin a compacted revision");
  return pin_compacted(revision);
}
Keyspace::Pin Keyspace::pin_compacted(int64_t revision) {
  CHECK(revision >= impl_->compaction_.target(), "cannot pin a revision that is being dropped");
  CHECK(!unloaded());
  impl_->pins_.revisions.insert(revision);
  impl_->pins_.by_id[impl_->pins_.next_id] = revision;
  return impl_->pins_.next_id++;
}
void Keyspace::unpin(Pin pin) {
  auto it = impl_->pins_.by_id.find(pin);
  CHECK(it != impl_->pins_.by_id.end(), "revision is not pinned");
  impl_->pins_.revisions.erase(impl_->pins_.revisions.find(it->second));
  impl_->pins_.by_id.erase(it);
}
void Keyspace::advance_pin(Pin pin, int64_t revision) {
  auto it = impl_->pins_.by_id.find(pin);
  CHECK(it != impl_->pins_.by_id.end() && it->second <= revision, "a pin can only move forward");
  impl_->pins_.revisions.erase(impl_->pins_.revisions.find(std::exchange(it->second, revision)));
  impl_->pins_.revisions.insert(revision);
}
std::optional<int64_t> Keyspace::lowest_pin() const {
  return impl_->pins_.revisions.empty() ? std::nullopt : std::optional(*impl_->pins_.revisions.begin());
}

void Keyspace::cache(Position position, const ColdRecords::Entry& entry) { impl_->cache(position, entry); }
bool Keyspace::cache_has_room() const { return impl_->cache_has_room(); }
bool Keyspace::compact_slice(size_t keys) { return impl_->compact_slice(keys); }
bool Keyspace::compaction_pending() const { return impl_->compaction_pending(); }
bool Keyspace::trim_histories(size_t revisions) { return impl_->trim_histories(revisions); }
bool Keyspace::pack_keys(size_t keys) { return impl_->pack_keys(keys); }
bool Keyspace::trim_cache(size_t chunks) { return impl_->trim_cache(chunks); }

void Keyspace::set_cache_bytes_max(size_t bytes) { impl_->options_.cache_bytes_max = bytes; }

uint64_t Keyspace::checkpoint_memory() const {
  constexpr uint64_t kBytesPerDeath = 3 * sizeof(Position);
  return impl_->unfrozen_memory_ + impl_->side_.changed_bytes() +
         (impl_->dead_keys_.size() + impl_->side_.deaths_unwritten()) * kBytesPerDeath;
}

FrozenTail Keyspace::freeze() {
  FrozenTail tail = impl_->freeze();
  if (!tail.tombstones.empty())
    tail.index = std::make_shared<FrozenKeys>(FrozenKeys{impl_, impl_->slots_.keys().directory()});
  return tail;
}
void Keyspace::flushed() { impl_->flushed(); }
void Keyspace::thaw(FrozenTail tail) { impl_->thaw(std::move(tail)); }

std::unique_ptr<BulkLoader> Keyspace::load(int64_t revision, int64_t compact_revision) {
  CHECK(impl_->revision_ == 1 && impl_->tree_.size() == 0, "only a new keyspace can be loaded");
  impl_->begin_at(revision, compact_revision);
  return std::unique_ptr<BulkLoader>(new BulkLoader(impl_.get()));
}

Keyspace Keyspace::unload() {
  CHECK(impl_->pins_.by_id.empty(), "cannot unload the index while reads are open");
  unloaded_stats_ = stats();
  Keyspace old(impl_->options_);
  std::swap(impl_, old.impl_);
  impl_->begin_at(old.revision(), old.compact_revision());
  std::swap(impl_->side_, old.impl_->side_);
  std::swap(impl_->leases_, old.impl_->leases_);
  impl_->bytes_logical_ = old.bytes_logical();
  return old;
}

uint64_t Keyspace::state_hash() const { return impl_->state_hash(); }
uint64_t Keyspace::bytes_logical() const { return impl_->bytes_logical(); }
void Keyspace::track_usage(std::vector<PrefixUsage*> usages) { impl_->usages_ = std::move(usages); }
void Keyspace::count_usage(PrefixUsage& usage, size_t keys) const {
  impl_->count_usage(usage, std::max<size_t>(1, keys));
}
KeyspaceStats Keyspace::stats() const { return unloaded_stats_ ? *unloaded_stats_ : impl_->stats(); }

std::optional<Keyspace::LeaseInfo> Keyspace::lease(int64_t id) const {
  auto it = impl_->leases_.find(id);
  if (it == impl_->leases_.end()) return std::nullopt;
  return LeaseInfo{id, it->second.ttl, it->second.remaining_ttl, it->second.keys};
}
std::vector<Keyspace::LeaseInfo> Keyspace::leases() const {
  std::vector<LeaseInfo> out;
  out.reserve(impl_->leases_.size());
  for (const auto& [id, lease] : impl_->leases_) out.push_back({id, lease.ttl, lease.remaining_ttl, lease.keys});
  return out;
}
std::vector<std::string> Keyspace::lease_keys(int64_t id) const {
  CHECK(!unloaded());
  std::vector<std::string> keys;
  auto it = impl_->leases_.find(id);
  if (it == impl_->leases_.end()) return keys;
  for (SlotId slot = it->second.first; slot != kNoSlot; slot = impl_->slots_.next_of_lease(slot)) {
    keys.push_back(impl_->slots_.key(slot).to_string());
  }
  std::sort(keys.begin(), keys.end());
  return keys;
}

void Keyspace::for_each_lease_key(int64_t id, const std::function<bool(std::string_view key)>& visit) const {
  CHECK(!unloaded());
  auto it = impl_->leases_.find(id);
  if (it == impl_->leases_.end()) return;
  for (SlotId slot = it->second.first; slot != kNoSlot; slot = impl_->slots_.next_of_lease(slot)) {
    KeyBuffer buffer;
    if (!visit(impl_->slots_.key(slot).join(buffer))) return;
  }
}

SideTable& Keyspace::side() { return impl_->side_; }
const SideTable& Keyspace::side() const { return impl_->side_; }

// ---- History ----

Position Keyspace::history_in_memory_from() const { return impl_->memory_from_; }

std::optional<KeyRecord> Keyspace::memory_record_at_or_after(Position from) const {
  const auto& tail = impl_->tail_;
  auto it =
      std::lower_bound(tail.begin(), tail.end(), from, [](const auto& e, Position p) { return e.position() < p; });
  while (it != tail.end() && !it->place) ++it;
  if (it == tail.end() || it->main > impl_->revision_) return std::nullopt;
  return impl_->tail_record(*it);
}

Position Keyspace::next_memory_position(Position from) const {
  const auto& tail = impl_->tail_;
  auto it =
      std::lower_bound(tail.begin(), tail.end(), from, [](const auto& e, Position p) { return e.position() < p; });
  while (it != tail.end() && !it->place) ++it;
  Position end{impl_->revision_ + 1, 0};
  return it == tail.end() ? end : std::min(end, it->position());
}

std::optional<KeyRecord> Keyspace::memory_record(std::string_view key, Position position) const {
  if (const auto* entry = impl_->tail_entry(position))
    return entry->deferred ? tombstone_record(position, key) : impl_->chunks_.record(entry->place);
  SlotId id = impl_->find(key);
  if (id == kNoSlot || impl_->slots_[id].position() != position) return std::nullopt;
  Place place = impl_->slots_[id].place;
  if (!place) return std::nullopt;
  return impl_->chunks_.record(place);
}

size_t Keyspace::record_bytes(std::string_view key, Position position) const {
  const SlotId id = impl_->find(key);
  return id == kNoSlot ? 0 : impl_->logical_size_at(impl_->slots_[id], position);
}

std::vector<Position> Keyspace::revisions_of(std::string_view key, Position from, size_t max) const {
  CHECK(!unloaded());
  std::vector<Position> out;
  SlotId id = impl_->find(key);
  if (id == kNoSlot) return out;
  const Slot& slot = impl_->slots_[id];
  const OlderRevision* older = slot.history_count ? impl_->history_.at(slot.history) : nullptr;
  const OlderRevision* end = older + slot.history_count;
  older += impl_->dropped_of(id);
  const OlderRevision* it =
      std::partition_point(older, end, [&](const OlderRevision& r) { return r.position() < from; });
  for (; it != end && out.size() < max; ++it) out.push_back(it->position());
  if (out.size() < max && slot.position() >= from && slot.main() <= impl_->revision_) out.push_back(slot.position());
  return out;
}

std::optional<Position> Keyspace::previous(std::string_view key, Position position) const {
  impl_->cache_budget_.on_previous_read(impl_->revision_);
  if (position.main <= impl_->compact_revision_) return std::nullopt;
  if (impl_->limits_.floor_above(key, {}, position.main - 1) != 0) return std::nullopt;
  return position_at(key, position.main - 1);
}

std::optional<Position> Keyspace::position_at(std::string_view key, int64_t revision) const {
  const SlotId id = impl_->find(key);
  return id == kNoSlot ? std::nullopt : impl_->position_at(impl_->slots_[id], revision);
}

int64_t Keyspace::lease_of(std::string_view key) const {
  return position_at(key, revision()) ? impl_->slots_.lease(impl_->slots_[impl_->find(key)]) : 0;
}

}  // namespace fairlead::mvcc
