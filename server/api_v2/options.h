// The settings of the v2 API.
#pragma once

#include <optional>

namespace fairlead::api_v2 {

struct Options {
  // --enable-v2. If unset, the API is served unless v3 authentication is enabled and v2 authentication is not.
  std::optional<bool> enabled;
};

}  // namespace fairlead::api_v2
