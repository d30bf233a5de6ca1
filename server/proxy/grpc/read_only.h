// Restricts `--proxy readonly` to the gRPC calls that are known not to modify the cluster. All other calls fail with
// kUnimplemented, which corresponds to the status 501 for HTTP requests.
#pragma once

#include <string_view>

#include "base/bytes.h"
#include "base/status.h"

namespace fairlead::proxy {

// `method` excludes the service name. `request` is null for a stream.
Status check_read_only(std::string_view method, const Bytes* request);

}  // namespace fairlead::proxy
