#include "ctl/v2/dump.h"

#include <algorithm>
#include <utility>

#include "base/text.h"
#include "base/text_file.h"
#include "base/url.h"
#include "ctl/v2/documents.h"
#include "ctl/v2/nodes.h"

namespace fairlead::ctl::v2 {
namespace {

constexpr int64_t kLeaseSecondsMax = 9'000'000'000;
constexpr int64_t kForEver = INT64_MAX;
constexpr std::string_view kReplacement = "\xef\xbf\xbd";

struct Lifetime {
  int64_t seconds = kForEver;
  int64_t lease = 0;
};

// FNV-1a, made positive.
int64_t lease_for(const std::string& key, const Node& node) {
  uint64_t hash = 0xcbf29ce484222325;
  for (const char c :
       key + '\0' + node.expiration + '\0' + std::to_string(node.modified_index) + '\0' + std::to_string(node.ttl))
    hash = (hash ^ static_cast<unsigned char>(c)) * 0x100000001b3;
  return static_cast<int64_t>(hash >> 1 | 1);
}

// A server leaves out a TTL of 0.
Lifetime lifetime_of(const std::string& key, const Node& node, const Lifetime& directory) {
  if (node.ttl == 0 && node.expiration.empty()) return directory;
  const int64_t seconds = std::min(node.ttl, kLeaseSecondsMax);
  return seconds < directory.seconds ? Lifetime{seconds, lease_for(key, node)} : directory;
}

Result<Response> parse_dump(std::string_view file) {
  const std::string text = plain_text(file);
  if (trimmed(text).empty()) return invalid_argument("the file has no JSON: it is empty");
  if (text.starts_with("HTTP/")) return invalid_argument("the file begins with HTTP headers (curl -i)");
  Result<Response> response = parse_response(text);
  if (!response.is_ok() && text.size() < 4096 && text.find("\"errorCode\"") != std::string::npos)
    if (const auto error = parse_key_error(text)) return invalid_argument("the file is an error response: " + *error);
  if (response.is_ok() && !response->action.empty() && response->action != "get")
    return invalid_argument("the file is the reply to a " + json_string(response->action) + ", not to a \"get\"");
  return response;
}

Status check_node(const Node& node, bool has_children) {
  if (node.key.empty() && node.dir && node.depth == 0) return {};  // the root
  if (!node.key.starts_with('/'))
    return invalid_argument("the key " + json_string(node.key) + " does not begin with a slash");
  if (!node.dir && has_children)
    return invalid_argument(json_string(node.key) + " has child nodes but is not a directory");
  if (!node.dir && !node.has_value) return invalid_argument(json_string(node.key) + " has no value");
  return {};
}

void add_key(Dump& dump, std::string key, Node& node, const Lifetime& lifetime) {
  if (lifetime.seconds <= 0) {
    ++dump.expired;
    return;
  }
  if (lifetime.lease != 0) dump.leases[lifetime.lease] = lifetime.seconds;
  if (node.value.find(kReplacement) != std::string::npos || node.key.find(kReplacement) != std::string::npos)
    dump.mangled.push_back(node.key);
  dump.puts.push_back({std::move(key), std::move(node.value), lifetime.lease, 0});
}

}  // namespace

Result<Dump> read_dump(std::string_view file, std::string_view prefix) {
  ASSIGN_OR_RETURN(Response response, parse_dump(file));
  if (prefix.ends_with('/')) prefix.remove_suffix(1);
  Dump dump;
  std::vector<Lifetime> lifetimes = {Lifetime()};  // indexed by depth: a sentinel, then the node's ancestors
  for (size_t i = 0; i < response.nodes.size(); ++i) {
    Node& node = response.nodes[i];
    const bool has_children = i + 1 < response.nodes.size() && response.nodes[i + 1].depth > node.depth;
    RETURN_IF_ERROR(check_node(node, has_children));
    std::string key = std::string(prefix) + node.key;
    lifetimes.resize(node.depth + 1);
    lifetimes.push_back(lifetime_of(key, node, lifetimes.back()));
    if (!node.dir)
      add_key(dump, std::move(key), node, lifetimes.back());
    else if (!has_children && !node.key.empty())
      dump.empty_directories.push_back(node.key);
  }
  std::sort(dump.puts.begin(), dump.puts.end(), [](const Change& a, const Change& b) { return a.key < b.key; });
  const auto twice = std::adjacent_find(dump.puts.begin(), dump.puts.end(),
                                        [](const Change& a, const Change& b) { return a.key == b.key; });
  if (twice != dump.puts.end())
    return invalid_argument("the file has the key " + json_string(twice->key.substr(prefix.size())) + " twice");
  return dump;
}

}  // namespace fairlead::ctl::v2
