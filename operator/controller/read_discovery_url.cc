#include "operator/controller/read_discovery_url.h"

#include <algorithm>
#include <charconv>
#include <utility>

#include "operator/kube/http_connection.h"
#include "operator/kube/object.h"
#include "operator/plan/discovery_url.h"

namespace fairlead::ops {
namespace {

using kube::Json;

constexpr int kHttpOk = 200, kHttpUnauthorized = 401, kHttpForbidden = 403, kHttpNotFound = 404;
constexpr int kKeyNotFound = 100;  // errorCode of the v2 API

// The "node" of the response; null: there is no such key.
Result<Json> get_node(kube::HttpConnection& connection, const std::string& path, kube::SteadyTime deadline) {
  std::string body;
  kube::HttpRequest request;
  request.method = "GET";
  request.target = path;
  request.on_data = [&body](std::string_view data) {
    body += data;
    return body.size() <= kDiscoveryResponseBytesMax;
  };
  const kube::HttpResult result = connection.exchange(request, deadline, kube::until(deadline));
  if (body.size() > kDiscoveryResponseBytesMax) return unavailable("the response exceeds 1 MiB");
  RETURN_IF_ERROR(result.error);
  const Json response = Json::parse(body, nullptr, false);
  if (result.http_code == kHttpNotFound && kube::at(response, {"errorCode"}) == kKeyNotFound) return Json();
  if (result.http_code != kHttpOk) {
    const bool refused = result.http_code == kHttpUnauthorized || result.http_code == kHttpForbidden;
    return Status(refused ? Code::kPermissionDenied : Code::kUnavailable,
                  "HTTP status " + std::to_string(result.http_code));
  }
  const Json& node = kube::at(response, {"node"});
  if (!node.is_object()) return unavailable("the response is not a valid v2 keys API response");
  return node;
}

// In the order in which they registered.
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
  const Result<kube::Endpoint> server = kube::parse_endpoint(url);
  if (!server.is_ok()) return invalid_argument("the URL has no valid host and port");
  const kube::Route route{*server, server->host, std::nullopt, false};
  std::shared_ptr<const kube::TlsMaterial> tls;
  if (server->tls) {
    ASSIGN_OR_RETURN(tls, kube::TlsMaterial::parse("", "", ""));
  }
  kube::HttpConnection connection(route, std::move(tls));
  const kube::SteadyTime deadline = std::chrono::steady_clock::now() + timeout;

  ASSIGN_OR_RETURN(const Json size_key, get_node(connection, "/_config/size", deadline));
  if (size_key.is_null()) return 0;
  const std::string text = kube::string_at(size_key, {"value"});
  int size = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), size);
  if (error != std::errc() || end != text.data() + text.size() || size <= 0) {
    return invalid_argument("the value of _config/size is not a positive number");
  }

  ASSIGN_OR_RETURN(const Json directory, get_node(connection, "", deadline));
  std::vector<std::string> cluster = registered_names(directory);
  if (cluster.size() > static_cast<size_t>(size)) cluster.resize(static_cast<size_t>(size));
  for (const std::string& name : cluster) {
    if (std::find(names.begin(), names.end(), name) == names.end()) return failed_precondition(plan::kOthersRegistered);
  }
  return size;
}

}  // namespace fairlead::ops
