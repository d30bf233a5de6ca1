#include "ctl/v2/settings.h"

#include <unistd.h>

#include <cerrno>
#include <cstdlib>
#include <cstring>

#include "base/http/client.h"
#include "ctl/client/address.h"
#include "ctl/client/client.h"
#include "ctl/v2/terminal.h"

namespace fairlead::ctl::v2 {
namespace {

constexpr const char* kDefaultEndpoints = "http://127.0.0.1:2379,http://127.0.0.1:4001";
constexpr std::chrono::seconds kDialTimeoutMax{30};

std::string variable(const char* name) {
  const char* value = getenv(name);
  return value ? value : "";
}

std::string setting(const Context& context, const char* flag) {
  const std::string given = context.text(flag);
  return given.empty() ? variable(environment_name("ETCDCTL", *context.command().find(flag)).c_str()) : given;
}

std::string readable_file(const Context& context, const char* flag) {
  std::string path = setting(context, flag);
  if (!path.empty() && access(path.c_str(), R_OK) != 0) fail_plain("open " + path + ": " + strerror(errno));
  return path;
}

std::vector<std::string> listed_endpoints(const Context& context) {
  for (const char* flag : {"endpoints", "endpoint", "peers"})
    if (const std::string list = setting(context, flag); !list.empty()) return split_items(list);
  return split_items(kDefaultEndpoints);
}

Url endpoint_url(const std::string& text, bool secure_without_scheme) {
  Result<Url> url = parse_url(text);
  if (!url.is_ok()) fail_plain(std::string(url.status().message()));
  if (url->is_socket()) return *url;
  if (url->scheme.empty()) url->scheme = secure_without_scheme ? "https" : "http";
  if (url->scheme != "http" && url->scheme != "https") fail_with(kExitServerError, endpoint_error(text));
  while (url->path.ends_with('/')) url->path.pop_back();
  return *url;
}

void read_user(const Context& context, http::Options& http) {
  const std::string user = setting(context, "username");
  if (user.empty()) return;
  const size_t colon = user.find(':');
  http.user = user.substr(0, colon);
  http.password = colon == std::string::npos ? prompt_password("Password: ") : user.substr(colon + 1);
}

}  // namespace

void add_globals(Command& root) {
  root.global(Kind::kBool, "debug", "false", "print each request as a curl command")
      .global(Kind::kBool, "no-sync", "false", "use the given endpoints instead of the advertised client URLs")
      .global(Kind::kString, "output", "simple", "the output format: simple, extended or json", 'o')
      .global(Kind::kString, "discovery-srv", "", "domain to query for SRV records of the endpoints", 'D')
      .global(Kind::kBool, "insecure-discovery", "false", "accept SRV records of endpoints without TLS")
      .global(Kind::kString, "peers", "", "deprecated alias of --endpoints", 'C')
      .global(Kind::kString, "endpoint", "", "deprecated alias of --endpoints")
      .global(Kind::kString, "endpoints", "",
              std::string("comma-separated client URLs (default ") + kDefaultEndpoints + ")")
      .global(Kind::kString, "cert-file", "", "client TLS certificate file")
      .global(Kind::kString, "key-file", "", "client TLS key file")
      .global(Kind::kString, "ca-file", "", "verify server certificates using this CA bundle")
      .global(Kind::kString, "username", "", "user[:password]; prompts if the password is omitted", 'u')
      .global(Kind::kDuration, "timeout", "2s", "time to wait for the response headers from one endpoint")
      .global(Kind::kDuration, "total-timeout", "5s", "timeout for a request across all endpoints (except watches)");
}

Settings read_settings(const Context& context) {
  Settings s;
  s.debug = context.on("debug");
  s.total_timeout = std::chrono::nanoseconds(context.nanos("total-timeout"));
  s.header_timeout = std::chrono::nanoseconds(context.nanos("timeout"));
  s.http.connect_timeout = std::chrono::ceil<std::chrono::milliseconds>(
      s.total_timeout.count() > 0 && s.total_timeout < kDialTimeoutMax ? s.total_timeout : kDialTimeoutMax);
  s.http.follow_redirects = true;
  s.http.ca.file = readable_file(context, "ca-file");
  s.http.certificate.file = readable_file(context, "cert-file");
  s.http.key.file = readable_file(context, "key-file");
  if (s.http.certificate.file.empty() != s.http.key.file.empty())
    fail_plain("--cert-file and --key-file must be used together");
  std::vector<std::string> endpoints;
  if (const std::string domain = setting(context, "discovery-srv"); !domain.empty()) {
    const bool insecure = context.on("insecure-discovery") || !variable("ETCDCTL_INSECURE_DISCOVERY").empty();
    endpoints = discover_endpoints(domain, variable("ETCDCTL_DISCOVERY_SRV_NAME"), insecure);
    if (!insecure) s.http.server_name = domain;
  }
  if (endpoints.empty()) endpoints = listed_endpoints(context);
  if (endpoints.empty()) fail_plain("client: no endpoints available");
  const bool secure = !s.http.ca.file.empty() || !s.http.certificate.file.empty();
  for (const std::string& text : endpoints) s.endpoints.push_back(endpoint_url(text, secure));
  read_user(context, s.http);
  return s;
}

}  // namespace fairlead::ctl::v2
