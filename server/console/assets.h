// The files of the web console. web/build.mjs generates the definition.
#pragma once

#include <span>
#include <string_view>

namespace fairlead::console {

struct Asset {
  std::string_view name, content_type, etag, gzipped;
};

std::span<const Asset> assets();  // empty if the server was built without the console

}  // namespace fairlead::console
