#include "server/discovery/slots.h"

#include <algorithm>
#include <map>
#include <string_view>

#include "base/text.h"
#include "base/url.h"

namespace fairlead::discovery {
namespace {

constexpr std::string_view kFull = "DISCOVERY_CLUSTER_FULL";
constexpr size_t kIdDigitsMin = 12;  // Derived IDs are at least this long; manually chosen ones are shorter.

std::string repair(const Entry& entry, const Registry& registry) {
  return "use a new token, or, if no member has started with this one, remove the entry (" +
         registry.command_to_remove(entry.id) + ")";
}

std::string if_left_over(const Entry& entry, const Registry& registry) {
  return ". If the entry " + entry.id + " is left from an earlier attempt, " + repair(entry, registry);
}

// All IDs are derived from the token URL. Two spellings of it reach the same entries but yield two cluster IDs.
Status check_spelling(const Entry& other, const Candidate& candidate, const Registry& registry) {
  if (other.id.size() < kIdDigitsMin) return {};
  const Result<PeerMap> peers = parse_peers(other.contents);  // members_of() reports what is malformed
  if (!peers.is_ok() || peers->size() != 1 || hex(candidate.id_of(peers->begin()->second).value) == other.id) return {};
  return failed_precondition("discovery: " + other.contents + " has registered under the ID " + other.id +
                             ", which was not derived from this server's discovery token " + registry.token() +
                             ": give all members exactly the same --discovery URL or the same --discovery-token" +
                             if_left_over(other, registry));
}

Status duplicate_id(const Slots& slots, const Entry& entry, const Candidate& candidate, const Registry& registry) {
  const std::string found = "discovery: found duplicate id: " + entry.id + " (" + entry.contents + ") has registered";
  if (entry.contents != candidate.entry().contents)
    return failed_precondition(found +
                               " with the peer URLs of this server: give each server its own "
                               "--initial-advertise-peer-urls, and keep its --name across restarts");
  const std::string elsewhere = found + ", but not from the data directory " + candidate.data_dir;
  if (slots.complete())
    return failed_precondition(elsewhere +
                               ", and the cluster of this token has formed: check --data-dir. If the member has lost "
                               "its data, remove it from the cluster, add it again, and start it with the settings "
                               "that `member add` prints. For a new cluster use a new token");
  return failed_precondition(elsewhere +
                             ": check --data-dir, and give each server its own --initial-advertise-peer-urls. If the "
                             "entry is left from an earlier attempt, " +
                             repair(entry, registry));
}

}  // namespace

Entry Candidate::entry() const {
  Entry out;
  out.id = hex(id_of(peer_urls).value);
  for (const std::string& url : peer_urls) out.contents += (out.contents.empty() ? "" : ",") + name + "=" + url;
  return out;
}

bool Slots::has(const std::string& id) const {
  return std::any_of(taken.begin(), taken.end(), [&](const Entry& entry) { return entry.id == id; });
}

Result<Slots> slots_of(const Listing& listing, const Registry& registry) {
  if (!listing.size)
    return failed_precondition("discovery: size key not found: the token " + registry.token() +
                               " is mistyped, has expired or was never created. Get a new token from the service, or "
                               "create this one by setting its cluster size (" +
                               registry.command_to_set_size() + ")");
  Slots slots;
  const std::string& text = *listing.size;
  slots.size = parse_integer<size_t>(text).value_or(0);
  if (slots.size < 1 || slots.size > kClusterSizeMax)
    return failed_precondition("discovery: size key is bad: \"" + text.substr(0, 40) + "\" is not a number from 1 to " +
                               std::to_string(kClusterSizeMax) + ". Set it to the number of members (" +
                               registry.command_to_set_size() + ")");
  slots.taken = listing.entries;
  std::stable_sort(slots.taken.begin(), slots.taken.end(),
                   [](const Entry& a, const Entry& b) { return a.created < b.created; });
  if (slots.taken.size() > slots.size) slots.taken.resize(slots.size);
  return slots;
}

Result<bool> check_candidate(const Slots& slots, const Candidate& candidate, bool claimed, const Registry& registry) {
  const Entry own = candidate.entry();
  std::vector<Entry> entries = slots.taken;
  auto slot = std::find_if(entries.begin(), entries.end(), [&](const Entry& entry) { return entry.id == own.id; });
  // A server whose --name was corrected overwrites its entry, if the protocol allows that.
  if (slot != entries.end() && slot->contents != own.contents && claimed && registry.overwrites() &&
      !slots.complete()) {
    entries.erase(slot);
    slot = entries.end();
  }
  const bool listed = slot != entries.end();
  if (!listed && slots.complete())
    return failed_precondition(
               "discovery: cluster is full; do not reuse discovery token; generate a new one to bootstrap a cluster. "
               "To make "
               "this server a member of the cluster that has formed, use `member add`")
        .with_reason(kFull);
  // No member starts while slots are free, so a lost data directory cannot have held any data.
  const bool may_have_it = claimed || (registry.overwrites() && !slots.complete());
  if (listed && (!may_have_it || slot->contents != own.contents))
    return duplicate_id(slots, *slot, candidate, registry);
  // If two entries conflict, the later one is rejected. The earlier server may wait for its removal.
  if (!listed) entries.push_back(own);
  if (listed && !slots.complete()) entries.erase(slot + 1, entries.end());
  for (const Entry& entry : entries) RETURN_IF_ERROR(check_spelling(entry, candidate, registry));
  if (Result<PeerMap> members = members_of(entries, registry); !members.is_ok()) return members.status();
  return listed;
}

bool is_cluster_full(const Status& status) { return status.reason() == kFull; }

Result<PeerMap> members_of(const std::vector<Entry>& entries, const Registry& registry) {
  PeerMap members;
  std::map<std::string, const Entry*> by_url;
  for (const Entry& entry : entries) {
    auto advice = [&](const std::string& earlier_url) {
      return entry.created == 0 ? if_left_over(*by_url.at(earlier_url), registry) : "; then " + repair(entry, registry);
    };
    Result<PeerMap> one = parse_peers(entry.contents);
    if (!one.is_ok() || one->size() != 1)
      return failed_precondition("discovery: invalid peer URL: the entry " + entry.id + " is \"" +
                                 entry.contents.substr(0, 200) +
                                 "\", not NAME=URL of one member: " + repair(entry, registry));
    const auto& [name, urls] = *one->begin();
    for (const std::string& url : urls)
      if (!by_url.emplace(url, &entry).second)
        return failed_precondition("discovery cluster has duplicate url " + url +
                                   ": give each server its own --initial-advertise-peer-urls" + advice(url));
    if (auto [first, fresh] = members.emplace(name, urls); !fresh)
      return failed_precondition("discovery: found duplicate name: \"" + name + "\" is the name of " +
                                 first->second.front() + " and of " + urls.front() +
                                 ": give each server its own --name" + advice(first->second.front()));
  }
  return members;
}

Result<PeerMap> parse_peers(const std::string& text) {
  PeerMap out;
  for (const std::string& item : split(text, ',')) {
    size_t equals = item.find('=');
    std::string url = equals == std::string::npos ? "" : item.substr(equals + 1);
    if (equals == 0 || !parse_member_url(url).is_ok())
      return invalid_argument("discovery: invalid peer URL \"" + item + "\"");
    out[item.substr(0, equals)].push_back(url);
  }
  for (auto& [name, urls] : out) std::sort(urls.begin(), urls.end());
  return out;
}

}  // namespace fairlead::discovery
