// The settings of the v2 API.
#pragma once

#include <optional>

namespace fairlead::api_v2 {

struct Options {
  // --enable-v2. Not given: on, but closed while v3 authentication is on and v2 authentication is off.
  std::optional<bool> enabled;
};

}  // namespace fairlead::api_v2
