#include "server/io/real/disk.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include <algorithm>
#include <climits>
#include <cstdio>
#include <cstring>
#include <optional>

#include "base/check.h"
#include "base/os/write_back.h"
#include "server/io/real/disk_writers.h"

namespace fairlead::io {
namespace {

constexpr size_t kBounceBytes = 1 << 20;
constexpr uint64_t kInodesLeast = 6;  // with fewer free ones there is no room for a checkpoint's files

std::string at(const std::string& path, uint64_t offset) { return path + " at " + std::to_string(offset); }

class Descriptor {
 public:
  explicit Descriptor(int fd = -1) : fd_(fd) {}
  Descriptor(Descriptor&& o) noexcept : fd_(std::exchange(o.fd_, -1)) {}
  Descriptor& operator=(Descriptor&& o) noexcept {
    std::swap(fd_, o.fd_);
    return *this;
  }
  ~Descriptor() {
    if (fd_ >= 0) close(fd_);
  }
  int get() const { return fd_; }
  explicit operator bool() const { return fd_ >= 0; }

 private:
  int fd_;
};

Result<size_t> pread_all(int fd, const std::string& path, uint64_t offset, char* into, size_t size) {
  size_t done = 0;
  while (done < size) {
    ssize_t n = pread(fd, into + done, size - done, static_cast<off_t>(offset + done));
    if (n < 0 && errno == EINTR) continue;
    if (n < 0) return io_error("cannot read " + at(path, offset + done), errno);
    if (n == 0) break;
    done += static_cast<size_t>(n);
    if (n % kDiskBlockBytes != 0 && done < size) {
      // A direct read may not go on from an odd place; only the end of the file ends a read there.
      struct stat info;
      if (fstat(fd, &info) == 0 && offset + done >= static_cast<uint64_t>(info.st_size)) break;
    }
  }
  return done;
}

bool is_aligned(uint64_t offset, std::string_view data) {
  return (offset | data.size() | reinterpret_cast<uintptr_t>(data.data())) % kDiskBlockBytes == 0;
}

// A log file has two descriptors where direct access works: the direct one for aligned writes and for reads (what the
// disk holds, not what a cache remembers), the buffered one for everything whose place and size are not aligned.
class RealFile final : public File {
 public:
  RealFile(std::string path, Descriptor fd, Descriptor direct, LogWriter* writer, bool syncs)
      : path_(std::move(path)), fd_(std::move(fd)), direct_(std::move(direct)), writer_(writer), syncs_(syncs) {}

  void enable_write_back() { write_back_.emplace(fd_.get()); }  // requires an empty file
  void set_pacer(std::shared_ptr<const WriteBackPacer> pacer) { pacer_ = std::move(pacer); }

  Result<size_t> read_at(uint64_t offset, std::span<char> into) const override {
    if (!direct_) return pread_all(fd_.get(), path_, offset, into.data(), into.size());
    return read_direct(offset, into);
  }

  Status write_at(uint64_t offset, std::string_view data) override {
    size_t done = 0;
    while (done < data.size()) {
      const off_t step = pacer_ ? pacer_->step_bytes(WriteBackPacer::Clock::now()) : os::kWriteBackBytes;
      const std::string_view rest = data.substr(done, static_cast<size_t>(step));
      const int fd = direct_ && is_aligned(offset + done, rest) ? direct_.get() : fd_.get();
      ssize_t n = pwrite(fd, rest.data(), rest.size(), static_cast<off_t>(offset + done));
      if (n < 0 && errno == EINTR) continue;
      if (n <= 0) return io_error("cannot write " + at(path_, offset + done), n < 0 ? errno : EIO);
      done += static_cast<size_t>(n);
      if (write_back_) write_back_->appended(n, step);
      RETURN_IF_ERROR(write_back_status());
    }
    return Status::ok();
  }

  Status sync() override {
    RETURN_IF_ERROR(write_back_status());
    return !syncs_ || fdatasync(fd_.get()) == 0 ? Status::ok() : io_error("cannot sync " + path_, errno);
  }

