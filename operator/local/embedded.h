// Files that are compiled into the program (embed.cmake), so that it runs without the source tree.
#pragma once

#include <string_view>

namespace fairlead::local {

extern const std::string_view kCrdsYaml;            // manifests/crds/*.yaml
extern const std::string_view kPodResolverLibrary;  // a shared library that resolves the DNS names of local pods

}  // namespace fairlead::local
