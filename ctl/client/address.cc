#include "ctl/client/address.h"

#include <algorithm>
#include <utility>

#include "base/url.h"
#include "ctl/cli/exit.h"
#include "ctl/cli/go_format.h"

namespace fairlead::ctl {
namespace {

constexpr const char* kClientPort = "2379";  // of --listen-client-urls, unless it says another

}  // namespace

std::string Address::text() const {
  if (!unix_path.empty()) return unix_path;
  return (host.find(':') == std::string::npos ? host : "[" + host + "]") + ":" + port;
}

Address parse_address(const std::string& text, bool secure_without_scheme) {
  Address a;
  Result<Url> url = parse_url(text);
  a.secure = url.is_ok() && !url->scheme.empty() ? url->secure() : secure_without_scheme;
  if (!url.is_ok())
    a.host = text;  // no name server knows it: the call ends with its text
  else if (url->is_socket())
    a.unix_path = url->path;
  else
    a.host = url->host.empty() ? "localhost" : url->host;
  if (a.unix_path.empty()) a.port = url.is_ok() && !url->port.empty() ? url->port : a.secure ? "443" : "80";
  return a;
}

const char* const kEndpointForm =
    "An endpoint is HOST:PORT (10.0.0.1:2379, [::1]:2379), prefixed with https:// if the server uses TLS.\n"
    "Separate multiple endpoints with commas and no spaces.\n";

std::string endpoint_error(const std::string& text) {
  Result<Url> url = parse_url(text);
  if (!url.is_ok()) return std::string(url.status().message());
  const std::string quoted = go_quote(text);
  if (url->is_socket()) return "";
  if (!url->scheme.empty() && url->scheme != "http" && url->scheme != "https")
    return quoted + " has the unsupported scheme " + url->scheme + ": use http:// or https://";
  if (!url->port.empty()) return "";
  const bool only_port = url->scheme.empty() && url->host.find_first_not_of("0123456789") == std::string::npos;
  url->port = only_port ? std::exchange(url->host, "localhost") : kClientPort;
  return quoted + " has no port" + (url->path.empty() ? ": use " + url->text() : "");
}

void check_endpoints(const std::vector<std::string>& endpoints, const std::string& where) {
  std::string bad;
  bool is_url = false;
  for (const std::string& endpoint : endpoints) {
    is_url = parse_url(endpoint).is_ok();
    bad = is_url && speaks_as_etcd ? "" : endpoint_error(endpoint);
    if (bad.empty()) return;
  }
  if (endpoints.empty()) return;
  explain_error([] { return kEndpointForm; });
  fail(is_url ? kExitError : kExitBadArgs, where + ": " + bad);  // etcdctl's code where etcdctl tries to connect
}

std::vector<std::string> peer_urls(const std::vector<std::string>& in) {
  std::vector<std::string> out;
  for (const std::string& text : in) {
    Result<Url> url = parse_member_url(text);
    if (!url.is_ok()) fail(kExitError, std::string(url.status().message()));
    out.push_back(url->text());
  }
  if (out.empty()) fail(kExitError, "no valid URLs given");
  std::sort(out.begin(), out.end());
  return out;
}

}  // namespace fairlead::ctl
