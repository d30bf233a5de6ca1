#include "ctl/backup/history/inventory.h"

#include <algorithm>
#include <tuple>

#include "base/planted.h"

namespace fairlead::history {

// A date in the future proves nothing.
void Inventory::add(Item item) {
  item.in_future = is_future(item.last_ms) && !PLANTED(kFutureDateCounts);
  if (item.in_future && item.stored_at != 0) item.last_ms = item.stored_at * 1000;
  items_.push_back(std::move(item));
}

// Several backups may describe a timeline. The most detailed description is kept.
void Inventory::add_timeline(const Ancestry& ancestry, int64_t stored_at) {
  if (ancestry.empty()) return;
  const bool recorded = ancestry.own().began_ms != 0;
  const auto detail = [](bool is_recorded, const Ancestry& a) {
    return std::tuple(is_recorded, !a.empty() && a.own().began_ms != 0, a.branches().size());
  };
  for (Ancestry line = ancestry; !line.empty(); line = line.of_parent()) {
    Timeline& known = timelines_[line.timeline()];
    if (detail(recorded, line) > detail(known.recorded, known.ancestry)) known.ancestry = line;
    known.recorded = known.recorded || recorded;
  }
  if (stored_at != 0) timelines_[ancestry.timeline()].stored_at = stored_at;
}

template <typename Predicate>
bool Inventory::any_item(uint64_t timeline, const Predicate& predicate) const {
  return std::ranges::any_of(items_, [&](const Item& item) { return item.timeline == timeline && predicate(item); });
}

std::vector<uint64_t> Inventory::timelines() const {
  std::vector<std::tuple<int64_t, size_t, uint64_t>> order;
  order.reserve(timelines_.size());
  for (const auto& [id, timeline] : timelines_)
    order.emplace_back(began_ms(id), timeline.ancestry.branches().size(), id);
  std::ranges::sort(order);
  std::vector<uint64_t> ids;
  ids.reserve(order.size());
  for (const auto& [began, depth, id] : order) ids.push_back(id);
  return ids;
}

Ancestry Inventory::ancestry(uint64_t timeline) const {
  const auto it = timelines_.find(timeline);
  return it == timelines_.end() ? Ancestry{{.id = timeline}} : it->second.ancestry;
}

bool Inventory::is_recorded(uint64_t timeline) const {
  const auto it = timelines_.find(timeline);
  return it != timelines_.end() && it->second.recorded;
}

bool Inventory::is_test_data(uint64_t timeline) const {
  const auto it = timelines_.find(timeline);
  return it != timelines_.end() && it->second.ancestry.is_test_data() && !PLANTED(kDrillIsDefault);
}

// Two timelines without a common ancestor are unrelated if one of them descends from a cluster that was created empty.
// The exception is a later restore of a backup without ancestry, because that backup may be of this very cluster.
bool Inventory::are_related(uint64_t a, uint64_t b) const {
  const Ancestry first = ancestry(a), second = ancestry(b);
  if (first.shares_a_timeline_with(second) || PLANTED(kUnrelatedEnds)) return true;
  const auto is_new = [this](const Branch& root, const Branch& other) {
    return root.origin == Origin::kCreated &&
           (other.origin != Origin::kRestore || began_ms(root.id) >= began_ms(other.id));
  };
  return !is_new(first.root(), second.root()) && !is_new(second.root(), first.root());
}

int64_t Inventory::last_revision(uint64_t timeline) const {
  int64_t last = 0;
  for (const Item& item : items_)
    if (item.timeline == timeline) last = std::max(last, item.last_revision);
  return last;
}

bool Inventory::has_keys(uint64_t timeline) const {
  return any_item(timeline,
                  [](const Item& item) { return PLANTED(kV2IsEmpty) ? item.last_revision > 1 : item.has_keys(); });
}

bool Inventory::has_broken_item(uint64_t timeline) const {
  return any_item(timeline, [](const Item& item) { return item.broken; });
}

bool Inventory::never_had_keys(uint64_t timeline) const {
  return ancestry(timeline).own().origin == Origin::kCreated && !has_keys(timeline) && !has_broken_item(timeline);
}

bool Inventory::is_empty(uint64_t timeline) const {
  return never_had_keys(timeline) && !any_item(timeline, [](const Item& item) { return item.users != 0; });
}

bool Inventory::is_outdated(const Item& item) const {
  return !item.confirmed && any_item(item.timeline, [&](const Item& other) {
    return other.snapshot && other.last_ms < item.last_ms && other.last_revision > item.last_revision;
  });
}

int64_t Inventory::began_ms(uint64_t timeline) const {
  int64_t began = ancestry(timeline).own().began_ms;
  for (const Item& item : items_)
    if (item.timeline == timeline && item.first_ms != 0 && (began == 0 || item.first_ms < began)) began = item.first_ms;
  return began;
}

// A switchover shows that the parent was the primary until then.
int64_t Inventory::confirmed_ms(uint64_t timeline) const {
  int64_t last = began_ms(timeline);
  for (const Item& item : items_)
    if (item.timeline == timeline && item.confirmed) last = std::max(last, item.last_ms);
  for (const auto& [id, child] : timelines_)
    if (child.ancestry.parent() == timeline && child.ancestry.own().origin == Origin::kSwitchover)
      last = std::max(last, child.ancestry.own().began_ms);
  return last;
}

// An aborted switchover makes the cluster a primary again, on the same timeline.
bool Inventory::was_demoted(uint64_t timeline) const {
  return any_item(timeline, [&](const Item& demoted) {
    return demoted.demoted_ms != 0 && !any_item(timeline, [&](const Item& item) {
             return item.confirmed && !item.broken && item.last_ms > demoted.demoted_ms;
           });
  });
}

int64_t Inventory::record_stored_at(uint64_t timeline) const {
  const auto it = timelines_.find(timeline);
  return it == timelines_.end() ? 0 : it->second.stored_at;
}

int64_t Inventory::first_stored_at(uint64_t timeline) const {
  if (const int64_t record = record_stored_at(timeline); record != 0) return record;
  int64_t first = INT64_MAX;
  for (const Item& item : items_)
    if (item.timeline == timeline && item.stored_at != 0) first = std::min(first, item.stored_at);
  return first;
}

int64_t Inventory::last_stored_at(uint64_t timeline) const {
  int64_t last = record_stored_at(timeline);
  for (const Item& item : items_)
    if (item.timeline == timeline && item.confirmed && item.is_usable()) last = std::max(last, item.stored_at);
  return last;
}

}  // namespace fairlead::history
