#include "server/api_v2/json.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <vector>

#include "base/text.h"
#include "base/time.h"

namespace fairlead::api_v2 {
namespace {

namespace v2 = state::v2;

constexpr int64_t kSecond = 1'000'000'000;
constexpr size_t kLineBytes = 256;  // typical event size without paths and values

void append_name(std::string& out, std::string_view name) {
  out.append(out.back() == '{' ? "\"" : ",\"").append(name).append("\":");
}

void append_text(std::string& out, std::string_view name, std::string_view text) {
  append_name(out, name);
  append_json_string(out, text, JsonEscapes::kHtml);
}

// Omits the field if it is zero.
template <typename Int>
void append_number(std::string& out, std::string_view name, Int value) {
  if (value == 0) return;
  append_name(out, name);
  std::array<char, 24> digits{};
  out.append(digits.begin(), std::to_chars(digits.begin(), digits.end(), value).ptr);
}

// Rounds up. The result is negative for an expired node that has not been removed yet.
int64_t ttl_seconds(int64_t expiration, int64_t now) {
  int64_t left = 0;
  if (__builtin_sub_overflow(expiration, now, &left)) left = expiration < now ? INT64_MIN : INT64_MAX;
  return left / kSecond + (left % kSecond > 0 ? 1 : 0);
}

// Writes the fields that precede the node's children.
void open_node(std::string& out, const v2::Node& node, bool with_value, int64_t now) {
  out += '{';
  if (!v2::is_root(node.path)) append_text(out, "key", node.path.substr(v2::kKeysRoot.size()));
  if (node.dir) {
    append_name(out, "dir");
    out += "true";
  } else if (with_value) {
    append_text(out, "value", node.value);
  }
  if (node.expiration == 0) return;
  append_text(out, "expiration", format_time(node.expiration));
  append_number(out, "ttl", ttl_seconds(node.expiration, now));
}

void close_node(std::string& out, const v2::Node& node) {
  append_number(out, "modifiedIndex", node.modified_index);
  append_number(out, "createdIndex", node.created_index);
  out += '}';
}

std::string open_event(v2::Action action, size_t bytes) {
  std::string out;
  out.reserve(bytes);
  out += '{';
  append_text(out, "action", v2::action_name(action));
  return out;
}

std::optional<v2::Node> next_visible(const v2::Tree& tree, std::string_view directory, std::string_view after) {
  std::optional<v2::Node> child = tree.next_child(directory, after);
  while (child && child->path[directory.size() + 1] == '_') child = tree.next_child(directory, child->path);
  return child;
}

}  // namespace

std::string format_time(int64_t unix_ns) { return format_rfc3339(Timestamp::from_ns(unix_ns), kSignificantDigits); }

std::string event_json(const v2::Event& event) {
  std::string out = open_event(event.action, kLineBytes + 3 * (event.node.path.size() + event.node.value.size()));
  append_name(out, "node");
  open_node(out, event.node, !v2::removes(event.action), event.time);
  close_node(out, event.node);
  if (event.previous) {
    append_name(out, "prevNode");
    open_node(out, *event.previous, true, event.time);
    close_node(out, *event.previous);
  }
  out += "}\n";
  return out;
}

std::string action_json(v2::Action action) { return open_event(action, 0) + "}\n"; }

// This is iterative, because a tree may be thousands of levels deep.
std::optional<std::string> listing_json(const v2::Tree& tree, const v2::Node& top, bool recursive, int64_t now,
                                        size_t bytes_max) {
  std::string out = open_event(v2::Action::kGet, kLineBytes + top.path.size() + top.value.size());
  append_name(out, "node");
  open_node(out, top, true, now);
  std::vector<v2::Node> open{top};
  std::string_view last_child;  // the last visited child of open.back()
  while (!open.empty()) {
    if (out.size() > bytes_max) return std::nullopt;
    const v2::Node node = open.back();
    const bool listed = node.dir && (recursive || open.size() == 1);
    if (const std::optional<v2::Node> child = listed ? next_visible(tree, node.path, last_child) : std::nullopt) {
      if (last_child.empty()) append_name(out, "nodes");
      out += last_child.empty() ? '[' : ',';
      open_node(out, *child, true, now);
      open.push_back(*child);
      last_child = {};
    } else {
      if (!last_child.empty()) out += ']';
      close_node(out, node);
      open.pop_back();
      last_child = node.path;
    }
  }
  out += "}\n";
  return out;
}

}  // namespace fairlead::api_v2
