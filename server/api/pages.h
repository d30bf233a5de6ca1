// Builds the response to /version, which is served on several ports.
#pragma once

#include <string>

namespace fairlead::node {
class Node;
}

namespace fairlead::api {

std::string version_body(const node::Node& node);

}  // namespace fairlead::api
