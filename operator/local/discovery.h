// Serves the discovery endpoints that kubectl reads: the version, API groups and resources, and OpenAPI documents.
#pragma once

#include <optional>
#include <string>

#include "operator/apiserver/http_front.h"
#include "operator/local/node.h"

namespace fairlead::local {

// Returns nullopt if the path is not a discovery endpoint.
std::optional<apisim::HttpAnswer> discover(const apisim::Server& server, const std::string& path);

}  // namespace fairlead::local
