#include "server/console/assets.h"

namespace fairlead::console {

std::span<const Asset> assets() { return {}; }

}  // namespace fairlead::console
