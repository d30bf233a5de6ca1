// Keeps child processes from inheriting file descriptors. glibc has functions for this only since 2.34.
#pragma once

#include <dirent.h>
#include <spawn.h>
#include <unistd.h>

#include <cstdlib>

namespace fairlead::os {

// Closes `first` and all higher descriptors. It may be called between fork and exec.
inline void close_from(int first) {
#if __GLIBC_PREREQ(2, 34)
  closefrom(first);
#else
  constexpr long kCloseRange = 436;  // since Linux 5.9
  if (syscall(kCloseRange, first, ~0U, 0) == 0) return;
  for (int fd = first, end = getdtablesize(); fd < end; ++fd) close(fd);
#endif
}

// Makes posix_spawn close `first` and all higher descriptors. The fallback misses those that are opened afterwards.
inline void close_in_child_from(posix_spawn_file_actions_t* actions, int first) {
#if __GLIBC_PREREQ(2, 34)
  posix_spawn_file_actions_addclosefrom_np(actions, first);
#else
  DIR* const directory = opendir("/proc/self/fd");
  if (directory == nullptr) return;
  while (const dirent* entry = readdir(directory))
    if (const int fd = std::atoi(entry->d_name); fd >= first) posix_spawn_file_actions_addclose(actions, fd);
  closedir(directory);
#endif
}

}  // namespace fairlead::os
