// Resolves paths through the descriptors of pinned directories (Disk::pin_directory). Internal to the real side.
//
// Threads: any.
#pragma once

#include <fcntl.h>

#include <map>
#include <memory>
#include <mutex>
#include <string>

#include "base/status.h"

namespace fairlead::io {

class PinnedDirectories {
 public:
  // The arguments for openat() and similar calls.
  struct Location {
    std::shared_ptr<const int> pinned;  // null outside the pinned directories
    std::string name;
    int directory() const { return pinned ? *pinned : AT_FDCWD; }
  };

  Status pin(const std::string& path);
  Location find(const std::string& path) const;
  bool was_moved(const std::string& path) const;

 private:
  mutable std::mutex mutex_;
  std::map<std::string, std::shared_ptr<const int>> descriptors_;  // by path; guarded by mutex_
};

}  // namespace fairlead::io
