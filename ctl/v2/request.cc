#include "ctl/v2/request.h"

#include <utility>
#include <vector>

#include "base/join.h"
#include "base/text.h"

namespace fairlead::ctl::v2 {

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
  return "/" + join(kept, "/") + (!kept.empty() && path.ends_with('/') ? "/" : "");
}

std::string encoded(const Parameters& parameters) {
  std::string out;
  for (const auto& [name, value] : parameters)
    out += (out.empty() ? "" : "&") + name + "=" + replace_all(percent_encode(value, " "), " ", "+");
  return out;
}

std::string target(const Request& request) {
  return percent_encode(canonical_path(request.path), "$&+,/:;=@") +
         (request.query.empty() ? "" : "?" + encoded(request.query));
}

}  // namespace fairlead::ctl::v2
