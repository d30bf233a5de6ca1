// The tree of the v2 API: files and directories, their expirations, and the history of their changes.
//
// The v3 store (Keyspace) holds each node as an unversioned record ("side" record), keyed by path. Flushes, snapshots
// and repair thus include the tree, and it is in memory only once. It does not affect revisions, v3 watches or HashKV.
//
// A Node or Event that it returns is valid until the next apply(). It does no I/O and is not thread-safe.
#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>

#include "base/ids.h"
#include "base/status.h"
#include "server/mvcc/keyspace.h"
#include "server/state/v2_command.h"
#include "server/state/v2_history.h"
#include "server/state/v2_record.h"

namespace fairlead::state::v2 {

constexpr uint64_t kNodeOverheadBytes = 192;  // charged to the quota per node, in addition to path and value
constexpr size_t kExpiriesPerCommandMax = 100;

class Tree {
 public:
  // Checks every record: they may come from a snapshot file. The keyspace must outlive the tree.
  Status load(mvcc::Keyspace& keyspace);
  // `entry` is the command's log index. A command that fails changes nothing.
  void apply(const Command& command, Index entry, Outcome& out);
  // A standby copies validated records instead of applying commands. A missing payload deletes the node.
  void copy_node(std::string_view path, std::optional<std::string_view> payload, mvcc::SidePosition position);
  Status reload_history() { return history_.load(History::records_of(keyspace_->side())); }

  std::optional<Node> find(std::string_view path) const;
  Error why_missing(std::string_view path) const;  // the error for a path that find() did not find
  // Returns the first child of `directory`, hidden or not, whose path sorts after `after`, which may be empty.
  std::optional<Node> next_child(std::string_view directory, std::string_view after) const;
  std::optional<Event> find_event(std::string_view path, bool recursive, uint64_t from) const {
    return History::find(keyspace_->side(), path, recursive, from);
  }

  uint64_t index() const { return history_.index(); }
  const History& history() const { return history_; }
  std::optional<int64_t> next_expiration() const;
  uint64_t nodes() const { return nodes_; }
  uint64_t bytes() const { return bytes_; }  // the size that counts against the quota
  uint64_t hash() const;                     // covers the nodes and the index

 private:
  Error put(const Command& command, Outcome& out);
  Error set(const Command& command, Outcome& out);
  Error create(const Command& command, std::string_view path, const std::optional<Node>& old, Outcome& out);
  Error update(const Command& command, Outcome& out);
  Error remove(const Command& command, Outcome& out);
  void expire(const Command& command, Outcome& out);

  Node deepest_ancestor(std::string_view path) const;
  Error check_quota(const Command& command, uint64_t added, uint64_t freed) const;
  void publish(const Event& event, Outcome& out);  // adds the event to the history and to `out`
  void remove_subtree(const Command& command, const Node& top, Outcome& out);
  void write_node(const Node& node);
  void erase_node(std::string_view path);
  void count(const Node& node, std::string_view payload);  // adds the node to the totals, the hash and the expirations
  void discount(std::string_view path);                    // reverses count()
  mvcc::SidePosition next_position() { return {position_.applied, position_.n++}; }

  mvcc::Keyspace* keyspace_ = nullptr;
  History history_;
  std::set<std::pair<int64_t, std::string>> expirations_;  // time and path
  uint64_t nodes_ = 0;
  uint64_t bytes_ = 0;
  uint64_t node_hashes_ = 0;     // a sum, so that it can be updated incrementally
  mvcc::SidePosition position_;  // orders writes of side records: the Raft index, and a counter within the entry
};

}  // namespace fairlead::state::v2
