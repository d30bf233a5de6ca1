#include "server/api_v2/watchers.h"

#include <algorithm>
#include <utility>

#include "server/api_v2/json.h"

namespace fairlead::api_v2 {
namespace {

constexpr io::Nanos kLaggingPoll = 20 * io::kMillisecond;
constexpr size_t kLargeLineBytes = 16 << 10;

// Returns whether a watcher of `path` would also have received this historical event live.
bool is_visible(const v2::Event& event, std::string_view path) {
  if (v2::is_below(event.node.path, path)) return event.node.path.find("/_", path.size()) == std::string_view::npos;
  return event.node.path == path || v2::is_below(path, event.node.path);
}

}  // namespace

Watchers::Watchers(io::Loop& loop, node::Node& node) : loop_(loop), node_(node) { node_.v2().set_listener(this); }

Watchers::~Watchers() { node_.v2().set_listener(nullptr); }

void Watchers::add(const KeyRequest& request, Reply reply) {
  if (!reply->alive()) return;
  const v2::Tree& tree = node_.state().v2();
  const uint64_t from = request.wait_index == 0 ? tree.index() + 1 : request.wait_index;
  const auto at = by_path_.emplace(
      request.path, Watcher{next_id_++, std::move(reply), from, request.recursive, request.stream, false});
  node_.v2().stats().watchers = by_path_.size();
  at->second.reply->on_gone([this, at] { erase(at); });
  const std::optional<v2::Event> first = tree.find_event(request.path, request.recursive, from);
  if (first && deliver(at, first->index(), line_from_history(*first))) catch_up(at);
}

void Watchers::on_change(const v2::Change& change) {
  if (!large_lines_.empty())
    large_lines_.erase(large_lines_.begin(), large_lines_.lower_bound(node_.state().v2().history().start_index()));
  if (by_path_.empty()) return;
  const v2::Event event = change.event();
  if (event.refresh) return;
  Bytes line;
  std::string_view path = event.node.path;
  notify(path, false, event, line);
  for (const std::string& removed : change.removed) notify(removed, false, event, line);
  // Walk up to the root, or to the first hidden name.
  while (!v2::is_root(path) && path[path.rfind('/') + 1] != '_') {
    path = v2::parent_of(path);
    notify(path, true, event, line);
  }
}

void Watchers::notify(std::string_view path, bool only_recursive, const v2::Event& event, Bytes& line) {
  for (auto next = by_path_.lower_bound(path); next != by_path_.end() && next->first == path;) {
    const auto at = next++;
    Watcher& watcher = at->second;
    if (watcher.lagging || event.index() < watcher.next_index || (only_recursive && !watcher.recursive)) continue;
    if (watcher.reply->queued_bytes() > kStreamQueueBytesMax) {
      watcher.next_index = event.index();
      mark_lagging(at);
      continue;
    }
    if (line.empty()) line = Bytes::take(event_json(event));
    deliver(at, event.index(), line);
  }
}

bool Watchers::deliver(Map::iterator at, uint64_t index, const Bytes& line) {
  Watcher& watcher = at->second;
  watcher.reply->send_chunk(line);
  watcher.next_index = index + 1;
  if (watcher.stream) return true;
  end(at);
  return false;
}

Bytes Watchers::line_from_history(const v2::Event& event) {
  if (const auto known = large_lines_.find(event.index()); known != large_lines_.end()) return known->second;
  Bytes line = Bytes::take(event_json(event));
  if (line.size() >= kLargeLineBytes) large_lines_.emplace(event.index(), line);
  return line;
}

void Watchers::on_tree_replaced(uint64_t index_before) {
  large_lines_.clear();
  for (auto next = by_path_.begin(); next != by_path_.end();) {
    const auto at = next++;
    if (!at->second.lagging) at->second.next_index = std::max(at->second.next_index, index_before + 1);
    catch_up(at);
  }
}

void Watchers::catch_up(Map::iterator at) {
  const v2::Tree& tree = node_.state().v2();
  Watcher& watcher = at->second;
  if (watcher.next_index < tree.history().start_index()) {
    ++node_.v2().stats().watchers_dropped;
    return end(at);
  }
  while (watcher.reply->queued_bytes() <= kStreamQueueBytesMax) {
    const std::optional<v2::Event> event = tree.find_event(at->first, watcher.recursive, watcher.next_index);
    if (!event) {
      watcher.lagging = false;
      lagging_.erase(watcher.id);
      return;
    }
    watcher.next_index = event->index() + 1;
    if (is_visible(*event, at->first) && !deliver(at, event->index(), line_from_history(*event))) return;
  }
  mark_lagging(at);
}

void Watchers::mark_lagging(Map::iterator at) {
  at->second.lagging = true;
  lagging_.emplace(at->second.id, at);
  if (std::exchange(poll_scheduled_, true)) return;
  loop_.add_timer(loop_.now() + kLaggingPoll, lifetime_.guard([this] { poll_lagging(); }));
}

void Watchers::poll_lagging() {
  poll_scheduled_ = false;
  for (auto next = lagging_.begin(); next != lagging_.end();) catch_up(next++->second);
}

void Watchers::end_all() {
  while (!by_path_.empty()) end(by_path_.begin());
}

void Watchers::end(Map::iterator at) {
  at->second.reply->on_gone(nullptr);
  at->second.reply->end();
  erase(at);
}

void Watchers::erase(Map::iterator at) {
  lagging_.erase(at->second.id);
  by_path_.erase(at);
  node_.v2().stats().watchers = by_path_.size();
}

}  // namespace fairlead::api_v2
