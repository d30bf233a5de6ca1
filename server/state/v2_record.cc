#include "server/state/v2_record.h"

#include <algorithm>
#include <array>

#include "base/codec.h"

namespace fairlead::state::v2 {
namespace {

constexpr uint8_t kNodeDir = 1;
constexpr uint8_t kEventRefresh = 1, kEventPrevious = 2;
constexpr size_t kNodeHeadBytesMax = 1 + 4 * kVarintMax;

void append_node(std::string& out, const Node& node) {
  put_fixed<uint8_t>(out, node.dir ? kNodeDir : 0);
  put_varint(out, node.created_index);
  put_varint(out, node.modified_index);
  put_varint(out, zigzag(node.expiration));
  put_lengthed(out, node.value);
}

std::optional<Node> read_node(Reader& in, std::string_view path) {
  Node node;
  node.path = path;
  const auto flags = in.fixed<uint8_t>();
  node.dir = flags == kNodeDir;
  node.created_index = in.varint();
  node.modified_index = in.varint();
  node.expiration = unzigzag(in.varint());
  node.value = in.lengthed();
  return in.ok() && flags <= kNodeDir ? std::optional(node) : std::nullopt;
}

}  // namespace

bool is_valid_path(std::string_view path) {
  if (!is_root(path) && !is_below(path, kKeysRoot) && !is_below(path, kAuthRoot)) return false;
  while (!path.empty()) {
    path.remove_prefix(1);
    const std::string_view name = path.substr(0, path.find('/'));
    if (name.empty() || name == "." || name == "..") return false;
    path.remove_prefix(name.size());
  }
  return true;
}

std::string_view action_name(Action action) {
  static constexpr std::array<std::string_view, kActionCount> kNames = {
      "get", "set", "create", "update", "compareAndSwap", "delete", "compareAndDelete", "expire"};
  return kNames.at(static_cast<size_t>(action));
}

std::string encode_node(const Node& node) {
  std::string out;
  out.reserve(kNodeHeadBytesMax + node.value.size());
  append_node(out, node);
  return out;
}

std::optional<Node> decode_node(std::string_view path, std::string_view payload) {
  Reader in(payload);
  const std::optional<Node> node = read_node(in, path);
  return in.at_end() ? node : std::nullopt;
}

// Big-endian, so that the order of the ids is that of the indexes.
std::string event_record_id(uint64_t index) {
  std::string id;
  put_fixed(id, __builtin_bswap64(index));
  return id;
}

std::string encode_event(const Event& event) {
  std::string out;
  out.reserve(3 * kNodeHeadBytesMax + event.node.path.size() + event.node.value.size() +
              (event.previous ? event.previous->value.size() : 0));
  put_fixed(out, event.action);
  put_fixed(out, static_cast<uint8_t>((event.refresh ? kEventRefresh : 0) | (event.previous ? kEventPrevious : 0)));
  put_fixed(out, event.time);
  put_lengthed(out, event.node.path);
  append_node(out, event.node);
  if (event.previous) append_node(out, *event.previous);
  return out;
}

std::optional<Event> decode_event(std::string_view payload) {
  Reader in(payload);
  const auto action = in.fixed<uint8_t>(), flags = in.fixed<uint8_t>();
  if (action == 0 || action >= kActionCount || flags > (kEventRefresh | kEventPrevious)) return std::nullopt;
  Event event;
  event.action = static_cast<Action>(action);
  event.refresh = (flags & kEventRefresh) != 0;
  event.time = in.fixed<int64_t>();
  const std::string_view path = in.lengthed();
  const std::optional<Node> node = read_node(in, path);
  if (!node) return std::nullopt;
  event.node = *node;
  if ((flags & kEventPrevious) != 0) {
    event.previous = read_node(in, path);
    if (!event.previous) return std::nullopt;
  }
  return in.at_end() ? std::optional(event) : std::nullopt;
}

}  // namespace fairlead::state::v2
