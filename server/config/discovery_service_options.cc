#include "server/config/discovery_service_options.h"

#include <string>

#include "base/url.h"

namespace fairlead::server {
namespace {

constexpr int64_t kTokenTtlMinMs = 1000;
constexpr int64_t kTokenTtlMaxMs = int64_t{87'600} * 3'600'000;
constexpr int64_t kSizeMax = 1024;  // the maximum that the v3 discovery client accepts

Status check_service_url(std::string& text) {
  if (text.empty()) return {};
  const Result<Url> url = parse_url(text);
  if (!url.is_ok() || (url->scheme != "http" && url->scheme != "https") || url->host.empty() || !url->user.empty() ||
      text.find_first_of("?# ") != std::string::npos)
    return invalid_argument("--fairlead-discovery-service-url: \"" + text +
                            "\" must have the form http[s]://HOST[:PORT][/PATH]");
  while (text.ends_with('/')) text.pop_back();
  return {};
}

// Rejects flags that have no effect while the service is disabled.
Status check_without_service(const Options& o) {
  for (const char* flag : {"fairlead-discovery-service-url", "fairlead-discovery-token-ttl",
                           "fairlead-discovery-tokens-max", "fairlead-discovery-size-max"})
    if (o.given.contains(flag))
      return failed_precondition("--" + std::string(flag) +
                                 " requires the discovery service: set --fairlead-discovery-service too, or run "
                                 "`fairlead discovery`");
  return {};
}

void set_command_defaults(Options& o) {
  // The default differs from NAME.etcd, so that the service never opens the data of a member in the same directory.
  if (o.data_dir.empty()) o.data_dir = o.name + ".discovery";
  // The service's users never read the advertised URLs.
  if (o.given.contains("listen-client-urls") && !o.given.contains("advertise-client-urls")) {
    o.advertise_client_urls = o.listen_client_urls;
    o.given["advertise-client-urls"] = o.given["listen-client-urls"];
  }
}

}  // namespace

Status complete_discovery_service_options(Options& o) {
  if (o.discovery_command && o.given.contains("fairlead-discovery-service") && !o.fairlead_discovery_service)
    return failed_precondition(
        "`fairlead discovery` always runs the discovery service: remove --fairlead-discovery-service=false");
  o.fairlead_discovery_service = o.fairlead_discovery_service || o.discovery_command;
  if (!o.fairlead_discovery_service) return check_without_service(o);
  if (o.proxy != "off")
    return failed_precondition("the discovery service stores tokens, so it cannot run as a proxy: remove --proxy");
  // A proxy would serve another cluster's full API on the service's port.
  if (o.given.contains("discovery-fallback") && o.discovery_fallback == "proxy")
    return failed_precondition("the discovery service must not become a proxy: remove --discovery-fallback proxy");
  o.discovery_fallback = "exit";
  if (o.fairlead_discovery_token_ttl_ms < kTokenTtlMinMs || o.fairlead_discovery_token_ttl_ms > kTokenTtlMaxMs)
    return invalid_argument("--fairlead-discovery-token-ttl must be from 1s to 87600h");
  if (o.fairlead_discovery_size_max > kSizeMax)
    return invalid_argument("--fairlead-discovery-size-max must be from 1 to " + std::to_string(kSizeMax));
  RETURN_IF_ERROR(check_service_url(o.fairlead_discovery_service_url));
  if (o.discovery_command) set_command_defaults(o);
  return {};
}

}  // namespace fairlead::server
