// Delivers events in bounded steps for keys and ranges that have very many synced watchers.
//
// The watchers of one range form a group. Applying a Raft entry only adds its encoded events to the group's backlog, a
// queue of unsent revisions. step() visits the watchers in rounds, and a visit sends the revisions that the watcher has
// not received yet. When a round ends, the revisions that were queued at its start are dropped. The backlog owns its
// data, so compaction does not affect it.
#pragma once

#include <algorithm>
#include <deque>
#include <map>
#include <memory>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "server/mvcc/keyspace.h"
#include "server/mvcc/proto_encode.h"
#include "server/mvcc/watch_match.h"

namespace fairlead::mvcc {

struct BacklogEvent {
  bool tombstone = false;
  Bytes plain;      // encoded without the previous value
  Bytes with_prev;  // empty if the previous value is not in memory
};

struct BacklogRevision {
  int64_t revision = 0;
  std::vector<BacklogEvent> events;
  size_t bytes = 0;
};

// T is the watcher type. It needs key, end, one_key, open, stream->id, sequence (creation order) and Group* group.
template <typename T>
class WatchFanOut {
 public:
  using Order = std::pair<uint64_t, uint64_t>;  // (stream ID, sequence), so that a step writes to few connections
  struct Group {
    std::string key, end;
    bool one_key = false, open = false;  // `open` means that the range has no upper bound
    size_t at = 0;                       // index in WatchMatcher's list
    std::map<Order, T*> watchers;
    std::deque<BacklogRevision> backlog;
    size_t round_revisions = 0;  // backlog length at the start of the round; 0 between rounds
    Order round_next;            // the next watcher to visit in this round

    auto backlog_from(int64_t revision) const {
      return std::partition_point(backlog.begin(), backlog.end(), [&](const auto& r) { return r.revision < revision; });
    }
  };

  bool has_group(const T& w) const { return groups_.contains(range_of(w)); }
  bool pending() const { return !pending_.empty(); }
  // These are totals over all backlogs.
  size_t revisions() const { return revisions_; }
  size_t bytes() const { return bytes_; }

  void add(T& w) {
    auto it = groups_.find(range_of(w));
    w.group = it == groups_.end() ? create_group(w) : it->second.get();
    w.group->watchers.emplace(order_of(w), &w);
  }

  void remove(T& w) {
    Group& group = *std::exchange(w.group, nullptr);
    group.watchers.erase(order_of(w));
    erase_if_unused(group);
  }

  // Queues an event from the keyspace's most recent apply().
  void append(const Keyspace& keyspace, const Event& event) {
    if (groups_.empty()) return;
    BacklogEvent encoded;
    matcher_.match(event.record.key, [&](Group* group) {
      if (encoded.plain.empty()) encoded = encode(keyspace, event);
      auto& backlog = group->backlog;
      if (backlog.empty()) pending_.push_back(group);
      if (backlog.empty() || backlog.back().revision != event.record.position.main) {
        backlog.emplace_back().revision = event.record.position.main;
        ++revisions_;
      }
      const size_t bytes = encoded.plain.size() + (event.has_prev ? encoded.with_prev.size() : 0);
      backlog.back().events.push_back(encoded);
      backlog.back().bytes += bytes;
      bytes_ += bytes;
    });
  }

  // Calls visit(watcher), which returns its cost, until the total reaches `budget`. A visit may remove its own watcher.
  template <typename Visit>
  void step(size_t budget, Visit&& visit) {
    for (size_t work = 0; work < budget && pending();) {
      Group& group = *pending_.front();
      pending_.pop_front();
      if (group.round_revisions == 0) group.round_revisions = group.backlog.size();
      auto it = group.watchers.lower_bound(group.round_next);
      while (it != group.watchers.end() && work < budget) work += visit(*(it++)->second);
      if (it == group.watchers.end()) {
        end_round(group);
      } else {
        group.round_next = it->first;
      }
      if (!group.backlog.empty()) pending_.push_back(&group);
      erase_if_unused(group);
    }
  }

 private:
  using Range = std::tuple<std::string_view, std::string_view, bool>;
  static Range range_of(const auto& w) { return {w.key, w.end, w.open}; }
  static Order order_of(const T& w) { return {w.stream->id, w.sequence}; }

  static BacklogEvent encode(const Keyspace& keyspace, const Event& event) {
    BacklogEvent out{event.record.tombstone(), encode_watch_event(event.record, nullptr), {}};
    if (!event.has_prev) {
      out.with_prev = out.plain;
    } else if (std::optional<KeyRecord> prev = keyspace.event_prev(event)) {
      out.with_prev = encode_watch_event(event.record, &*prev);
    }
    return out;
  }
  Group* create_group(const T& w) {
    auto owned = std::make_unique<Group>();
    Group* group = owned.get();
    group->key = w.key;
    group->end = w.end;
    group->one_key = w.one_key;
    group->open = w.open;
    matcher_.add(group);
    groups_.emplace(range_of(*group), std::move(owned));
    return group;
  }
  void erase_if_unused(Group& group) {
    if (!group.watchers.empty() || !group.backlog.empty()) return;
    matcher_.remove(&group);
    groups_.erase(groups_.find(range_of(group)));
  }
  void end_round(Group& group) {
    for (; group.round_revisions > 0; --group.round_revisions) {
      bytes_ -= group.backlog.front().bytes;
      --revisions_;
      group.backlog.pop_front();
    }
    group.round_next = {};
  }

  std::map<Range, std::unique_ptr<Group>> groups_;  // the string views in each map key point into its Group
  WatchMatcher<Group> matcher_;                     // finds the groups whose range contains a key
  std::deque<Group*> pending_;                      // groups with a backlog, served round-robin
  size_t revisions_ = 0;
  size_t bytes_ = 0;
};

}  // namespace fairlead::mvcc
