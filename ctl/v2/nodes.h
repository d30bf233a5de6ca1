// Parses /v2/keys responses and formats them as etcdctl does.
//
// A tree is stored as a flat list in pre-order, so deep nesting cannot overflow the stack.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/status.h"

namespace fairlead::ctl::v2 {

// The size limit of a response or a dump, four times the default quota of the v2 store.
constexpr size_t kDocumentBytesMax = size_t{1} << 30;

struct Node {
  std::string key, value, expiration;
  uint64_t created_index = 0, modified_index = 0;
  int64_t ttl = 0;   // seconds
  size_t depth = 0;  // relative to the first node of the list
  bool dir = false;
  bool has_value = false;
};

struct Response {
  std::string action;
  std::vector<Node> nodes;     // never empty
  std::vector<Node> previous;  // prevNode, if there is one
};

// `text` may also be a single JSON node, which leaves `action` empty. Invalid input fails with kInvalidArgument.
Result<Response> parse_response(std::string_view text);

// `index` is the header X-Etcd-Index. Returns nullopt for a format other than simple, extended and json.
std::optional<std::string> formatted(const Response& response, uint64_t index, std::string_view format);
// Returns the output of `ls`.
std::string listing(const Response& response, bool mark_directories);

}  // namespace fairlead::ctl::v2
