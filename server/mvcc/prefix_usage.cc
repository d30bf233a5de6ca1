#include "server/mvcc/prefix_usage.h"

#include <algorithm>
#include <utility>

namespace fairlead::mvcc {
namespace {
constexpr size_t kEntryBytes = 128;  // the memory of a map entry, without a long prefix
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

void PrefixUsage::add(std::string_view key, int64_t bytes, int64_t keys) {
  if (!cached_head_ || !key.starts_with(*cached_head_)) {
    cached_.clear();
    for (const Match& match : matches(key)) {
      const std::string_view prefix = key.substr(0, match.prefix_size);
      auto entry = prefixes_.lower_bound(prefix);
      if (entry == prefixes_.end() || entry->first != prefix) {
        entry = prefixes_.emplace_hint(entry, prefix, Usage{.pattern = match.pattern});
        memory_bytes_ += kEntryBytes + prefix.size();
      }
      cached_.push_back(entry);
    }
    if (examined_ <= key.size())
      cached_head_ = key.substr(0, examined_);
    else
      cached_head_.reset();
  }
  for (const Prefixes::iterator entry : cached_) {
    entry->second.keys += keys;
    entry->second.bytes += bytes;
    if (entry->second.bytes > 0) continue;
    memory_bytes_ -= kEntryBytes + entry->first.size();
    prefixes_.erase(entry);
    cached_head_.reset();
  }
}

}  // namespace fairlead::mvcc
