// Reads discovery tokens from the v2 tree. Both discovery protocols use this layout:
//
//   /_etcd/registry/TOKEN                   a directory with a TTL
//   /_etcd/registry/TOKEN/_config/size      the cluster size; the token is valid only if this key has a TTL
//   /_etcd/registry/TOKEN/_config/protocol  "v2" or "v3"; written when the first member registers
//   /_etcd/registry/TOKEN/MEMBER            a member's registration ("entry"); never overwritten, so the order is fixed
//
// The functions are pure. Returned nodes and views are valid until the tree changes.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "server/state/v2_tree.h"

namespace fairlead::discovery_service {

namespace v2 = state::v2;

constexpr std::string_view kRegistryPath = "/1/_etcd/registry";
static_assert(v2::is_below(kRegistryPath, v2::kKeysRoot));
constexpr std::string_view kSizeKey = "/_config/size";
constexpr std::string_view kProtocolKey = "/_config/protocol";
constexpr size_t kTokenDigits = 32;

struct Token {
  v2::Node size_node;
  size_t size = 0;                           // the expected number of members
  std::optional<std::string_view> protocol;  // unset until the first registration
  std::vector<v2::Node> entries;             // in the order of their creation
};

// Returns the first path segment of `text` if it is a token, and otherwise an empty view.
std::string_view leading_token(std::string_view text);
// Returns the token whose directory is or contains `path`, and otherwise an empty view.
std::string_view token_of_path(std::string_view path);
std::string path_of(std::string_view token, std::string_view key = {});

bool is_member_id(std::string_view text);
inline std::string_view member_id_of(const v2::Node& entry) { return entry.path.substr(entry.path.rfind('/') + 1); }

bool has_token(const v2::Tree& tree, std::string_view token);
std::optional<Token> read_token(const v2::Tree& tree, std::string_view token);

}  // namespace fairlead::discovery_service
