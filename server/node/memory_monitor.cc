#include "server/node/memory_monitor.h"

#include <algorithm>
#include <string>

#include "base/codec.h"

namespace fairlead::node {

void MemoryMonitor::update(uint64_t watcher_bytes) {
  constexpr uint64_t kSpareMin = 8 << 20;
  const state::State& state = replica_.state();
  const mvcc::KeyspaceStats index = state.keyspace().stats();
  const MemoryPlan own{replica_.config.memory_bytes};
  data_ = state::data_memory(index, state.keyspace().side().totals());
  watcher_bytes_ = watcher_bytes;
  const uint64_t clients = connection_bytes_ + watcher_bytes_;

  // Clients may borrow part of the memory that the data does not use yet, and keep it until they disconnect.
  client_bytes_max_ = own.clients_min() + saturating_sub(own.data_max(), data_.total()) / 4 * 3;
  const uint64_t own_max = saturating_sub(own.data_max(), saturating_sub(clients, own.clients_min()));
  limiting_member_ = state.member_memory().smallest_voter(state.members());
  const MemoryPlan smallest{state.member_memory().of(limiting_member_)};
  data_max_ = smallest.data_max();
  if (own_max < data_max_ && state.configuration().is_voter(replica_.id())) {
    data_max_ = own_max;
    limiting_member_ = replica_.id();
  }

  const uint64_t spare = std::max(kSpareMin, saturating_sub(own.usable(), data_.total() + clients));
  const uint64_t cache =
      std::min<uint64_t>(replica_.config.value_cache_bytes, std::max(spare / 4, saturating_sub(spare, own.total / 4)));
  replica_.keyspace().set_cache_bytes_max(cache);
  buffer_bytes_max_ = saturating_sub(spare - std::min(cache, index.bytes_cached), proposals_.pending_bytes());
  // All members propose at once, and the smallest has to apply it all.
  const uint64_t smallest_spare = std::max(kSpareMin, saturating_sub(smallest.usable(), data_.total()));
  proposals_.set_client_bytes_max(std::min(spare, smallest_spare) / 4);
}

void MemoryMonitor::publish() {
  const state::State& state = replica_.state();
  if (publishing_ || replica_.stopping || replica_.leaving || state.feature_level() < state::kLevelMemory) return;
  if (state.member_memory().of(replica_.id()) == replica_.config.memory_bytes) return;
  std::string payload;
  put_fixed(payload, replica_.config.memory_bytes);
  publishing_ = true;
  proposals_.propose_entry(state::kEntryMemory, payload, OnFollower::kForward,
                           [this](const Status& status, const mvcc::ApplyResult*) {
                             replica_.after(status.is_ok() ? 0 : io::kSecond, [this] { publishing_ = false; });
                           });
}

}  // namespace fairlead::node
