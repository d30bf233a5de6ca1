// The inverse of split() in base/text.h, for any range of strings: a vector, a set, a repeated field of a message.
#pragma once

#include <string>
#include <string_view>
#include <utility>

namespace fairlead {

// Empty parts are kept.
template <typename Parts>
std::string join(const Parts& parts, std::string_view separator) {
  std::string out;
  bool first = true;
  for (const auto& part : parts) out.append(std::exchange(first, false) ? "" : separator).append(part);
  return out;
}

}  // namespace fairlead
