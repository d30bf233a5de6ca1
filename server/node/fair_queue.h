// A queue that is shared equally among users, each user's share among its addresses, and each address's share among its
// connections (self-clocked fair queuing at each level). The items of one connection keep their order.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <iterator>
#include <list>
#include <map>
#include <utility>
#include <vector>

namespace fairlead::node {

// Hashes of a request's user, address and connection. The member's own requests have zeros.
using ClientId = std::array<uint64_t, 3>;

template <typename Item>
class FairQueue {
 public:
  enum class Place : uint8_t { kLast, kFirst };  // among the items of the same connection

  FairQueue() = default;
  // A turn lasts until the cost of its items has reached `quantum`, and has at least one item.
  explicit FairQueue(size_t quantum) : quantum_(quantum) {}

  void push(const ClientId& client, size_t cost, Item item, Place place = Place::kLast) {
    Group* group = &root_;
    for (const uint64_t id : client) {
      const auto [member, is_new] = group->members.try_emplace(id);
      if (is_new) group->turns.emplace(group->clock + cost, member);
      group = &member->second;
    }
    group->entries.insert(place == Place::kLast ? group->entries.end() : group->entries.begin(),
                          {std::move(item), cost});
    ++size_;
  }

  bool contains(const ClientId& client) const {
    const Group* group = &root_;
    for (const uint64_t id : client) {
      const auto member = group->members.find(id);
      if (member == group->members.end()) return false;
      group = &member->second;
    }
    return true;
  }

  Item& front() {
    Group* group = &root_;
    while (!group->turns.empty()) group = &group->turns.begin()->second->second;
    return group->entries.front().item;
  }

  Item pop() {
    --size_;
    return pop_from(root_).item;
  }

  template <typename Predicate>
  void extract_if(const Predicate& matches, std::vector<Item>& out) {
    const size_t before = out.size();
    extract_from(root_, matches, out);
    size_ -= out.size() - before;
  }

  size_t size() const { return size_; }
  bool empty() const { return size_ == 0; }

 private:
  struct Entry {
    Item item;
    size_t cost = 0;
  };
  // A group exists only while it has an item.
  struct Group {
    std::map<uint64_t, Group> members;
    std::multimap<uint64_t, typename std::map<uint64_t, Group>::iterator> turns;  // keyed by their `clock` value
    uint64_t clock = 0;
    size_t turn_cost = 0;      // of the items that this group has had in its current turn
    std::list<Entry> entries;  // Only a connection has entries.
    bool empty() const { return turns.empty() && entries.empty(); }
  };

  Entry pop_from(Group& group) {
    if (group.turns.empty()) {
      Entry entry = std::move(group.entries.front());
      group.entries.pop_front();
      if (group.entries.size() > 1) {  // The entries of a long queue are no longer in the CPU's cache.
        const Entry& later = *std::next(group.entries.begin());
        __builtin_prefetch(&later.item);
        __builtin_prefetch(&later.cost);
      }
      return entry;
    }
    const auto first = group.turns.begin();
    Group& member = first->second->second;
    group.clock = first->first;
    Entry entry = pop_from(member);
    member.turn_cost += entry.cost;
    if (member.empty()) {
      group.members.erase(first->second);
      group.turns.erase(first);
    } else if (member.turn_cost >= quantum_) {
      auto turn = group.turns.extract(first);
      turn.key() += std::exchange(member.turn_cost, 0);
      group.turns.insert(std::move(turn));
    }
    return entry;
  }

  template <typename Predicate>
  static void extract_from(Group& group, const Predicate& matches, std::vector<Item>& out) {
    group.entries.remove_if([&](Entry& entry) {
      if (!matches(entry.item)) return false;
      out.push_back(std::move(entry.item));
      return true;
    });
    std::erase_if(group.turns, [&](const auto& turn) {
      extract_from(turn.second->second, matches, out);
      if (!turn.second->second.empty()) return false;
      group.members.erase(turn.second);
      return true;
    });
  }

  size_t quantum_ = 0;
  Group root_;
  size_t size_ = 0;
};

}  // namespace fairlead::node
