#include "server/mvcc/copier.h"

#include <algorithm>

#include "base/planted.h"
#include "server/mvcc/impl.h"
#include "server/mvcc/lease.h"

namespace fairlead::mvcc {

Copier::Copier(Keyspace& keyspace, Index entry) : impl_(keyspace.impl_.get()), entry_(entry) {
  CHECK(!impl_->running_.active && entry > impl_->applied_, "entries must be applied once and in order");
  impl_->applied_ = entry;
  impl_->running_.active = true;
}

bool Copier::write_revision(std::span<const KeyRecord>& records, size_t keys_max, ApplyResult& out) {
  KeyspaceImpl& impl = *impl_;
  if (!in_revision_) {
    out.events.clear();
    out.events_omitted = false;
    impl.deferred_.entry_bytes = 0;
    impl.deferred_.event_keys.clear();
  }
  const ColdRecords none;
  KeyspaceImpl::Txn txn{none, out, records.front().position.main};
  do {
    const KeyRecord& record = records.front();
    if (record.lease != 0 && !impl.leases_.contains(record.lease))
      set_lease(record.lease, PLANTED(kUnknownLeasePermanent) ? kLeaseTtlMax : kUnknownLeaseTtl);
    SlotId id = impl.find(record.key);
    const bool fresh = id == kNoSlot;
    if (fresh) {
      id = impl.tree_.insert(record.key);
      impl.lookups_.add(record.key, id);
    }
    impl.write(txn, id, fresh, record);
    if (record.tombstone()) impl.compaction_.mark(id);
    if (record.tombstone() && impl.slots_[id].limited) set_limit(record.key, *impl.limits_.find(record.key));
    records = records.subspan(1);
    in_revision_ = !records.empty() && records.front().position.main == txn.main;
  } while (in_revision_ && txn.sub < keys_max);
  impl.counters_.events_total += txn.sub;
  if (!in_revision_) out.revision = impl.revision_ = txn.main;
  return !in_revision_;
}

void Copier::advance(int64_t revision, int64_t compact_revision) {
  impl_->revision_ = std::max(impl_->revision_, revision);
  if (compact_revision > impl_->compact_revision_)
    CHECK(impl_->run_compact({compact_revision}).is_ok(), "cannot compact a future revision");
}

void Copier::set_lease(int64_t id, int64_t ttl) {
  KeyspaceImpl::Lease& lease = impl_->leases_[id];
  if (lease.ttl == ttl && lease.remaining_ttl == 0) return;
  lease.ttl = ttl;
  lease.remaining_ttl = 0;
  impl_->store_lease(id, lease, next_position());
}

void Copier::remove_lease(int64_t id) {
  const auto it = impl_->leases_.find(id);
  if (it == impl_->leases_.end() || it->second.keys > 0) return;
  impl_->leases_.erase(it);
  impl_->side_.erase(SideKind::kLease, lease_record_id(id));
}

// The result must not depend on how much history this member has freed. So a floor never falls while it has an effect,
// and a compacted tombstone counts as a missing key.
void Copier::set_limit(std::string_view key, std::optional<HistoryLimit> limit) {
  KeyspaceImpl& impl = *impl_;
  const SlotId id = impl.find(key);
  if (id == kNoSlot) return;
  Slot& slot = impl.slots_[id];
  if (slot.tombstone() && slot.main() < impl.compact_revision_) return;
  const HistoryLimit* old = impl.limits_.find(key);
  const int64_t floor = old != nullptr && old->floor > impl.compact_revision_ ? old->floor : 0;
  HistoryLimit next = limit.value_or(HistoryLimit());
  if (slot.tombstone()) next.keep = 0;
  next.floor = std::max(floor, std::min(next.floor, slot.main()));
  slot.limited = next.keep > 0;
  impl.limits_.erase(key);
  impl.side_.erase(SideKind::kHistoryLimit, key);
  if (!limit && floor == 0) return;
  impl.limits_.set(key, next);
  impl.side_.set(SideKind::kHistoryLimit, key, encode_history_limit(next), next_position());
}

void Copier::finish() { impl_->running_.active = false; }

}  // namespace fairlead::mvcc
