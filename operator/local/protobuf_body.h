// Converts the Protobuf request bodies of `kubectl create secret`, `configmap` and `namespace` to JSON.
#pragma once

#include <string_view>

#include "operator/local/node.h"

namespace fairlead::local {

Result<Json> parse_protobuf_body(std::string_view body);

}  // namespace fairlead::local
