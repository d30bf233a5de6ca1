#include "server/import/v2_snap.h"

#include <algorithm>
#include <map>
#include <optional>
#include <set>

#include "base/crc32c.h"
#include "base/time.h"
#include "server/import/fields.h"

namespace fairlead::import {
namespace {

namespace v2 = state::v2;
using nlohmann::json;

constexpr uint64_t kSnapBytesMax = uint64_t{2} << 30;
constexpr char kFirstByte = 0x08;  // the tag of the checksum; a database of bbolt begins with zeroes
constexpr uint64_t kNanos = 1'000'000'000;

// Converts an RFC 3339 time to Unix nanoseconds. Go's zero time and an empty string yield 0, meaning no expiration.
std::optional<int64_t> parse_time(const std::string& text) {
  if (text.empty() || text.starts_with("0001-")) return 0;
  const std::optional<Timestamp> time = parse_rfc3339(text);
  if (!time) return std::nullopt;
  return static_cast<int64_t>(static_cast<uint64_t>(time->seconds) * kNanos + static_cast<uint64_t>(time->nanos));
}

bool is_clients(std::string_view path) {
  return v2::is_below(path, v2::kKeysRoot) || v2::is_below(path, v2::kAuthRoot);
}

// Parses the node of an event. The result points into `object`.
std::optional<v2::Node> event_node(const json& object) {
  const std::optional<int64_t> expiration = parse_time(json_text(object, "expiration"));
  if (!expiration) return std::nullopt;
  return v2::Node{json_view(object, "key"),
                  json_view(object, "value"),
                  json_flag(object, "dir"),
                  *expiration,
                  json_number(object, "createdIndex"),
                  json_number(object, "modifiedIndex")};
}

// etcd stores an event's TTLs, and Fairlead its time. TTLs are rounded up, so the latest derived time fits all.
int64_t time_of(const v2::Node& node, const json& object) {
  if (node.expiration == 0) return 0;
  return static_cast<int64_t>(static_cast<uint64_t>(node.expiration) - json_number(object, "ttl") * kNanos);
}

std::optional<std::string> event_record(const json& object) {
  v2::Event event;
  for (size_t i = 0; i < v2::kActionCount; ++i)
    if (const auto action = static_cast<v2::Action>(i); v2::action_name(action) == json_view(object, "action"))
      event.action = action;
  event.refresh = json_flag(object, "refresh");
  const std::optional<v2::Node> node = event_node(json_field(object, "node"));
  if (!node) return std::nullopt;
  event.node = *node;
  event.time = time_of(*node, json_field(object, "node"));
  if (const json& previous = json_field(object, "prevNode"); previous.is_object()) {
    event.previous = event_node(previous);
    if (!event.previous) return std::nullopt;
    event.time = std::max(event.time, time_of(*event.previous, previous));
  }
  return v2::encode_event(event);
}

// Reads the newest consecutive events, up to the capacity of the history.
Status read_history(const json& root, V2Store& out) {
  const json& queue = json_field(json_field(json_field(root, "WatcherHub"), "EventHistory"), "Queue");
  std::map<uint64_t, const json*> events;
  for (const json& event : json_field(queue, "Events")) {
    const json& node = json_field(event, "node");
    const uint64_t index = json_number(node, "modifiedIndex");
    if (index > out.index) return data_loss("an event in etcd's v2 history is ahead of the v2 store's current index");
    events[index] = &event;
    if (is_clients(json_view(node, "key"))) out.client_index = std::max(out.client_index, index);
  }
  size_t count = 0, bytes = 0;
  for (uint64_t index = out.index; index > v2::kFirstIndex && events.contains(index); --index, ++count) {
    const std::optional<std::string> record = event_record(*events[index]);
    if (!record) return data_loss("the v2 event at index " + std::to_string(index) + " has a malformed expiration");
    bytes += record->size();
    if (count == v2::kHistoryEventsMax || (count > 0 && bytes > v2::kHistoryBytesMax)) break;
    if (is_clients(json_view(json_field(*events[index], "node"), "key")))
      out.records.add(mvcc::SideKind::kV2Event, v2::event_record_id(index), *record);
    else
      out.records.add_silent_event(index);
  }
  if (count == 0 && out.index > v2::kFirstIndex) out.records.restart_history(out.index);
  return {};
}

// Collects nodes with U+FFFD in their path. Paths that differed only in invalid UTF-8 bytes appear twice in the file.
// On loading, etcd replaces the earlier node and its subtree with the later one, and the import must do the same.
class MangledNodes {
 public:
  // A directory comes after its children.
  void add(const std::string& path, std::string record) {
    if (const auto earlier = nodes_.find(path); earlier != nodes_.end()) {
      erase_below(path, earlier->second.order);
      twice_.insert(path);
    }
    nodes_[path] = {++count_, std::move(record)};
  }
  void copy_to(V2Records& records) const {
    for (const auto& [path, node] : nodes_) records.add(mvcc::SideKind::kV2Node, path, node.record);
  }
  const std::set<std::string>& twice() const { return twice_; }

