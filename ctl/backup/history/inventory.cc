// Works out how the timelines in a store are related, and which of them have ended.
#include <algorithm>

#include "base/planted.h"
#include "base/text.h"
#include "base/time.h"
#include "ctl/backup/history/history.h"

namespace fairlead::archive {

using state::Origin;

void Inventory::add_timeline(const state::Ancestry& ancestry, int64_t stored_at) {
  if (ancestry.empty()) return;
  const bool recorded = ancestry.back().began_ms != 0;
  for (auto end = ancestry.begin(); end != ancestry.end();) {
    Timeline& known = timelines_[(end++)->id];
    const auto detail = [](bool is_recorded, const state::Ancestry& a) {
      return std::tuple(is_recorded, !a.empty() && a.back().began_ms != 0, a.size());
    };
    state::Ancestry own(ancestry.begin(), end);
    if (detail(recorded, own) > detail(known.recorded, known.ancestry)) known.ancestry = std::move(own);
    known.recorded = known.recorded || recorded;
  }
  if (stored_at != 0) timelines_[ancestry.back().id].stored_at = stored_at;
}

state::Ancestry Inventory::ancestry(uint64_t timeline) const {
  const auto it = timelines_.find(timeline);
  return it == timelines_.end() ? state::Ancestry{{.id = timeline}} : it->second.ancestry;
}

std::vector<uint64_t> Inventory::timelines() const {
  std::vector<uint64_t> ids;
  ids.reserve(timelines_.size());
  for (const auto& [id, timeline] : timelines_) ids.push_back(id);
  std::ranges::stable_sort(ids, {}, [this](uint64_t id) { return std::pair(began_ms(id), ancestry(id).size()); });
  return ids;
}

bool Inventory::is_recorded(uint64_t timeline) const {
  const auto it = timelines_.find(timeline);
  return it != timelines_.end() && it->second.recorded;
}

bool Inventory::is_drill(uint64_t timeline) const {
  return state::is_drill(ancestry(timeline)) && !PLANTED(kDrillIsDefault);
}

bool Inventory::is_empty(uint64_t timeline) const {
  return ancestry(timeline).back().origin == Origin::kCreated && last_revision(timeline) <= 1 &&
         std::ranges::none_of(items, [&](const Item& item) { return item.timeline == timeline && item.broken; });
}

// Only an archiver is sure to see the current revision. A snapshot may come from a member that lags.
bool Inventory::was_reverted(const Item& item) const {
  return std::ranges::any_of(items, [&](const Item& later) {
    if (!item.snapshot && item.complete && &later > &item && later.timeline == item.timeline &&
        later.epoch > item.epoch)
      return true;
    return later.timeline == item.timeline && !later.snapshot && later.complete && !later.broken &&
           later.last_revision < item.last_revision && later.first_ms > item.last_ms &&
           later.stored_at > item.stored_at;
  });
}

bool Inventory::is_ancestor(uint64_t ancestor, uint64_t of) const {
  return ancestor != of && std::ranges::count(ancestry(of), ancestor, &state::Branch::id) > 0;
}

// Two timelines without a common ancestor are unrelated if one of them descends from a cluster that was created empty.
// The exception is a later restore of a backup without ancestry, because that backup may be of this very cluster.
bool Inventory::are_related(uint64_t a, uint64_t b) const {
  const state::Ancestry first = ancestry(a), second = ancestry(b);
  if (std::ranges::find_first_of(first, second, {}, &state::Branch::id, &state::Branch::id) != first.end()) return true;
  const auto is_new = [this](const state::Branch& root, const state::Branch& other) {
    return root.origin == Origin::kCreated &&
           (other.origin != Origin::kRestore || began_ms(root.id) >= began_ms(other.id));
  };
  return PLANTED(kUnrelatedEnds) || (!is_new(first.front(), second.front()) && !is_new(second.front(), first.front()));
}

int64_t Inventory::began_ms(uint64_t timeline) const {
  int64_t began = ancestry(timeline).back().began_ms;
  for (const Item& item : items)
    if (item.timeline == timeline && item.first_ms != 0 && (began == 0 || item.first_ms < began)) began = item.first_ms;
  return began;
}

int64_t Inventory::last_primary_ms(uint64_t timeline) const {
  int64_t last = began_ms(timeline);
  for (const Item& item : items)
    if (item.timeline == timeline && item.primary) last = std::max(last, item.last_ms);
  for (const auto& [id, child] : timelines_)
    if (const state::Ancestry& line = child.ancestry;
        line.size() > 1 && line.end()[-2].id == timeline && line.back().origin == Origin::kSwitchover)
      last = std::max(last, line.back().began_ms);
  return last;
}

int64_t Inventory::last_revision(uint64_t timeline) const {
  int64_t last = 0;
  for (const Item& item : items)
    if (item.timeline == timeline) last = std::max(last, item.last_revision);
  return last;
}

bool Inventory::is_ended_by(uint64_t timeline, uint64_t other, int64_t now_ms) const {
  constexpr int64_t kClockToleranceMs = 60'000;
  const Timeline& later = timelines_.at(other);
  const state::Ancestry& line = later.ancestry;
  const bool is_child = line.size() > 1 && line.end()[-2].id == timeline;
  if (is_child && (line.back().origin == Origin::kSwitchover || PLANTED(kBranchEndsParent))) return true;
  if (other == timeline || is_drill(other) || is_ancestor(other, timeline) || !(later.recorded || is_child))
    return false;
  // A cluster that was never written to does not stand in the way of a later restore, or of a cluster that was backed up
  // after it. This is also what an archiver sees on a standby that is not seeded yet.
  if (is_empty(timeline) && last_revision(other) > 1 && last_primary_ms(other) > last_primary_ms(timeline) &&
      last_primary_ms(other) <= now_ms + kClockToleranceMs)
    return true;
  if (!are_related(timeline, other) && !(is_empty(timeline) && line.back().origin == Origin::kRestore)) return false;
  // A lost primary may return briefly before it is demoted. An idle primary is archived once a minute.
  constexpr int64_t kSilenceMs = 150'000;
  if (is_child && line.back().origin == Origin::kForcedPromotion &&
      last_revision(timeline) <= line.back().branch_revision &&
      std::min(last_primary_ms(other), now_ms) > last_primary_ms(timeline) + kSilenceMs &&
      std::ranges::none_of(items, [&](const Item& item) { return item.timeline == timeline && item.broken; }))
    return true;
  const int64_t began = began_ms(other);
  if (last_primary_ms(timeline) >= began || began > now_ms + kClockToleranceMs) return false;

  // Those times come from different machines, so the store's own clock must not contradict them.
  int64_t first_stored = later.stored_at == 0 ? INT64_MAX : later.stored_at;
  for (const Item& item : items)
    if (item.timeline == other && later.stored_at == 0 && item.stored_at != 0)
      first_stored = std::min(first_stored, item.stored_at);
  if (timelines_.contains(timeline) && timelines_.at(timeline).stored_at > first_stored) return false;
  return std::ranges::none_of(items, [&](const Item& item) {
    return item.timeline == timeline && item.primary && item.complete && item.stored_at > first_stored;
  });
}

bool Inventory::has_ended(uint64_t timeline, int64_t now_ms, int64_t by_ms) const {
  return std::ranges::any_of(timelines_, [&](const auto& other) {
    return began_ms(other.first) <= by_ms && is_ended_by(timeline, other.first, now_ms);
  });
}

std::vector<uint64_t> Inventory::current_timelines(int64_t now_ms) const {
  const std::vector<uint64_t> all = timelines();
  std::vector<uint64_t> current;
  for (const uint64_t id : all) {
    // A damaged backup counts, because an unrelated history is no substitute for it.
    const auto has_backups = [&](uint64_t timeline) {
      return std::ranges::any_of(
          items, [&](const Item& i) { return i.timeline == timeline && (i.complete || i.broken || i.snapshot); });
    };
    const auto descends = [&](uint64_t other) { return is_ancestor(id, other) && !is_drill(other); };
    // A timeline without backups matters if it is the newest of a line that has some.
    const bool matters = has_backups(id) || (std::ranges::none_of(all, descends) &&
                                             std::ranges::any_of(ancestry(id), has_backups, &state::Branch::id));
    if (is_recorded(id) && !is_drill(id) && matters && !has_ended(id, now_ms)) current.push_back(id);
  }
  return current;
}

std::string Inventory::describe(uint64_t timeline) const {
  const state::Ancestry line = ancestry(timeline);
  const state::Branch& own = line.back();
  std::string text = own.origin == Origin::kCreated   ? "created empty"
                     : own.origin == Origin::kUnknown ? "of unknown origin"
                                                      : std::string(state::origin_name(own.origin));
  if (line.size() > 1) text += " of " + hex(line.end()[-2].id);
  if (own.branch_revision != 0) text += " at revision " + std::to_string(own.branch_revision);
  if (own.began_ms != 0 && own.origin != Origin::kUnknown) text += " on " + format_rfc3339({own.began_ms / 1000});
  const Item* newest = nullptr;
  for (const Item& item : items)
    if (item.timeline == timeline && item.complete &&
        (newest == nullptr ||
         std::pair(item.last_revision, item.last_ms) > std::pair(newest->last_revision, newest->last_ms)))
      newest = &item;
  if (newest == nullptr) return hex(timeline) + " (" + text + "; no complete backup)";
  return hex(timeline) + " (" + text + "; last backup at revision " + std::to_string(newest->last_revision) + " on " +
         format_rfc3339({newest->last_ms / 1000}) + ": " + newest->url + ")";
}

}  // namespace fairlead::archive
