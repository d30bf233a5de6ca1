#include "server/io/real/directories.h"

#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>

namespace fairlead::io {

Status PinnedDirectories::pin(const std::string& path) {
  const int fd = open(path.c_str(), O_PATH | O_DIRECTORY | O_CLOEXEC);
  if (fd < 0) return io_error("cannot open the directory " + path, errno);
  const std::lock_guard lock(mutex_);
  descriptors_[path] = std::shared_ptr<const int>(new int(fd), [](const int* owned) {
    close(*owned);
    delete owned;
  });
  return {};
}

// A directory sorts before those inside it, so the innermost one is found first.
PinnedDirectories::Location PinnedDirectories::find(const std::string& path) const {
  const std::lock_guard lock(mutex_);
  for (auto it = descriptors_.rbegin(); it != descriptors_.rend(); ++it) {
    const std::string& directory = it->first;
    if (!path.starts_with(directory) || (path.size() > directory.size() && path[directory.size()] != '/')) continue;
    return {it->second, "." + path.substr(directory.size())};
  }
  return {nullptr, path};
}

bool PinnedDirectories::was_moved(const std::string& path) const {
  const Location location = find(path);
  struct stat named{}, pinned{};
  if (!location.pinned) return false;
  if (stat(path.c_str(), &named) != 0) return errno == ENOENT || errno == ENOTDIR;
  return fstatat(location.directory(), location.name.c_str(), &pinned, 0) == 0 &&
         (named.st_dev != pinned.st_dev || named.st_ino != pinned.st_ino);
}

}  // namespace fairlead::io
