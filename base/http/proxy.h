// Selects a proxy by the rules of Go's net/http, so that the same environment works for kubectl, etcdctl and Fairlead.
// libcurl's own rules differ: it ignores HTTP_PROXY, reads ALL_PROXY, and accepts no ports or wildcards in NO_PROXY.
#pragma once

#include <string>

#include "base/status.h"
#include "base/url.h"

namespace fairlead::http {

// Returns true if the server is a loopback host or matches `no_proxy`. Entries are "*", CIDR ranges, and addresses or
// domains with an optional port. "a.b" matches itself and its subdomains; ".a.b" and "*.a.b" match only the subdomains.
bool bypasses_proxy(std::string_view no_proxy, const Url& server);

// Returns the value for Request::proxy: `proxy_url` if it is set, otherwise HTTPS_PROXY or HTTP_PROXY unless NO_PROXY
// matches. An upper-case variable takes precedence over the lower-case one.
Result<std::string> select_proxy(const Url& server, const std::string& proxy_url = "");

}  // namespace fairlead::http