 private:
  struct Node {
    size_t order = 0;
    std::string record;
  };

  void erase_below(const std::string& directory, size_t order_end) {
    auto node = nodes_.lower_bound(directory + '/');
    while (node != nodes_.end() && v2::is_below(node->first, directory))
      node = node->second.order < order_end ? nodes_.erase(node) : std::next(node);
  }

  std::map<std::string, Node> nodes_;
  std::set<std::string> twice_;
  size_t count_ = 0;
};

Status read_node(const json& object, MangledNodes& mangled, V2Store& out) {
  v2::Node node;
  node.path = json_view(object, "Path");
  node.value = json_view(object, "Value");
  node.dir = json_field(object, "Children").is_object();
  out.has_auth_root |= node.path == v2::kAuthRoot;
  if (!node.dir && v2::is_below(node.path, "/0")) out.cluster.load(node.path, node.value);
  if (!is_clients(node.path)) return {};
  const std::optional<int64_t> expiration = parse_time(json_text(object, "ExpireTime"));
  if (!expiration) return data_loss("the v2 key " + std::string(node.path) + " has a malformed expiration");
  node.expiration = *expiration;
  node.created_index = json_number(object, "CreatedIndex");
  node.modified_index = json_number(object, "ModifiedIndex");
  if (has_replacement(node.path))
    mangled.add(std::string(node.path), v2::encode_node(node));
  else
    out.records.add(mvcc::SideKind::kV2Node, node.path, v2::encode_node(node));
  return {};
}

// Removes each node from the JSON document once parsed. The document would otherwise be much larger than the tree.
Status read_store(std::string_view text, MangledNodes& mangled, V2Store& out) {
  Status status;
  const auto keep = [&](int, json::parse_event_t event, json& parsed) {
    if (event != json::parse_event_t::object_end || !json_field(parsed, "Path").is_string()) return true;
    if (status.is_ok()) status = read_node(parsed, mangled, out);
    return false;
  };
  const json root = json::parse(text, keep, /*allow_exceptions=*/false);
  if (!root.is_object()) return data_loss("the v2 store is not valid JSON");
  RETURN_IF_ERROR(status);
  mangled.copy_to(out.records);
  out.index = json_number(root, "CurrentIndex");
  RETURN_IF_ERROR(read_history(root, out));
  return out.records.check();
}

// snappb.Snapshot around raftpb.Snapshot.
Status read_snapshot(std::string_view file, MangledNodes& mangled, V2Store& out) {
  const Message outer(file);
  if (!outer.valid() || outer.bytes(2).empty() || crc32c(outer.bytes(2)) != outer.number(1))
    return data_loss("snapshot checksum mismatch");
  const Message snapshot(outer.bytes(2)), about(snapshot.bytes(2));
  if (!snapshot.valid() || !about.valid()) return data_loss("malformed snapshot");
  out.entry_index = about.number(2);
  out.entry_term = about.number(3);
  return snapshot.bytes(1).empty() ? Status() : read_store(snapshot.bytes(1), mangled, out);
}

}  // namespace

bool V2Store::is_used() const {
  return records.tree().nodes() > 0 || (client_index > 0 && index - client_index < v2::kHistoryEventsMax);
}

bool is_snap_file(io::Disk& disk, const std::string& path) {
  const Result<std::unique_ptr<io::File>> file = disk.open(path, io::OpenMode::kRead);
  char first[8] = {};
  if (!file.is_ok() || !(*file)->read_at(0, first).is_ok()) return false;
  // A database with one damaged byte still has the other zeroes.
  return first[0] == kFirstByte && std::any_of(first + 1, std::end(first), [](char c) { return c != 0; });
}

Result<V2Store> read_snap_file(const io::World& world, const std::string& path) {
  ASSIGN_OR_RETURN(const std::unique_ptr<io::File> file, world.disk->open(path, io::OpenMode::kRead));
  ASSIGN_OR_RETURN(const uint64_t size, file->size());
  if (size > kSnapBytesMax) return data_loss(path + ": too large for a snapshot of etcd's v2 store");
  std::string bytes(size, '\0');
  ASSIGN_OR_RETURN(const size_t got, file->read_at(0, bytes));
  V2Store out;
  MangledNodes mangled;
  const Status read = got == size ? read_snapshot(bytes, mangled, out) : data_loss("truncated file");
  if (!read.is_ok()) return data_loss(path + ": " + std::string(read.message()));
  for (const std::string& twice : mangled.twice())
    world.log->warn("v2 paths differ only in invalid UTF-8 bytes; keeping the last one, as etcd does at startup",
                    {{"path", std::string_view(twice).substr(v2::kKeysRoot.size())}, {"file", path}});
  return out;
}

}  // namespace fairlead::import
