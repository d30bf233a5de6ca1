// Caches a file that is rotated externally, such as a token or a certificate. It is reread when its inode, size or
// timestamp changes. While it is missing, empty or unreadable, the previous content stays in use. Not thread-safe.
#pragma once

#include <cstdint>
#include <string>
#include <tuple>

#include "base/status.h"

namespace fairlead::kube {

class ReloadedFile {
 public:
  explicit ReloadedFile(std::string path) : path_(std::move(path)) {}

  // Fails only if the file has never been read successfully.
  Result<std::string> text();

 private:
  Status refresh();

  const std::string path_;
  std::string text_;
  std::tuple<uint64_t, int64_t, int64_t> stamp_;  // inode, size and timestamp (ns) when text_ was read
};

}  // namespace fairlead::kube
