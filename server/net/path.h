// Normalizes request paths as Go's ServeMux does before it calls etcd's handlers.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "server/net/http.h"

namespace fairlead::net {

// Returns an absolute path without empty, "." or ".." components and without a trailing slash. The root is "".
std::string clean_path(std::string_view path);

// Returns the undecoded path, without scheme, host and query.
std::string_view raw_path(const HttpRequest& request);

// Returns a redirect to the normalized path if the request's path differs from it.
std::optional<HttpResponse> redirect_if_unclean(const HttpRequest& request);

}  // namespace fairlead::net
