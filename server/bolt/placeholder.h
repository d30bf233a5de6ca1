// The text that a Fairlead data directory has in place of etcd's database. See docs/formats/etcd-files.md.
#pragma once

#include <string_view>

namespace fairlead::bolt {

// Later releases must recognize this line, so it never changes.
constexpr std::string_view kPlaceholderFirstLine = "This is not an etcd database. Fairlead uses this data directory.\n";

}  // namespace fairlead::bolt
