// The settings of the v2 API.
#pragma once

#include <optional>

namespace fairlead::api_v2 {

struct Options {
  // The value of --enable-v2. Without the flag, the v2 API is served with one exception: when authentication is enabled
  // for v3 but disabled for v2.
  std::optional<bool> enabled;
};

}  // namespace fairlead::api_v2
