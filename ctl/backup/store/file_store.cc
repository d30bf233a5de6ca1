#include "ctl/backup/store/file_store.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <deque>
#include <filesystem>
#include <random>
#include <set>

#include "base/backup_reason.h"
#include "base/os/write_back.h"

namespace fairlead::backup {
namespace {

namespace fs = std::filesystem;

constexpr std::string_view kPartSuffix = ".part";
constexpr size_t kReadBytes = 1 << 20;

std::string path_of(const std::string& name) { return "/" + name; }

Status file_error(const std::string& what, int number) {
  const std::string text(io_error(what, number).message());
  switch (number) {
    case ENOSPC:
    case EDQUOT:
      return failure(Reason::kStoreFull, text + ". Free disk space or prune older backups");
    case EACCES:
    case EPERM:
    case EROFS:
      return failure(Reason::kAccessDenied, text + ". Check the permissions, or use another directory");
    case ENOENT:
      return failure(Reason::kNotFound, text);
    case EEXIST:
      return failure(Reason::kAlreadyExists, text + ". Backups are never overwritten");
    case EIO:  // a soft NFS mount reports a timeout as EIO
    case ESTALE:
    case ETIMEDOUT:
    case ENOTCONN:
    case EHOSTDOWN:
      return failure(Reason::kUnreachable, text + ". Check the disk or the file server, and try again");
    default:
      return failure(Reason::kError, text);
  }
}

Status sync_folder(const fs::path& dir) {
  const int fd = open(dir.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  if (fd < 0) return file_error("open " + dir.string(), errno);
  // Some network file systems cannot sync a directory, because their directory operations are synchronous.
  const int code = fsync(fd) == 0 || errno == EINVAL || errno == ENOTSUP ? 0 : errno;
  close(fd);
  return code == 0 ? Status() : file_error("sync " + dir.string(), code);
}

// A new folder survives a power loss only once its parent is synced.
Status make_folders(const fs::path& dir) {
  std::error_code error;
  std::vector<fs::path> parents;
  for (fs::path at = dir; at.has_relative_path() && !fs::exists(at, error); at = at.parent_path())
    parents.push_back(at.parent_path());
  // New directories are accessible only to their owner.
  const mode_t mask = umask(077);
  fs::create_directories(dir, error);
  umask(mask);
  if (error) return file_error("mkdir " + dir.string(), error.value());
  for (const fs::path& parent : parents) {
    // A drop box, which we may write but not read, cannot be opened for a sync.
    if (access(parent.c_str(), R_OK) != 0 && errno == EACCES) continue;
    RETURN_IF_ERROR(sync_folder(parent));
  }
  return {};
}

// Writes a temporary file and gives it its final name once it is complete and durable.
class FileSink : public Sink {
 public:
  FileSink(std::string path, std::string part, int fd) : path_(std::move(path)), part_(std::move(part)), fd_(fd) {}
  ~FileSink() override {
    if (fd_ < 0) return;
    close(fd_);
    unlink(part_.c_str());
  }
  Status write(std::string_view bytes) override {
    while (!bytes.empty()) {
      const ssize_t count = ::write(fd_, bytes.data(), bytes.size());
      if (count < 0 && errno == EINTR) continue;
      if (count < 0) return file_error("write " + part_, errno);
      bytes.remove_prefix(static_cast<size_t>(count));
      write_back_.appended(count);
    }
    return write_back_status();
  }
  Status finish() override {
    RETURN_IF_ERROR(write_back_status());
    if (fsync(fd_) != 0) return file_error("sync " + part_, errno);
    // link() never replaces a file. Without hard links, fall back to a check followed by rename().
    if (link(part_.c_str(), path_.c_str()) == 0) {
      unlink(part_.c_str());
    } else {
      if (errno == EEXIST || access(path_.c_str(), F_OK) == 0) return file_error("write " + path_, EEXIST);
      if (rename(part_.c_str(), path_.c_str()) != 0) return file_error("rename " + part_, errno);
    }
    close(std::exchange(fd_, -1));
    return sync_folder(fs::path(path_).parent_path());
  }

 private:
  Status write_back_status() const {
    return write_back_.error() == 0 ? Status() : file_error("sync " + part_, write_back_.error());
  }

  std::string path_, part_;
  int fd_;
  os::WriteBack write_back_{fd_};
};

// Lists regular files recursively. A missing directory counts as empty.
Result<std::vector<Object>> files_below(const std::string& dir) {
  std::vector<Object> out;
  std::error_code error;
  const fs::path root = path_of(dir);
  if (!fs::exists(root, error) && !error) return out;
  if (access(root.c_str(), R_OK | X_OK) != 0) return file_error("read " + root.string(), errno);
  // Each folder is listed once. Symbolic links are followed last, so a folder with an alias keeps its own name, and
  // never to a folder above the root.
  std::set<fs::path> visited;
  for (fs::path above = fs::canonical(root, error); above.has_relative_path(); above = above.parent_path())
    visited.insert(above.parent_path());
  for (std::deque<fs::path> pending{root}; !pending.empty();) {
    const fs::path current = std::move(pending.front());
    pending.pop_front();
    if (!visited.insert(fs::canonical(current, error)).second) continue;
    if (struct stat info{}; access(current.c_str(), R_OK | X_OK) != 0 && errno == EACCES) {
      stat(current.c_str(), &info);
      out.push_back({(current / "").lexically_normal().string().substr(1), 0, info.st_mtime, true});
      continue;
    }
    for (fs::directory_iterator at(current, fs::directory_options::skip_permission_denied, error), end;
         !error && at != end; at.increment(error)) {
      struct stat info{};
      if (stat(at->path().c_str(), &info) != 0) continue;  // removed concurrently
      if (S_ISDIR(info.st_mode)) pending.insert(at->is_symlink(error) ? pending.end() : pending.begin(), at->path());
      if (!S_ISREG(info.st_mode)) continue;
      out.push_back(
          {at->path().lexically_normal().string().substr(1), static_cast<uint64_t>(info.st_size), info.st_mtime});
    }
    if (error) return file_error("read " + current.string(), error.value());
  }
  std::sort(out.begin(), out.end(), [](const Object& a, const Object& b) { return a.name < b.name; });
  return out;
}

}  // namespace

Result<std::vector<Object>> FileStore::list(const std::string& dir) {
  ASSIGN_OR_RETURN(std::vector<Object> all, files_below(dir));
  std::erase_if(all, [](const Object& o) { return o.name.ends_with(kPartSuffix); });
  return all;
}

Result<std::optional<Object>> FileStore::find(const std::string& name) {
  struct stat info{};
  if (stat(path_of(name).c_str(), &info) != 0) {
    if (errno == ENOENT || errno == ENOTDIR) return std::optional<Object>();
    return file_error("stat " + path_of(name), errno);
  }
  if (!S_ISREG(info.st_mode)) return std::optional<Object>();
  return std::optional(Object{name, static_cast<uint64_t>(info.st_size), info.st_mtime});
}

Status FileStore::get(const std::string& name, Sink& to) {
  const std::string path = path_of(name);
  std::unique_ptr<FILE, int (*)(FILE*)> file(fopen(path.c_str(), "rbe"), fclose);
  if (!file) return file_error("open " + path, errno);
  std::string buffer(kReadBytes, '\0');
  while (const size_t count = fread(buffer.data(), 1, buffer.size(), file.get()))
    RETURN_IF_ERROR(to.write({buffer.data(), count}));
  return ferror(file.get()) != 0 ? file_error("read " + path, errno) : Status();
}

Result<std::unique_ptr<Sink>> FileStore::put(const std::string& name) {
  const std::string path = path_of(name);
  RETURN_IF_ERROR(make_folders(fs::path(path).parent_path()));
  if (access(path.c_str(), F_OK) == 0) return file_error("write " + path, EEXIST);
  // The suffix is random because containers that share a volume may have the same process ID.
  const std::string part = path + "." + std::to_string(std::random_device()()) + std::string(kPartSuffix);
  const int fd = open(part.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
  if (fd < 0) return file_error("open " + part, errno);
  return std::unique_ptr<Sink>(std::make_unique<FileSink>(path, part, fd));
}

Status FileStore::remove(const std::string& name) {
  const std::string path = path_of(name);
  return unlink(path.c_str()) == 0 || errno == ENOENT ? Status() : file_error("remove " + path, errno);
}

Result<std::vector<std::string>> FileStore::remove_stale_uploads(const std::string& dir, const StaleFilter& stale,
                                                                 bool dry_run) {
  std::vector<std::string> out;
  ASSIGN_OR_RETURN(const std::vector<Object> all, files_below(dir));
  for (const Object& o : all) {
    if (!o.name.ends_with(kPartSuffix) || !stale(o.name, o.changed)) continue;
    if (!dry_run) RETURN_IF_ERROR(remove(o.name));
    out.push_back(o.name);
  }
  return out;
}

}  // namespace fairlead::backup
