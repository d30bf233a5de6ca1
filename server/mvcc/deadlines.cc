#include "server/mvcc/deadlines.h"

#include <algorithm>
#include <utility>

#include "base/check.h"

namespace fairlead::mvcc {

void Deadlines::set(Handle& handle, int64_t id, int64_t deadline_ms, int64_t duration_ms) {
  const bool erased = deadline_ms == kNever && duration_ms == kNever;
  if (handle == 0 && erased) return;
  if (handle == 0) handle = allocate();
  Node& node = nodes_[handle - 1];
  node.entry = {deadline_ms, id};
  node.duration_ms = duration_ms;
  node.epoch = epoch_;
  update(handle);
  size_t parent = handle / 2;
  while (parent > 0 && update(parent)) parent /= 2;
  if (erased) free_.push_back(std::exchange(handle, 0));
}

void Deadlines::restart(int64_t now_ms) {
  ++epoch_;
  restart_ms_ = now_ms;
}

int64_t Deadlines::deadline_ms(Handle handle) const {
  if (handle == 0) return kNever;
  const Node& node = nodes_[handle - 1];
  return node.epoch == epoch_ ? node.entry.ms : after_restart(node.duration_ms);
}

Deadlines::Handle Deadlines::allocate() {
  if (free_.empty()) {
    CHECK(nodes_.size() < std::numeric_limits<Handle>::max(), "too many lease deadlines");
    nodes_.emplace_back();
    return static_cast<Handle>(nodes_.size());
  }
  const Handle handle = free_.back();
  free_.pop_back();
  return handle;
}

// Recomputes a node from its children. Returns false if its ancestors are not affected.
bool Deadlines::update(size_t at) {
  ++updates_total_;
  Node& node = nodes_[at - 1];
  const Node old = node;
  if (node.epoch != epoch_) node.entry.ms = after_restart(node.duration_ms);
  node.epoch = epoch_;
  node.earliest = std::min({node.entry, earliest(2 * at), earliest(2 * at + 1)});
  node.shortest = std::min({Entry{node.duration_ms, node.entry.id}, shortest(2 * at), shortest(2 * at + 1)});
  return node.epoch != old.epoch || node.earliest != old.earliest || node.shortest != old.shortest;
}

Deadlines::Entry Deadlines::earliest(size_t at) const {
  if (at > nodes_.size()) return {};
  const Node& node = nodes_[at - 1];
  return node.epoch == epoch_ ? node.earliest : Entry{after_restart(node.shortest.ms), node.shortest.id};
}

}  // namespace fairlead::mvcc
