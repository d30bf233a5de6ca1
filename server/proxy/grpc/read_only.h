// Which gRPC calls `--proxy readonly` forwards: those that change nothing in the cluster. A method that is not known
// to be one of them is refused.
//
// Pure. Errors: kUnimplemented, the counterpart of the 501 that HTTP requests get.
#pragma once

#include <string_view>

#include "base/bytes.h"
#include "base/status.h"

namespace fairlead::proxy {

// method: without its service. request: null for a stream.
Status check_read_only(std::string_view method, const Bytes* request);

}  // namespace fairlead::proxy
