// The precedence and causes of errors match etcd. The end-to-end tests compare them.
#include "server/state/v2_tree.h"

#include <algorithm>

#include "base/check.h"
#include "base/planted.h"
#include "server/mvcc/mix.h"

namespace fairlead::state::v2 {
namespace {

constexpr mvcc::SideKind kKind = mvcc::SideKind::kV2Node;
constexpr size_t kInOrderNameDigits = 20;
// Each directory holds its full path, so their bytes grow with the square of a path's length.
constexpr uint64_t kNewDirectoriesBytesMax = 32 << 20;
constexpr int64_t kYear2000 = 946'684'800'000'000'000;  // etcd treats an earlier expiration as none

uint64_t cost_of(const Node& node) { return kNodeOverheadBytes + node.path.size() + node.value.size(); }

uint64_t hash_of(std::string_view path, std::string_view payload) {
  return mvcc::mix(mvcc::mix(payload.size(), crc32c(path)), crc32c(payload));
}

Node trusted_node(std::string_view path, std::string_view payload) {
  const std::optional<Node> node = decode_node(path, payload);
  CHECK(node, "failed to decode a v2 node");
  return *node;
}

Node directory_at(std::string_view path, uint64_t index) { return {path, {}, true, 0, index, index}; }

// A faster Tree::find() for commands. The node's path points to the argument, which outlives the node's record.
std::optional<Node> node_at(const mvcc::SideTable& records, std::string_view path) {
  if (is_root(path)) return directory_at(path, 0);
  const std::string* payload = records.find(kKind, path);
  return payload == nullptr ? std::nullopt : std::optional(trusted_node(path, *payload));
}

int64_t expiration_of(const Command& command) {
  if (!command.ttl_ns) return 0;
  return static_cast<int64_t>(static_cast<uint64_t>(command.time) + static_cast<uint64_t>(*command.ttl_ns));
}

bool has_condition(const Command& command) { return command.prev_index != 0 || !command.prev_value.empty(); }

Error error_at(ErrorCode code, std::string_view path) { return {code, std::string(path)}; }
Error root_read_only() { return {ErrorCode::kRootReadOnly, "/"}; }

Error compare(const Command& command, const Node& node) {
  if (node.dir) return error_at(ErrorCode::kNotFile, node.path);
  std::string cause;
  if (!command.prev_value.empty() && command.prev_value != node.value)
    cause.append("[").append(command.prev_value).append(" != ").append(node.value).append("]");
  if (command.prev_index != 0 && command.prev_index != node.modified_index && !PLANTED(kV2IndexNotCompared)) {
    cause.append(cause.empty() ? "[" : " [").append(std::to_string(command.prev_index));
    cause.append(" != ").append(std::to_string(node.modified_index)).append("]");
  }
  return cause.empty() ? Error() : Error{ErrorCode::kCompareFailed, std::move(cause)};
}

// Extends `ancestor` by the next component of `path`.
std::string_view step_down(std::string_view ancestor, std::string_view path) {
  return path.substr(0, path.find('/', ancestor.size() + 1));
}

std::string in_order_path(std::string_view directory, uint64_t index) {
  const std::string digits = std::to_string(index);
  return std::string(directory).append("/").append(kInOrderNameDigits - digits.size(), '0').append(digits);
}

}  // namespace

// ---- reading

Status Tree::load(mvcc::Keyspace& keyspace) {
  *this = {};
  keyspace_ = &keyspace;
  RETURN_IF_ERROR(reload_history());
  Status status;
  keyspace.side().scan(kKind, {}, [&](std::string_view path, std::string_view payload) {
    const std::optional<Node> node = decode_node(path, payload);
    // A parent sorts before its children, so it has been checked.
    const std::optional<Node> parent = node && is_valid_path(path) ? find(parent_of(path)) : std::nullopt;
    if (!node || !parent || !parent->dir || node->modified_index > index()) {
      status =
          data_loss("the record of the v2 node " + std::string(path) + " is malformed, or has no parent directory");
      return false;
    }
    count(*node, payload);
    return true;
  });
  if (PLANTED(kV2ExpirationsLost)) expirations_.clear();
  return status;
}

std::optional<Node> Tree::find(std::string_view path) const {
  if (is_root(path)) return directory_at(path == kKeysRoot ? kKeysRoot : kAuthRoot, 0);
  std::optional<Node> node;
  keyspace_->side().scan(kKind, path, [&](std::string_view id, std::string_view payload) {
    if (id == path) node = trusted_node(id, payload);
    return false;
  });
  return node;
}

Node Tree::deepest_ancestor(std::string_view path) const {
  for (;;) {
    path = parent_of(path);
    CHECK(!path.empty(), "a v2 path must be under a root directory");
    if (const std::optional<Node> node = node_at(keyspace_->side(), path)) return *node;
  }
}

Error Tree::why_missing(std::string_view path) const {
  const Node ancestor = deepest_ancestor(path);
  if (!ancestor.dir) return error_at(ErrorCode::kNotDir, ancestor.path);
  return error_at(ErrorCode::kKeyNotFound, step_down(ancestor.path, path));
}

std::optional<Node> Tree::next_child(std::string_view directory, std::string_view after) const {
  std::string from = after.empty() ? std::string(directory).append("/") : std::string(after).append(1, '\0');
  std::optional<Node> child;
  for (bool again = true; std::exchange(again, false);) {
    keyspace_->side().scan(kKind, from, [&](std::string_view path, std::string_view payload) {
      if (!is_below(path, directory)) return false;
      const std::string_view top = step_down(directory, path);
      again = top.size() != path.size();
      if (again)
        from.assign(top).push_back('/' + 1);  // skips all descendants of `top`
      else
        child = trusted_node(path, payload);
      return false;
    });
  }
  return child;
}

std::optional<int64_t> Tree::next_expiration() const {
  return expirations_.empty() ? std::nullopt : std::optional(expirations_.begin()->first);
}

uint64_t Tree::hash() const { return mvcc::mix(node_hashes_, index()); }

// ---- commands

void Tree::apply(const Command& command, Index entry, Outcome& out) {
  if (position_.applied != entry.value) position_ = {entry.value, 0};
  out.method = command.method;
  out.action = Action::kGet;
  out.error = {};
  out.changes.clear();
  switch (command.method) {
    case Method::kPut:
      out.error = put(command, out);
      break;
    case Method::kPost: {
      out.action = Action::kCreate;
      const std::string path = in_order_path(command.path, index() + 1);
      out.error = create(command, path, node_at(keyspace_->side(), path), out);
      break;
    }
    case Method::kDelete:
      out.action = has_condition(command) ? Action::kCompareAndDelete : Action::kDelete;
      out.error = remove(command, out);
      break;
    case Method::kExpire:
      out.action = Action::kExpire;
      expire(command, out);
      break;
    case Method::kHash:
      break;
  }
  out.index = index();
}

Error Tree::put(const Command& command, Outcome& out) {
  if (command.prev_exist == false)
    out.action = Action::kCreate;
  else if (has_condition(command))
    out.action = Action::kCompareAndSwap;
  else
    out.action = command.prev_exist ? Action::kUpdate : Action::kSet;
  if (is_root(command.path)) return root_read_only();
  if (out.action == Action::kCreate)
    return create(command, command.path, node_at(keyspace_->side(), command.path), out);
  return out.action == Action::kSet ? set(command, out) : update(command, out);
}

Error Tree::set(const Command& command, Outcome& out) {
  const std::optional<Node> old = node_at(keyspace_->side(), command.path);
  if (command.refresh && !old) return why_missing(command.path);
  return create(command, command.path, old, out);
}

// Creates a node and its missing parent directories. Only a set replaces `old`.
Error Tree::create(const Command& command, std::string_view path, const std::optional<Node>& old, Outcome& out) {
  if (old && out.action != Action::kSet) return error_at(ErrorCode::kNodeExists, path);
  if (old && old->dir) return error_at(ErrorCode::kNotFile, path);
  const Node ancestor = old ? directory_at(parent_of(path), 0) : deepest_ancestor(path);
  if (!ancestor.dir) return error_at(ErrorCode::kNotDir, ancestor.path);

  const bool refresh = command.refresh && old;
  const uint64_t next = index() + 1;
  const int64_t expiration = expiration_of(command);
  Node node{path, {}, command.dir, expiration < kYear2000 ? 0 : expiration, next, next};
  if (!command.dir) node.value = refresh ? old->value : command.value;
  uint64_t directories = 0;
  for (auto dir = step_down(ancestor.path, path); dir.size() < path.size(); dir = step_down(dir, path))
    directories += cost_of(directory_at(dir, next));
  if (directories > kNewDirectoriesBytesMax)
    return {ErrorCode::kRaftInternal,
            "the path creates too many directories at once: create its parent directories first"};
  if (Error error = check_quota(command, directories + cost_of(node), old ? cost_of(*old) : 0)) return error;

  publish({out.action, refresh, command.time, node, old}, out);
  for (auto dir = step_down(ancestor.path, path); dir.size() < path.size(); dir = step_down(dir, path))
    write_node(directory_at(dir, next));
  write_node(node);
  return {};
}

// Applies an update or a compare-and-swap.
Error Tree::update(const Command& command, Outcome& out) {
  const std::optional<Node> old = node_at(keyspace_->side(), command.path);
  if (!old) return why_missing(command.path);
  if (out.action == Action::kCompareAndSwap) {
    if (Error error = compare(command, *old)) return error;
  } else if (old->dir && !command.value.empty()) {
    return error_at(ErrorCode::kNotFile, command.path);
  }
  Node node = *old;
  if (!command.refresh) node.value = command.value;
  node.expiration = expiration_of(command);
  node.modified_index = index() + 1;
  if (Error error = check_quota(command, cost_of(node), cost_of(*old))) return error;
  publish({out.action, command.refresh, command.time, node, old}, out);
  if (node.dir) node.modified_index = old->modified_index;  // as in etcd 3.4, only the event has the new one
  write_node(node);
  return {};
}

Error Tree::remove(const Command& command, Outcome& out) {
  if (out.action == Action::kDelete && is_root(command.path)) return root_read_only();
  const std::optional<Node> old = node_at(keyspace_->side(), command.path);
  if (!old) return why_missing(command.path);
  if (out.action == Action::kCompareAndDelete) {
    if (Error error = compare(command, *old)) return error;
  } else if (old->dir && !command.recursive) {
    if (!command.dir) return error_at(ErrorCode::kNotFile, command.path);
    if (next_child(command.path, {})) return error_at(ErrorCode::kDirNotEmpty, command.path);
  }
  remove_subtree(command, *old, out);
  return {};
}

void Tree::expire(const Command& command, Outcome& out) {
  while (!expirations_.empty() && expirations_.begin()->first <= command.time &&
         out.changes.size() < kExpiriesPerCommandMax) {
    const std::string path = expirations_.begin()->second;
    const std::optional<Node> node = node_at(keyspace_->side(), path);
    CHECK(node, "an expiring v2 node does not exist");
    remove_subtree(command, *node, out);
  }
}

// Commands that do not grow the tree always pass, so that a full tree can be cleaned up.
Error Tree::check_quota(const Command& command, uint64_t added, uint64_t freed) const {
  if (added <= freed || bytes_ + added - freed <= command.quota_bytes) return {};
  return {ErrorCode::kRaftInternal, "the v2 tree would exceed its quota of " + std::to_string(command.quota_bytes) +
                                        " bytes: delete keys, or raise --fairlead-v2-quota-bytes"};
}

// ---- records

// Call this before changing the nodes, because the event points into their records.
void Tree::publish(const Event& event, Outcome& out) {
  out.changes.push_back({encode_event(event), {}});
  history_.add(keyspace_->side(), out.changes.back().record, next_position());
}

// The path of `top` must not be a view of the tree.
void Tree::remove_subtree(const Command& command, const Node& top, Outcome& out) {
  const Node gone{top.path, {}, top.dir, 0, top.created_index, index() + 1};
  publish({out.action, false, command.time, gone, top}, out);
  std::vector<std::string>& below = out.changes.back().removed;
  if (top.dir) {
    keyspace_->side().scan(kKind, std::string(top.path).append("/"), [&](std::string_view path, std::string_view) {
      if (!is_below(path, top.path)) return false;
      below.emplace_back(path);
      return true;
    });
  }
  for (const std::string& path : below) erase_node(path);
  erase_node(top.path);
}

void Tree::write_node(const Node& node) {
  const std::string payload = encode_node(node);
  discount(node.path);
  count(node, payload);
  keyspace_->side().set(kKind, node.path, payload, next_position());
}

void Tree::copy_node(std::string_view path, std::optional<std::string_view> payload, mvcc::SidePosition position) {
  position_ = position;
  payload ? write_node(trusted_node(path, *payload)) : erase_node(path);
}

void Tree::erase_node(std::string_view path) {
  discount(path);
  keyspace_->side().erase(kKind, path);
}

void Tree::count(const Node& node, std::string_view payload) {
  ++nodes_;
  bytes_ += cost_of(node);
  node_hashes_ += hash_of(node.path, payload);
  if (node.expiration != 0) expirations_.emplace(node.expiration, node.path);
}

// Undoes count() for the record at `path`, if there is one.
void Tree::discount(std::string_view path) {
  const std::string* payload = keyspace_->side().find(kKind, path);
  if (payload == nullptr) return;
  const Node node = trusted_node(path, *payload);
  --nodes_;
  bytes_ -= cost_of(node);
  node_hashes_ -= hash_of(path, *payload);
  if (node.expiration != 0) expirations_.erase({node.expiration, std::string(path)});
}

}  // namespace fairlead::state::v2
