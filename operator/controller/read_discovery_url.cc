#include "operator/controller/read_discovery_url.h"

#include <algorithm>
#include <utility>

#include "base/http/client.h"
#include "base/text.h"
#include "operator/kube/object.h"
#include "operator/plan/discovery_url.h"

namespace fairlead::ops {
namespace {

using kube::Json;

constexpr int kHttpOk = 200, kHttpUnauthorized = 401, kHttpForbidden = 403, kHttpNotFound = 404;
constexpr int kKeyNotFound = 100;  // errorCode of the v2 API

// Returns the "node" field of the response, or null if the key does not exist.
Result<Json> get_node(http::Client& client, const std::string& url, http::Clock::time_point deadline) {
  const http::Response result =
      client.send({.url = url, .deadline = deadline, .response_bytes_max = kDiscoveryResponseBytesMax});
  if (result.error == http::Error::kInvalidUrl) return invalid_argument("the URL has no valid host and port");
  if (result.error == http::Error::kTooLarge) return unavailable("the response exceeds 1 MiB");
  if (!result.ok()) return unavailable(result.error_text);
  const Json response = Json::parse(result.body, nullptr, false);
  if (result.status == kHttpNotFound && kube::at(response, {"errorCode"}) == kKeyNotFound) return Json();
  if (result.status != kHttpOk) {
    const bool refused = result.status == kHttpUnauthorized || result.status == kHttpForbidden;
    return Status(refused ? Code::kPermissionDenied : Code::kUnavailable,
                  "HTTP status " + std::to_string(result.status));
  }
  const Json& node = kube::at(response, {"node"});
  if (!node.is_object()) return unavailable("the response is not a valid v2 keys API response");
  return node;
}

// Returns the member names in order of registration.
std::vector<std::string> registered_names(const Json& directory) {
  std::vector<std::pair<uint64_t, std::string>> found;
  for (const Json& node : kube::at(directory, {"nodes"})) {
    if (kube::string_at(node, {"key"}).ends_with("/_config")) continue;
    const Json& index = kube::at(node, {"createdIndex"});
    const std::string value = kube::string_at(node, {"value"});
    found.emplace_back(index.is_number_unsigned() ? index.get<uint64_t>() : 0, value.substr(0, value.find('=')));
  }
  std::sort(found.begin(), found.end());
  std::vector<std::string> names;
  for (auto& [index, name] : found) names.push_back(std::move(name));
  return names;
}

}  // namespace

Result<int> read_discovery_url(const std::string& url, const std::vector<std::string>& names,
                               std::chrono::milliseconds timeout) {
  http::Client client;
  const http::Clock::time_point deadline = http::Clock::now() + timeout;

  ASSIGN_OR_RETURN(const Json size_key, get_node(client, url + "/_config/size", deadline));
  if (size_key.is_null()) return 0;
  const int size = parse_integer<int>(kube::string_at(size_key, {"value"})).value_or(0);
  if (size <= 0) return invalid_argument("the value of _config/size is not a positive number");

  ASSIGN_OR_RETURN(const Json directory, get_node(client, url, deadline));
  std::vector<std::string> cluster = registered_names(directory);
  if (cluster.size() > static_cast<size_t>(size)) cluster.resize(static_cast<size_t>(size));
  for (const std::string& name : cluster) {
    if (std::find(names.begin(), names.end(), name) == names.end()) return failed_precondition(plan::kOthersRegistered);
  }
  return size;
}

}  // namespace fairlead::ops
