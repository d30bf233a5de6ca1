// What /v2/keys answers, and how etcdctl prints it. Pure.
//
// A tree is a flat list, each directory before what it holds, so that no depth exhausts the stack.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/status.h"

namespace fairlead::ctl::v2 {

struct Node {
  std::string key, value, expiration;
  uint64_t created_index = 0, modified_index = 0;
  int64_t ttl = 0;   // seconds
  size_t depth = 0;  // below the first node of its list
  bool dir = false;
  bool has_value = false;
};

struct Response {
  std::string action;
  std::vector<Node> nodes;     // never empty
  std::vector<Node> previous;  // prevNode, if there is one
};

// A bare node counts as a response without an action. Errors: kInvalidArgument, with what is wrong.
Result<Response> parse_response(std::string_view text);

// `index` is the header X-Etcd-Index. No value for a format other than simple, extended and json.
std::optional<std::string> formatted(const Response& response, uint64_t index, std::string_view format);
// What `ls` prints.
std::string listing(const Response& response, bool mark_directories);

}  // namespace fairlead::ctl::v2
