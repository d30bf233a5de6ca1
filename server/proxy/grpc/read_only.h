// Restricts a proxy started with `--proxy readonly` to the gRPC calls that are known not to modify the cluster. All
// other calls fail with kUnimplemented, the gRPC counterpart of HTTP status 501.
#pragma once

#include <string_view>

#include "base/bytes.h"
#include "base/status.h"

namespace fairlead::proxy {

// `method` excludes the service name. `request` is null for a stream.
Status check_read_only(std::string_view method, const Bytes* request);

}  // namespace fairlead::proxy
