// What kubectl reads before it touches an object: the version, the groups with their resources, and OpenAPI documents.
#pragma once

#include <optional>
#include <string>

#include "operator/apiserver/http_front.h"
#include "operator/local/node.h"

namespace fairlead::local {

// Nothing: the path is none of these.
std::optional<apisim::HttpAnswer> discover(const apisim::Server& server, const std::string& path);

}  // namespace fairlead::local
