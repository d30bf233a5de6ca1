#include "operator/local/files.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cctype>
#include <cerrno>

namespace fairlead::local {
namespace {

Result<Path> temporary_beside(const Path& path) {
  RETURN_IF_ERROR(make_directories(path.parent_path()));
  Path temporary = path.parent_path() / "..new";
  ::unlink(temporary.c_str());
  return temporary;
}

Status move_to(const Path& from, const Path& to) {
  return ::rename(from.c_str(), to.c_str()) == 0 ? Status() : io_error("cannot replace " + to.string(), errno);
}

}  // namespace

Descriptor::~Descriptor() {
  if (is_open()) ::close(fd_);
}

bool is_file_name(std::string_view name) {
  const auto allowed = [](unsigned char c) { return std::isalnum(c) != 0 || c == '-' || c == '_' || c == '.'; };
  return !name.empty() && name.size() <= 253 && name != "." && !name.starts_with("..") &&
         std::all_of(name.begin(), name.end(), allowed);
}

Status make_directories(const Path& path) {
  std::error_code error;
  std::filesystem::create_directories(path, error);
  return error ? io_error("cannot create " + path.string(), error.value()) : Status();
}

void remove_tree(const Path& path) {
  std::error_code ignored;
  std::filesystem::remove_all(path, ignored);
}

Status write_file(const Path& path, std::string_view content) {
  ASSIGN_OR_RETURN(const Path temporary, temporary_beside(path));
  const Descriptor file(::open(temporary.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600));
  if (!file.is_open()) return io_error("cannot create " + path.string(), errno);
  while (!content.empty()) {
    const ssize_t written = ::write(file.get(), content.data(), content.size());
    if (written < 0) return io_error("cannot write " + path.string(), errno);
    content.remove_prefix(written);
  }
  return move_to(temporary, path);
}

Status write_link(const Path& path, const Path& target) {
  ASSIGN_OR_RETURN(const Path temporary, temporary_beside(path));
  if (::symlink(target.c_str(), temporary.c_str()) != 0) return io_error("cannot link " + path.string(), errno);
  return move_to(temporary, path);
}

Status sync_files(const Path& directory, Files& present, const Files& desired) {
  for (const auto& [name, content] : desired) {
    if (present.contains(name) && present[name] == content) continue;
    RETURN_IF_ERROR(write_file(directory / name, content));
    present[name] = content;
  }
  for (const auto& [name, content] : present) {
    if (!desired.contains(name)) remove_tree(directory / name);
  }
  present = desired;
  return {};
}

Descriptor open_to_read(const Path& path) { return Descriptor(::open(path.c_str(), O_RDONLY | O_CLOEXEC)); }

uint64_t size_of(const Descriptor& file) {
  struct stat status{};
  return ::fstat(file.get(), &status) == 0 ? status.st_size : 0;
}

std::string read_at(const Descriptor& file, uint64_t offset, size_t bytes_max) {
  std::string text(bytes_max, '\0');
  text.resize(std::max<ssize_t>(::pread(file.get(), text.data(), text.size(), static_cast<off_t>(offset)), 0));
  return text;
}

std::string read_tail(const Path& path, size_t bytes_max) {
  const Descriptor file = open_to_read(path);
  const uint64_t size = size_of(file);
  return read_at(file, size > bytes_max ? size - bytes_max : 0, bytes_max);
}

}  // namespace fairlead::local
