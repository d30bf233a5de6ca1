// Nodes and events of etcd's v2 API, and their encoding. Each is stored as a record with a kind, an ID and a payload,
// separately from the v3 keys (docs/formats/v2.md).
//
// A path is absolute and normalized, and begins with a namespace (see below), as in etcd. Times are Unix nanoseconds.
// The structs hold views of the bytes that they were decoded from.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace fairlead::state::v2 {

// The namespaces: directories that always exist and have no record.
constexpr std::string_view kKeysRoot = "/1";  // what clients see below /v2/keys
constexpr std::string_view kAuthRoot = "/2";  // users and roles

constexpr bool is_root(std::string_view path) { return path == kKeysRoot || path == kAuthRoot; }
constexpr std::string_view parent_of(std::string_view path) { return path.substr(0, path.rfind('/')); }
constexpr bool is_below(std::string_view path, std::string_view directory) {
  return path.size() > directory.size() && path.starts_with(directory) && path[directory.size()] == '/';
}
// Returns whether the path is in a namespace and has no empty, "." or ".." component.
bool is_valid_path(std::string_view path);

struct Node {
  std::string_view path;
  std::string_view value;  // files only
  bool dir = false;
  int64_t expiration = 0;  // 0 means no expiration
  uint64_t created_index = 0;
  uint64_t modified_index = 0;
};

// These values are part of the on-disk format.
enum class Action : uint8_t {
  kGet = 0,  // never stored
  kSet = 1,
  kCreate = 2,
  kUpdate = 3,
  kCompareAndSwap = 4,
  kDelete = 5,
  kCompareAndDelete = 6,
  kExpire = 7,
};
constexpr size_t kActionCount = 8;
std::string_view action_name(Action action);  // as in JSON
constexpr bool removes(Action action) {
  return action == Action::kDelete || action == Action::kCompareAndDelete || action == Action::kExpire;
}

struct Event {
  Action action = Action::kGet;
  bool refresh = false;  // only the TTL was renewed; such events are not sent to watchers
  int64_t time = 0;      // the timestamp of the write that caused the event
  Node node;             // has no value or expiration for a removal
  std::optional<Node> previous;

  uint64_t index() const { return node.modified_index; }
};

// Records of kind kV2Node: the id is the path.
std::string encode_node(const Node& node);
std::optional<Node> decode_node(std::string_view path, std::string_view payload);

// Records of kind kV2Event.
std::string event_record_id(uint64_t index);
std::string encode_event(const Event& event);
std::optional<Event> decode_event(std::string_view payload);

// The (empty) ID of a kV2Event record that holds just the v2 index, as a varint. Imports and bumps write it.
constexpr std::string_view kIndexRecordId;

}  // namespace fairlead::state::v2
