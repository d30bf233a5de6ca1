#include "server/mvcc/prefix_usage.h"

#include <algorithm>
#include <utility>

namespace fairlead::mvcc {
namespace {
constexpr size_t kEntryBytes = 160;  // the memory of a map entry, without a long prefix
}

PrefixUsage::PrefixUsage(std::vector<std::string> patterns) : patterns_(std::move(patterns)), nodes_(1) {
  for (size_t index = 0; index < patterns_.size(); ++index) {
    uint32_t at = 0;
    for (std::string_view rest = patterns_[index]; !rest.empty();) {
      Node& node = nodes_[at];
      const auto added = static_cast<uint32_t>(nodes_.size());
      if (rest.starts_with("*/")) {
        if (node.wildcard == 0) node.wildcard = added;
        at = node.wildcard;
        rest.remove_prefix(2);
      } else {
        if (node.bytes.find(rest.front()) == std::string::npos) {
          node.bytes.push_back(rest.front());
          node.children.push_back(added);
        }
        at = node.children[node.bytes.find(rest.front())];
        rest.remove_prefix(1);
      }
      if (at == added) nodes_.emplace_back();
    }
    nodes_[at].pattern = static_cast<uint32_t>(index);
  }
  // A chain of nodes without a choice becomes one node with a label. Children come after their parent.
  for (Node& node : nodes_) {
    while (node.children.size() == 1 && node.wildcard == 0 && !node.pattern) {
      std::string label = std::move(node.label) + node.bytes;
      node = std::exchange(nodes_[node.children.front()], {});
      node.label = std::move(label);
    }
  }
}

const std::vector<PrefixUsage::Match>& PrefixUsage::matches(std::string_view key) const {
  matches_.clear();
  examined_ = 0;
  walk(0, key, 0);
  return matches_;
}

// Literal bytes are tried before the wildcard, so the most specific pattern claims a prefix first.
void PrefixUsage::walk(uint32_t node, std::string_view key, size_t at) const {
  while (true) {
    const Node& here = nodes_[node];
    examined_ = std::max(examined_, at + here.label.size());
    if (!here.label.empty() && !key.substr(at).starts_with(here.label)) return;
    at += here.label.size();
    if (here.pattern && std::ranges::find(matches_, at, &Match::prefix_size) == matches_.end())
      matches_.push_back({at, *here.pattern});
    examined_ = std::max(examined_, at + (here.bytes.empty() ? 0 : 1));
    const auto byte = at < key.size() ? std::ranges::find(here.bytes, key[at]) : here.bytes.end();
    const uint32_t child = byte == here.bytes.end() ? 0 : here.children[static_cast<size_t>(byte - here.bytes.begin())];
    if (here.wildcard == 0) {
      if (child == 0) return;
      node = child;
      ++at;
      continue;
    }
    if (child != 0) walk(child, key, at + 1);
    at = std::min(key.find('/', at), key.size()) + 1;
    examined_ = std::max(examined_, at);
    if (at > key.size()) return;
    node = here.wildcard;
  }
}

const std::vector<PrefixUsage::Prefix*>& PrefixUsage::prefixes_of(std::string_view key) {
  if (cached_head_ && key.starts_with(*cached_head_)) return cached_;
  cached_.clear();
  for (const Match& match : matches(key)) {
    const std::string_view prefix = key.substr(0, match.prefix_size);
    auto entry = prefixes_.find(prefix);
    if (entry == prefixes_.end()) {
      entry = prefixes_.emplace(prefix, Usage{.pattern = match.pattern}).first;
      memory_bytes_ += kEntryBytes + prefix.size();
    }
    cached_.push_back(&*entry);
  }
  if (examined_ <= key.size())
    cached_head_ = key.substr(0, examined_);
  else
    cached_head_.reset();
  return cached_;
}

void PrefixUsage::add(std::string_view key, int64_t bytes, int64_t keys) {
  for (Prefix* prefix : prefixes_of(key)) {
    Usage& usage = prefix->second;
    usage.keys += keys;
    usage.bytes += bytes;
    if (keys < 0) {
      ++usage.deletions;
      usage.earlier_updates = usage.reserved.updates;
      usage.recreations = std::min(usage.recreations - keys, usage.earlier_updates);
    }
    erase_if_unused(*prefix);
  }
}

void PrefixUsage::Reservation::add(const Reservation& other) {
  bytes += other.bytes;
  new_keys += other.new_keys;
  updates += other.updates;
}

void PrefixUsage::release(Prefix& prefix, const Reservation& reservation, uint64_t deletions) {
  Usage& usage = prefix.second;
  usage.reserved.add({-reservation.bytes, -reservation.new_keys, -reservation.updates});
  if (deletions != usage.deletions) usage.earlier_updates -= reservation.updates;
  usage.recreations = std::min(usage.recreations, usage.earlier_updates);
  erase_if_unused(prefix);
}

void PrefixUsage::erase_if_unused(const Prefix& prefix) {
  if (prefix.second.bytes > 0 || prefix.second.reserved.bytes > 0) return;
  memory_bytes_ -= kEntryBytes + prefix.first.size();
  prefixes_.erase(prefixes_.find(prefix.first));
  cached_head_.reset();
}

}  // namespace fairlead::mvcc
