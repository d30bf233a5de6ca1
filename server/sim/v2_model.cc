#include "server/sim/v2_model.h"

#include <utility>

namespace fairlead::sim::v2 {
namespace {

constexpr size_t kInOrderDigits = 20;

Reply error(int code, std::string cause) { return {code, std::move(cause), {}, {}}; }
Reply changed(Change change) { return {0, {}, std::move(change), {}}; }

bool compares(const Request& request) { return !request.prev_value.empty() || request.prev_index != 0; }

// Returns an error, or nullopt if the conditions hold.
std::optional<Reply> compare(const Request& request, const Node& node) {
  if (node.dir) return error(kNotFile, node.path);
  std::string cause;
  if (!request.prev_value.empty() && request.prev_value != node.value)
    cause += " [" + request.prev_value + " != " + node.value + "]";
  if (request.prev_index != 0 && request.prev_index != node.modified)
    cause += " [" + std::to_string(request.prev_index) + " != " + std::to_string(node.modified) + "]";
  if (cause.empty()) return std::nullopt;
  return error(kCompareFailed, cause.substr(1));
}

// Returns the ancestors from the top down, excluding the root.
std::vector<std::string> ancestors(const std::string& path) {
  std::vector<std::string> out;
  for (size_t end = path.find('/', 1); end != std::string::npos; end = path.find('/', end + 1))
    out.push_back(path.substr(0, end));
  return out;
}

}  // namespace

const Node* Model::find(const std::string& path) const {
  const auto it = nodes_.find(path);
  return it == nodes_.end() ? nullptr : &it->second;
}

Reply Model::missing(const std::string& path) const {
  for (const std::string& above : ancestors(path)) {
    const Node* node = find(above);
    if (node == nullptr) return error(kNotFound, above);
    if (!node->dir) return error(kNotDir, above);
  }
  return error(kNotFound, path);
}

Reply Model::preview(const Request& request, int64_t stamp) const {
  if (!request.writes()) return list(request);
  if (request.method == "DELETE") return remove(request);
  const int64_t expiration = request.ttl == 0 ? 0 : stamp + request.ttl * io::kSecond;
  Node node{request.path, request.value, request.dir, expiration, index_ + 1, index_ + 1};
  if (request.method == "POST") {
    const std::string digits = std::to_string(index_ + 1);
    node.path += "/" + std::string(kInOrderDigits - digits.size(), '0') + digits;
    return create("create", request, std::move(node));
  }
  if (request.prev_exist == false)
    return find(node.path) != nullptr ? error(kExists, node.path) : create("create", request, std::move(node));
  if (request.prev_exist == true || compares(request)) return update(request, expiration);
  return create("set", request, std::move(node));
}

Reply Model::list(const Request& request) const {
  const Node root{"", "", true, 0, 0, 0};
  const Node* top = request.path.empty() ? &root : find(request.path);
  if (top == nullptr) return missing(request.path);
  Reply reply;
  reply.listing.push_back(*top);
  for (const auto& [path, node] : nodes_)
    if (is_below(path, top->path) && (request.recursive || path.rfind('/') == top->path.size()))
      reply.listing.push_back(node);
  return reply;
}

Reply Model::create(const char* action, const Request& request, Node node) const {
  const Node* old = find(node.path);
  if (old == nullptr) {
    Reply why = missing(node.path);
    if (why.error == kNotDir || request.refresh) return why;
    return changed({action, std::move(node), {}});
  }
  if (old->dir) return error(kNotFile, old->path);
  if (request.refresh) node.value = old->value;
  return changed({action, std::move(node), *old});
}

Reply Model::update(const Request& request, int64_t expiration) const {
  const Node* old = find(request.path);
  if (old == nullptr) return missing(request.path);
  if (std::optional<Reply> differs = compares(request) ? compare(request, *old) : std::nullopt) return *differs;
  if (old->dir && !request.value.empty()) return error(kNotFile, old->path);
  Node node{old->path, request.refresh ? old->value : request.value, old->dir, expiration, old->created, index_ + 1};
  return changed({compares(request) ? "compareAndSwap" : "update", std::move(node), *old});
}

Reply Model::remove(const Request& request) const {
  const Node* old = find(request.path);
  if (old == nullptr) return missing(request.path);
  if (compares(request)) return compare(request, *old).value_or(changed(removal("compareAndDelete", *old)));
  if (old->dir && !request.recursive) {
    if (!request.dir) return error(kNotFile, old->path);
    if (list(request).listing.size() > 1) return error(kNotEmpty, old->path);
  }
  return changed(removal("delete", *old));
}

Change Model::removal(const char* action, const Node& old) const {
  return {action, {old.path, "", old.dir, 0, old.created, index_ + 1}, old};
}

std::optional<Change> Model::expiry(const std::string& path, int64_t stamp) const {
  const Node* old = find(path);
  if (old == nullptr || old->expiration == 0 || old->expiration > stamp) return std::nullopt;
  return removal("expire", *old);
}

std::vector<std::string> Model::commit(const Change& change) {
  ++index_;
  const std::string& top = change.node.path;
  std::vector<std::string> gone;
  if (change.removes()) {
    for (const auto& [path, node] : nodes_)
      if (path == top || is_below(path, top)) gone.push_back(path);
    for (const std::string& path : gone) nodes_.erase(path);
    return gone;
  }
  for (const std::string& above : ancestors(top)) nodes_.try_emplace(above, Node{above, "", true, 0, index_, index_});
  Node& node = nodes_[top] = change.node;
  if (node.dir) node.modified = node.created;  // as in etcd 3.4, only the event of an update has the new index
  return gone;
}

}  // namespace fairlead::sim::v2