  Status reserve(uint64_t size) override {
    ASSIGN_OR_RETURN(uint64_t present, this->size());
    if (present > size) RETURN_IF_ERROR(truncate(size));
    if (size == 0) return Status::ok();
    int error = fallocate(fd_.get(), 0, 0, static_cast<off_t>(size)) == 0 ? 0 : errno;
    if (error == EOPNOTSUPP) error = posix_fallocate(fd_.get(), 0, static_cast<off_t>(size));
    return error == 0 ? Status::ok() : io_error("reserve " + std::to_string(size) + " bytes for " + path_, error);
  }

  Status truncate(uint64_t size) override {
    return ftruncate(fd_.get(), static_cast<off_t>(size)) == 0 ? Status::ok() : io_error("truncate " + path_, errno);
  }

  void drop_cache() const override { posix_fadvise(fd_.get(), 0, 0, POSIX_FADV_DONTNEED); }

  bool is_detached_from(const std::string& path) const override {
    struct stat named, opened;
    if (stat(path.c_str(), &named) != 0) return errno == ENOENT || errno == ENOTDIR;
    return fstat(fd_.get(), &opened) == 0 && (named.st_dev != opened.st_dev || named.st_ino != opened.st_ino);
  }

  bool is_same_file(const File& other) const override {
    const auto* real = dynamic_cast<const RealFile*>(&other);
    struct stat a, b;
    return real != nullptr && fstat(fd_.get(), &a) == 0 && fstat(real->fd_.get(), &b) == 0 && a.st_dev == b.st_dev &&
           a.st_ino == b.st_ino;
  }

  std::optional<Permissions> permissions() const override {
    struct stat info;
    if (fstat(fd_.get(), &info) != 0) return std::nullopt;
    return Permissions{info.st_mode & 0777, info.st_gid};
  }

  Status set_permissions(const Permissions& wanted) override {
    const std::optional<Permissions> now = permissions();
    if (now && now->group != wanted.group && fchown(fd_.get(), static_cast<uid_t>(-1), wanted.group) != 0)
      return io_error("cannot give " + path_ + " the group " + std::to_string(wanted.group), errno);
    return fchmod(fd_.get(), wanted.mode) == 0 ? Status::ok() : io_error("cannot set the mode of " + path_, errno);
  }

  Result<uint64_t> size() const override {
    struct stat info;
    if (fstat(fd_.get(), &info) != 0) return io_error("cannot stat " + path_, errno);
    return static_cast<uint64_t>(info.st_size);
  }

  void write_durable(uint64_t offset, std::shared_ptr<AlignedBuffer> data, size_t size,
                     std::function<void(Status)> done) override {
    CHECK(writer_ != nullptr, "write_durable needs a file opened with OpenMode::kLog");
    CHECK(offset % kDiskBlockBytes == 0 && size % kDiskBlockBytes == 0 && size > 0 && size <= data->size(),
          "durable writes must be block-aligned");
    writer_->pacer->on_wal_write(size, WriteBackPacer::Clock::now());
    writer_->write(direct_ ? direct_.get() : fd_.get(), path_, offset, std::move(data), size, std::move(done));
  }

 private:
  Status write_back_status() const {
    return write_back_ && write_back_->error() != 0 ? io_error("cannot write " + path_, write_back_->error())
                                                    : Status();
  }

  Result<size_t> read_direct(uint64_t offset, std::span<char> into) const {
    AlignedBuffer bounce(std::min(into.size() + 2 * kDiskBlockBytes, kBounceBytes));
    size_t done = 0;
    while (done < into.size()) {
      uint64_t block = (offset + done) / kDiskBlockBytes * kDiskBlockBytes;
      size_t skip = offset + done - block;
      ASSIGN_OR_RETURN(size_t n, pread_all(direct_.get(), path_, block, bounce.data(), bounce.size()));
      if (n <= skip) break;
      size_t take = std::min(n - skip, into.size() - done);
      std::memcpy(into.data() + done, bounce.data() + skip, take);
      done += take;
      if (n < bounce.size()) break;
    }
    return done;
  }

