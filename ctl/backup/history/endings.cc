#include "ctl/backup/history/endings.h"

#include <algorithm>

#include "base/planted.h"

namespace fairlead::history {
namespace {

// A timeline, and another one that may have ended it.
struct Case {
  const Inventory& inventory;
  uint64_t timeline = 0;
  uint64_t other = 0;
  Ancestry other_line = inventory.ancestry(other);

  bool other_began_with(Origin origin) const { return other_line.own().origin == origin; }
  bool other_is_child() const { return timeline != 0 && other_line.parent() == timeline; }
  // Nothing follows from a timeline of which only the ID is known.
  bool other_is_known() const { return inventory.is_recorded(other) || other_is_child(); }
};

// ---- reasons

bool is_switchover(const Case& c) {
  return c.other_is_child() && (c.other_began_with(Origin::kSwitchover) || PLANTED(kBranchEndsParent));
}

// A lost primary may return, and be backed up, shortly before it is demoted.
bool is_failover_without_loss(const Case& c) {
  return c.other_is_child() && c.other_began_with(Origin::kForcedPromotion) &&
         c.other_line.contains(c.timeline, c.inventory.last_revision(c.timeline)) &&
         !c.inventory.has_broken_item(c.timeline);
}

// A job may have backed up a cluster before it was seeded or first used.
bool is_data_after_empty(const Case& c) {
  return c.other_is_known() && c.inventory.is_empty(c.timeline) && c.inventory.has_keys(c.other);
}

// A cluster often restarts empty, and is backed up, just before it is restored. Its users do not count here, because its
// installation may have created root.
bool is_restore_over_empty(const Case& c) {
  return c.other_is_known() && c.other_began_with(Origin::kRestore) && c.inventory.never_had_keys(c.timeline);
}

// A cluster that was created empty is related to no earlier one, so it never ends the backups of the data that it has lost.
bool is_successor(const Case& c) {
  return c.other_is_known() && c.inventory.are_related(c.timeline, c.other) &&
         !c.inventory.ancestry(c.timeline).descends_from(c.other);
}

// ---- vetoes

bool other_is_test_data(const Case& c) { return c.inventory.is_test_data(c.other); }

bool other_was_not_confirmed_later(const Case& c) {
  const int64_t confirmed_ms = c.inventory.confirmed_ms(c.other);
  return confirmed_ms <= c.inventory.confirmed_ms(c.timeline) || c.inventory.is_future(confirmed_ms);
}

// An idle primary is archived once a minute. Its clock may be behind, so the store's clock must not contradict the dates.
bool was_not_silent_long_enough(const Case& c) {
  constexpr int64_t kSilenceMs = 150'000;
  if (c.inventory.last_stored_at(c.timeline) > c.inventory.last_stored_at(c.other)) return true;
  return std::min(c.inventory.confirmed_ms(c.other), c.inventory.now_ms()) <=
         c.inventory.confirmed_ms(c.timeline) + kSilenceMs;
}

bool was_confirmed_since_start(const Case& c) {
  return c.inventory.confirmed_ms(c.timeline) >= c.inventory.began_ms(c.other);
}

bool other_starts_in_future(const Case& c) { return c.inventory.is_future(c.inventory.began_ms(c.other)); }

// The other times come from different machines, so the store's own clock must not contradict them.
bool was_stored_since_start(const Case& c) {
  return c.inventory.last_stored_at(c.timeline) > c.inventory.first_stored_at(c.other);
}

// ---- the two lists, each in the order of its enumeration

struct VetoRule {
  bool (*applies)(const Case&);
  std::string_view explanation;
  PlantedBug without;
};
constexpr VetoRule kVetoes[] = {
    {other_is_test_data, "that one is test data", PlantedBug::kTestDataEnds},
    {other_was_not_confirmed_later, "that one has no later backup", PlantedBug::kEmptyEndsAnyTime},
    {was_not_silent_long_enough, "its last backup is less than 150 s older than that one's",
     PlantedBug::kFailoverEndsAtOnce},
    {was_confirmed_since_start, "it was backed up after that one began", PlantedBug::kLaterBackupIgnored},
    {other_starts_in_future, "that one claims to begin in the future", PlantedBug::kFutureStartEnds},
    {was_stored_since_start, "the store received a backup of it after that one's first",
     PlantedBug::kStoreClockIgnored},
};

struct ReasonRule {
  std::string_view name;
  bool (*applies)(const Case&);
  std::vector<Veto> vetoes;
  std::string_view explanation;
  PlantedBug without;
};
const std::vector<ReasonRule>& reasons() {
  using enum Veto;
  const std::vector<Veto> began_later = {kTestData, kConfirmedSinceStart, kStartInFuture, kStoredSinceStart};
  static const std::vector<ReasonRule> kReasons = {
      {"Switchover", is_switchover, {}, "a switchover replaced it", PlantedBug::kSwitchoverEndsNothing},
      {"FailoverWithoutLoss",
       is_failover_without_loss,
       {kTestData, kNotSilentLongEnough},
       "a forced promotion replaced it, and has all of its writes",
       PlantedBug::kReturnedPrimaryStays},
      {"DataAfterEmpty",
       is_data_after_empty,
       {kTestData, kNotConfirmedLater},
       "it is empty, and that one was backed up later",
       PlantedBug::kEmptyStaysCurrent},
      {"RestoreOverEmpty", is_restore_over_empty, began_later,
       "it never had keys, and that one was restored after its last backup", PlantedBug::kRestoreLeavesEmpty},
      {"Successor", is_successor, began_later, "that one is related, and began after its last backup",
       PlantedBug::kSuccessorEndsNothing},
  };
  return kReasons;
}

std::optional<Veto> first_veto(const ReasonRule& reason, const Case& c) {
  for (const Veto veto : reason.vetoes)
    if (const VetoRule& rule = kVetoes[static_cast<size_t>(veto)]; rule.applies(c) && !is_planted(rule.without))
      return veto;
  return std::nullopt;
}

// Calls `visit` with each possible ending, until it returns false.
template <typename Visitor>
void for_each_ending(const Inventory& inventory, uint64_t timeline, const Visitor& visit) {
  for (const uint64_t other : inventory.timelines()) {
    if (other == timeline) continue;
    const Case c{inventory, timeline, other};
    for (size_t i = 0; i < reasons().size(); ++i)
      if (const ReasonRule& reason = reasons()[i]; reason.applies(c) && !is_planted(reason.without))
        if (!visit(Ending{other, static_cast<EndReason>(i), first_veto(reason, c)})) return;
  }
}

// A damaged backup counts, because an unrelated history is no substitute for it.
bool has_backups(const Inventory& inventory, uint64_t timeline) {
  return std::ranges::any_of(inventory.items(), [&](const Item& item) {
    return item.timeline == timeline && (item.is_usable() || item.snapshot);
  });
}

// A timeline without backups matters only if it is the newest of a line that has some.
bool has_data_to_restore(const Inventory& inventory, uint64_t timeline) {
  if (has_backups(inventory, timeline)) return true;
  const auto continues_it = [&](uint64_t other) {
    return inventory.ancestry(other).descends_from(timeline) && !inventory.is_test_data(other);
  };
  const Ancestry line = inventory.ancestry(timeline);
  return std::ranges::none_of(inventory.timelines(), continues_it) &&
         std::ranges::any_of(line.branches(), [&](const Branch& b) { return has_backups(inventory, b.id); });
}

}  // namespace

std::vector<Ending> possible_endings(const Inventory& inventory, uint64_t timeline) {
  std::vector<Ending> endings;
  for_each_ending(inventory, timeline, [&](const Ending& ending) {
    endings.push_back(ending);
    return true;
  });
  return endings;
}

std::optional<Ending> ending_of(const Inventory& inventory, uint64_t timeline, int64_t by_ms) {
  std::optional<Ending> first;
  for_each_ending(inventory, timeline, [&](const Ending& ending) {
    if (!ending.veto && inventory.began_ms(ending.by) <= by_ms) first = ending;
    return !first;
  });
  return first;
}

std::vector<uint64_t> current_timelines(const Inventory& inventory) {
  std::vector<uint64_t> current = inventory.timelines();
  std::erase_if(current, [&](uint64_t id) {
    return !inventory.is_recorded(id) || inventory.is_test_data(id) || !has_data_to_restore(inventory, id) ||
           has_ended(inventory, id);
  });
  return current;
}

std::string_view reason_name(EndReason reason) { return reasons()[static_cast<size_t>(reason)].name; }
std::string_view explain(EndReason reason) { return reasons()[static_cast<size_t>(reason)].explanation; }
std::string_view explain(Veto veto) { return kVetoes[static_cast<size_t>(veto)].explanation; }

}  // namespace fairlead::history
