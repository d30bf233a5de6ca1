// The path of a request, as Go's ServeMux treats it before etcd's handlers see it.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "server/net/http.h"

namespace fairlead::api_v2 {

// Absolute, without empty names, "." and "..", and without a slash at the end. The root is the empty string.
std::string clean_path(std::string_view path);

// The path as it was sent: not decoded, without scheme, host and query.
std::string_view raw_path(const net::HttpRequest& request);

// The redirect to the clean path, if the request's is not.
std::optional<net::HttpResponse> redirect_if_unclean(const net::HttpRequest& request);

}  // namespace fairlead::api_v2
