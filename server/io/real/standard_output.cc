#include "server/io/real/standard_output.h"

#include <poll.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>

namespace fairlead::io {

std::timed_mutex& standard_output_mutex() {
  static auto* const mutex = new std::timed_mutex;  // A blocked thread may hold it while the process exits.
  return *mutex;
}

bool is_standard_output(int fd) {
  struct stat given = {}, output = {};
  return fstat(fd, &given) == 0 && fstat(STDOUT_FILENO, &output) == 0 && given.st_dev == output.st_dev &&
         given.st_ino == output.st_ino;
}

Status write_to_standard_output(std::string_view& lines) {
  const std::lock_guard lock(standard_output_mutex());
  while (!lines.empty()) {
    const ssize_t written = write(STDOUT_FILENO, lines.data(), lines.size());
    if (written >= 0)
      lines.remove_prefix(static_cast<size_t>(written));
    else if (pollfd output{STDOUT_FILENO, POLLOUT, 0}; errno == EAGAIN)
      poll(&output, 1, -1);
    else if (errno != EINTR)
      return io_error("cannot write to standard output", errno);
  }
  return {};
}

}  // namespace fairlead::io
