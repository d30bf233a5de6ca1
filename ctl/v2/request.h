// Builds v2 API requests and encodes their URLs as etcd's Go client does.
#pragma once

#include <map>
#include <string>
#include <string_view>

namespace fairlead::ctl::v2 {

using Parameters = std::map<std::string, std::string>;

struct Request {
  std::string method = "GET";
  std::string path;  // not yet escaped
  Parameters query;
  std::string body, content_type;
  bool at_most_once = false;  // the request is not idempotent
  bool secret = false;        // the body has a password

  bool is_watch() const { return query.contains("wait"); }
};

Request plain_request(std::string method, std::string path);  // without a body
Request json_request(std::string method, std::string path, std::string body);
Request key_request(std::string method, const std::string& key);  // for /v2/keys/KEY

// Returns an absolute path without ".", ".." and empty segments. A trailing slash is kept.
std::string canonical_path(std::string_view path);
std::string encoded(const Parameters& parameters);  // "a=1&b=x+y"
std::string target(const Request& request);         // path and query, escaped

}  // namespace fairlead::ctl::v2
