#include "server/discovery_service/token.h"

#include <algorithm>
#include <charconv>

#include "server/discovery_service/options.h"

namespace fairlead::discovery_service {

std::string_view leading_token(std::string_view text) {
  const std::string_view name = text.substr(0, text.find('/'));
  const bool good = name.size() == kTokenDigits && name.find_first_not_of("0123456789abcdef") == std::string_view::npos;
  return good ? name : std::string_view();
}

std::string_view token_of_path(std::string_view path) {
  return v2::is_below(path, kRegistryPath) ? leading_token(path.substr(kRegistryPath.size() + 1)) : std::string_view();
}

std::string path_of(std::string_view token, std::string_view key) {
  return std::string(kRegistryPath).append("/").append(token).append(key);
}

// A name that begins with '_' would be hidden from listings.
bool is_member_id(std::string_view text) {
  auto alphanumeric = [](char c) { return (c >= '0' && c <= '9') || (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z'); };
  return !text.empty() && text.size() <= kMemberIdBytesMax && alphanumeric(text.front()) &&
         std::ranges::all_of(text, [&](char c) { return alphanumeric(c) || c == '-' || c == '_' || c == '.'; });
}

bool has_token(const v2::Tree& tree, std::string_view token) {
  const std::optional<v2::Node> size = tree.find(path_of(token, kSizeKey));
  return size && size->expiration != 0;
}

std::optional<Token> read_token(const v2::Tree& tree, std::string_view token) {
  const std::optional<v2::Node> size = tree.find(path_of(token, kSizeKey));
  if (!size || size->expiration == 0) return std::nullopt;
  Token out;
  out.size_node = *size;
  // An administrator may have written an invalid size. It then reads as 0 here, and clients report the error.
  std::from_chars(size->value.data(), size->value.data() + size->value.size(), out.size);
  if (const std::optional<v2::Node> protocol = tree.find(path_of(token, kProtocolKey))) out.protocol = protocol->value;
  const std::string directory = path_of(token);
  for (auto child = tree.next_child(directory, {}); child; child = tree.next_child(directory, child->path))
    if (!child->dir && !member_id_of(*child).starts_with('_')) out.entries.push_back(*child);
  std::ranges::sort(out.entries, {}, &v2::Node::created_index);
  return out;
}

}  // namespace fairlead::discovery_service
