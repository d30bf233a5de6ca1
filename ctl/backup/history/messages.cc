#include "ctl/backup/history/messages.h"

#include <algorithm>

#include "base/text.h"
#include "base/time.h"
#include "base/units.h"
#include "ctl/backup/history/endings.h"
#include "ctl/backup/history/stages.h"

namespace fairlead::history {
namespace {

std::string date_text(int64_t unix_ms) { return format_rfc3339({unix_ms / 1000}); }

std::string origin_text(const Ancestry& line) {
  const Branch& own = line.own();
  std::string text = own.origin == Origin::kCreated   ? "created empty"
                     : own.origin == Origin::kUnknown ? "of unknown origin"
                     : own.origin == Origin::kDrill   ? "drill or test copy"
                                                      : std::string(origin_name(own.origin));
  if (line.parent() != 0) text += " of " + hex(line.parent());
  if (own.branch_revision != 0) text += " at revision " + std::to_string(own.branch_revision);
  if (own.began_ms != 0 && own.origin != Origin::kUnknown) text += " on " + date_text(own.began_ms);
  return text;
}

// Backups of etcd and of earlier releases do not record the number of keys.
std::string contents_text(const Item& item) {
  std::string text;
  if (item.keys != 0) text += ", " + format_count(item.keys, "key");
  if (item.has_v2_writes) text += ", v2 data";
  if (item.users != 0) text += ", " + format_count(item.users, "user");
  if (item.last_revision == 1 && !item.has_v2_writes) text += ", no keys";
  if (item.disputed) text += ", which may be a clone's, because a primary with this timeline has other data";
  return item.confirmed ? text : text + ", not confirmed by a primary";
}

}  // namespace

std::string describe_timeline(const Inventory& inventory, uint64_t timeline, bool with_url) {
  const std::string text = hex(timeline) + " (" + origin_text(inventory.ancestry(timeline));
  const std::optional<size_t> best = most_advanced(inventory, on_timeline(timeline));
  if (!best) return text + "; no complete backup)";
  const auto is_as_advanced = [&](const Item& other) {
    return other.timeline == timeline && other.last_revision == inventory.item(*best).last_revision;
  };
  const Item& item = inventory.item(newest(inventory, is_as_advanced).value_or(*best));
  int64_t first_ms = item.first_ms;
  for (const Item& other : inventory.items())
    if (other.timeline == timeline && other.complete) first_ms = std::min(first_ms, other.first_ms);
  return text + "; last backup at revision " + std::to_string(item.last_revision) + " on " + date_text(item.last_ms) +
         (with_url ? ": " + item.url : "") + ")" + contents_text(item) + ", backed up since " + date_text(first_ms);
}

std::string describe_ending(const Inventory& inventory, uint64_t timeline) {
  if (const std::optional<Ending> ending = ending_of(inventory, timeline))
    return "; ended by " + hex(ending->by) + ", because " + std::string(explain(ending->reason));
  const std::vector<Ending> vetoed = possible_endings(inventory, timeline);
  for (auto ending = vetoed.rbegin(); ending != vetoed.rend(); ++ending)
    if (ending->veto && ending->veto != Veto::kTestData)
      return "; not ended by " + hex(ending->by) + ", because " + std::string(explain(*ending->veto));
  return "";
}

std::string describe_item(const Item& item) {
  return "(revision " + std::to_string(item.last_revision) + " on " + date_text(item.last_ms) + contents_text(item) +
         ")";
}

Status choose_a_timeline(const Inventory& inventory, const std::string& problem, const std::vector<uint64_t>& choices,
                         bool with_urls) {
  std::string text = problem + ". Choose one with --timeline" + (with_urls ? ", or pass the URL of a backup:" : ":");
  for (const uint64_t timeline : choices)
    text += "\n  " + describe_timeline(inventory, timeline, with_urls) + describe_ending(inventory, timeline);
  return invalid_argument(text);
}

Status choose_a_url(const Inventory& inventory, const std::string& problem, const std::vector<size_t>& items) {
  std::string text = problem + ". To choose, pass the URL of one of these, which are listed oldest first:";
  for (const size_t i : items) text += "\n  " + inventory.item(i).url + " " + describe_item(inventory.item(i));
  return invalid_argument(text);
}

}  // namespace fairlead::history