  std::string path_;
  Descriptor fd_;
  Descriptor direct_;
  LogWriter* writer_;
  const bool syncs_;
  std::optional<os::WriteBack> write_back_;
  std::shared_ptr<const WriteBackPacer> pacer_;
};

int open_flags(OpenMode mode) {
  switch (mode) {
    case OpenMode::kRead:
      return O_RDONLY;
    case OpenMode::kReadWrite:
      return O_RDWR;
    case OpenMode::kCreate:
      return O_RDWR | O_CREAT | O_EXCL;
    case OpenMode::kLog:
      return O_RDWR | O_CREAT;
  }
  return O_RDONLY;
}

Status open_error(const std::string& path, int error) {
  if (error == ENOENT) return not_found("open " + path + ": no such file");
  if (error == EEXIST) return {Code::kAlreadyExists, "open " + path + ": file exists"};
  return io_error("open " + path, error);
}

}  // namespace

Result<LogIo> parse_log_io(std::string_view name) {
  if (name == "auto") return LogIo::kAuto;
  if (name == "uring") return LogIo::kUring;
  if (name == "pwrite") return LogIo::kPwrite;
  return invalid_argument("the WAL I/O mode must be auto, uring or pwrite, not \"" + std::string(name) + "\"");
}

RealDisk::RealDisk(std::unique_ptr<LogWriter> writer, bool syncs) : writer_(std::move(writer)), syncs_(syncs) {}
RealDisk::~RealDisk() = default;
std::string_view RealDisk::log_mode() const { return writer_->mode(); }

Result<std::unique_ptr<RealDisk>> RealDisk::create(RealLoop* loop, LogIo log_io) {
  std::unique_ptr<LogWriter> writer;
  const bool syncs = log_io != LogIo::kUnsafeNoSync;
  if (log_io != LogIo::kPwrite && syncs) {
    auto uring = make_uring_writer(loop);
    if (uring.is_ok())
      writer = *std::move(uring);
    else if (log_io == LogIo::kUring)
      return uring.status();
  }
  if (!writer) writer = make_thread_writer(loop, syncs);
  return std::unique_ptr<RealDisk>(new RealDisk(std::move(writer), syncs));
}

int RealDisk::open_path(const std::string& path, int flags) const {
  const auto where = pinned_.find(path);
  return openat(where.directory(), where.name.c_str(), flags | O_CLOEXEC, 0600);
}

Result<std::unique_ptr<File>> RealDisk::open(const std::string& path, OpenMode mode) {
  Descriptor fd(open_path(path, open_flags(mode)));
  if (!fd) return open_error(path, errno);
  Descriptor direct;
  if (mode == OpenMode::kLog && syncs_) {
    direct = Descriptor(open_path(path, O_RDWR | O_DIRECT));
    if (!direct && errno != EINVAL) return open_error(path, errno);
  }
  LogWriter* writer = mode == OpenMode::kLog ? writer_.get() : nullptr;
  auto file = std::make_unique<RealFile>(path, std::move(fd), std::move(direct), writer, syncs_);
  if (mode == OpenMode::kCreate && syncs_) file->enable_write_back();
  file->set_pacer(writer_->pacer);
  return std::unique_ptr<File>(std::move(file));
}

Status RealDisk::make_dirs(const std::string& path) {
  const auto where = pinned_.find(path);
  for (size_t end = where.name.find('/', 1);; end = where.name.find('/', end + 1)) {
    std::string part = where.name.substr(0, end);
    if (mkdirat(where.directory(), part.c_str(), 0700) != 0 && errno != EEXIST)
      return io_error("cannot make directory " + path.substr(0, path.size() - (where.name.size() - part.size())), errno);
    if (end == std::string::npos) break;
  }
  struct stat info;
  if (fstatat(where.directory(), where.name.c_str(), &info, 0) != 0)
    return io_error("cannot make directory " + path, errno);
  return S_ISDIR(info.st_mode) ? Status::ok() : io_error("cannot make directory " + path, ENOTDIR);
}

Status RealDisk::rename(const std::string& from, const std::string& to) {
  const auto source = pinned_.find(from), target = pinned_.find(to);
  if (renameat(source.directory(), source.name.c_str(), target.directory(), target.name.c_str()) == 0) return {};
  return io_error("rename " + from + " to " + to, errno);
}

Status RealDisk::remove(const std::string& path) {
  const auto where = pinned_.find(path);
  if (unlinkat(where.directory(), where.name.c_str(), 0) == 0) return Status::ok();
  if (errno == EISDIR && unlinkat(where.directory(), where.name.c_str(), AT_REMOVEDIR) == 0) return Status::ok();
  if (errno == ENOENT) return not_found("remove " + path + ": no such file");
  return io_error("cannot remove " + path, errno);
}

Status RealDisk::sync_dir(const std::string& path) {
  if (!syncs_) return {};
  Descriptor fd(open_path(path, O_RDONLY | O_DIRECTORY));
  if (!fd) return open_error(path, errno);
  if (fsync(fd.get()) == 0) return {};
  // Never kResourceExhausted: names have changed already, whatever the reason.
  return {Code::kUnknown, std::string(io_error("cannot sync directory " + path, errno).message())};
}

Result<std::vector<std::string>> RealDisk::list(const std::string& path) {
  const int fd = open_path(path, O_RDONLY | O_DIRECTORY);
  if (fd < 0) return open_error(path, errno);
  DIR* dir = fdopendir(fd);
  CHECK(dir != nullptr, "cannot read an open directory");
  std::vector<std::string> names;
  errno = 0;
  while (dirent* entry = readdir(dir)) {
    std::string name = entry->d_name;
    if (name != "." && name != "..") names.push_back(std::move(name));
    errno = 0;
  }
  int error = errno;
  closedir(dir);
  if (error != 0) return io_error("cannot list " + path, error);
  std::sort(names.begin(), names.end());
  return names;
}

bool RealDisk::exists(const std::string& path) {
  const auto where = pinned_.find(path);
  struct stat info;
  return fstatat(where.directory(), where.name.c_str(), &info, 0) == 0;
}

std::string RealDisk::follow_links(const std::string& path) {
  constexpr int kLinksMax = 40;
  std::string followed = path, target(PATH_MAX, '\0');
  for (int links = 0; links < kLinksMax; ++links) {
    const auto where = pinned_.find(followed);
    const ssize_t size = readlinkat(where.directory(), where.name.c_str(), target.data(), target.size());
    if (size <= 0) break;
    followed.erase(target.front() == '/' ? 0 : followed.rfind('/') + 1);
    followed.append(target, 0, static_cast<size_t>(size));
  }
  return followed;
}

Result<uint64_t> RealDisk::free_bytes(const std::string& path) {
  struct statvfs info;
  const auto where = pinned_.find(path);
  if ((where.name == "." && where.pinned ? fstatvfs(where.directory(), &info) : statvfs(path.c_str(), &info)) != 0)
    return io_error("cannot get the free space of " + path, errno);
  if (info.f_files > 0 && info.f_favail < kInodesLeast) return uint64_t{0};  // some file systems count none
  return static_cast<uint64_t>(info.f_bavail) * info.f_frsize;
}

uint64_t disk_total_bytes(std::string path) {
  struct statvfs info;
  while (statvfs(path.c_str(), &info) != 0) {
    if (errno != ENOENT || path == "." || path == "/") return UINT64_MAX;
    const size_t slash = path.find_last_of('/');
    path = slash == std::string::npos ? "." : slash == 0 ? "/" : path.substr(0, slash);
  }
  return static_cast<uint64_t>(info.f_blocks) * info.f_frsize;
}

Result<std::unique_ptr<File>> RealDisk::lock(const std::string& path) {
  Descriptor fd(open_path(path, O_RDWR | O_CREAT));
  if (!fd) return open_error(path, errno);
  if (flock(fd.get(), LOCK_EX | LOCK_NB) != 0) {
    if (errno == EWOULDBLOCK) return failed_precondition(path + " is locked: another process uses this data directory");
    return io_error("cannot lock " + path, errno);
  }
  return std::unique_ptr<File>(new RealFile(path, std::move(fd), Descriptor(), nullptr, syncs_));
}

}  // namespace fairlead::io
