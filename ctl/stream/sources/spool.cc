#include "ctl/stream/sources/spool.h"

#include <fcntl.h>
#include <unistd.h>

#include <cstdlib>

#include "ctl/cli/exit.h"

namespace fairlead::ctl {
namespace {

std::string temporary_directory() {
  const char* given = getenv("TMPDIR");
  return given != nullptr && *given != '\0' ? given : "/var/tmp";
}

}  // namespace

Spool::~Spool() {
  if (fd_ >= 0) close(fd_);
}

std::string Spool::name() const { return "a temporary file in " + temporary_directory(); }

Status Spool::append(std::string_view bytes) {
  if (fd_ < 0) {
    std::string path = temporary_directory() + "/fairleadctl-XXXXXX";
    fd_ = mkostemp(path.data(), O_CLOEXEC);
    if (fd_ >= 0) unlink(path.c_str());
  }
  while (!bytes.empty()) {
    const ssize_t written = fd_ < 0 ? -1 : write(fd_, bytes.data(), bytes.size());
    if (written < 0) {
      const std::string reason = errno_text();
      return failed_precondition("cannot write " + name() + ": " + reason +
                                 "; set TMPDIR to a directory with space for etcd's database");
    }
    size_ += written;
    bytes.remove_prefix(written);
  }
  return {};
}

// If the file system does not support this, the space is freed when the file is closed.
void Spool::release(uint64_t end) const {
  fallocate(fd_, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, 0, static_cast<off_t>(end));
}

Status Spool::read(uint64_t offset, std::span<char> into) const {
  if (into.empty() || pread(fd_, into.data(), into.size(), static_cast<off_t>(offset)) == std::ssize(into)) return {};
  return data_loss("cannot read " + name());
}

}  // namespace fairlead::ctl
