#include "ctl/v2/request.h"

#include <cctype>
#include <utility>
#include <vector>

#include "base/text.h"

namespace fairlead::ctl::v2 {
namespace {

std::string escaped(std::string_view text, bool in_path) {
  constexpr std::string_view kDigits = "0123456789ABCDEF";
  const std::string_view plain = in_path ? "-_.~$&+,/:;=@" : "-_.~";
  std::string out;
  for (const char c : text) {
    const auto byte = static_cast<unsigned char>(c);
    if (isalnum(byte) || plain.find(c) != std::string_view::npos)
      out += c;
    else if (c == ' ' && !in_path)
      out += '+';
    else
      out += {'%', kDigits[byte >> 4], kDigits[byte & 15]};
  }
  return out;
}

}  // namespace

Request plain_request(std::string method, std::string path) {
  Request request;
  request.method = std::move(method);
  request.path = std::move(path);
  return request;
}

Request json_request(std::string method, std::string path, std::string body) {
  Request request = plain_request(std::move(method), std::move(path));
  request.body = std::move(body);
  request.content_type = "application/json";
  return request;
}

Request key_request(std::string method, const std::string& key) {
  Request request = plain_request(std::move(method), key.empty() ? "/v2/keys" : "/v2/keys/" + key);
  if (request.method != "GET") request.content_type = "application/x-www-form-urlencoded";
  return request;
}

std::string canonical_path(std::string_view path) {
  std::vector<std::string> kept;
  for (std::string& segment : split(path, '/')) {
    if (segment == "..") {
      if (!kept.empty()) kept.pop_back();
    } else if (!segment.empty() && segment != ".") {
      kept.push_back(std::move(segment));
    }
  }
  std::string out;
  for (const std::string& segment : kept) out += "/" + segment;
  return out.empty() || path.ends_with('/') ? out + "/" : out;
}

std::string encoded(const Parameters& parameters) {
  std::string out;
  for (const auto& [name, value] : parameters) out += (out.empty() ? "" : "&") + name + "=" + escaped(value, false);
  return out;
}

std::string target(const Request& request) {
  return escaped(canonical_path(request.path), true) + (request.query.empty() ? "" : "?" + encoded(request.query));
}

}  // namespace fairlead::ctl::v2
