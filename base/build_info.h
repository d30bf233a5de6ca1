// Describes this build for --version. A program that includes this header links the library build_info.
#pragma once

#include <cstdint>
#include <string>

#include "base/version.h"

namespace fairlead {

extern const char kBuildCommit[];                  // defined by cmake/Commit.cmake
inline constexpr uint32_t kBuildFeatureLevel = 8;  // The server asserts that this equals state::kLevelNewest.
#ifdef __aarch64__
inline constexpr char kBuildArchitecture[] = "arm64";
#else
inline constexpr char kBuildArchitecture[] = "amd64";
#endif

// Both functions return lines without a final newline.
inline std::string build_details() {
  return std::string("Commit: ") + kBuildCommit + "\nFeature level: " + std::to_string(kBuildFeatureLevel);
}
inline std::string version_text(const std::string& label) {
  return label + " " + std::string(kFairleadVersion) + "\n" + build_details();
}

}  // namespace fairlead
