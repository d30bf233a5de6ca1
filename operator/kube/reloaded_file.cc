#include "operator/kube/reloaded_file.h"

#include <sys/stat.h>

#include <cerrno>

#include "operator/kube/yaml.h"

namespace fairlead::kube {

Status ReloadedFile::refresh() {
  struct stat info{};
  if (::stat(path_.c_str(), &info) != 0) return io_error("cannot read " + path_, errno);
  // Taken before reading: a change meanwhile is seen the next time.
  const std::tuple<uint64_t, int64_t, int64_t> stamp{
      info.st_ino, info.st_size, int64_t{info.st_mtim.tv_sec} * 1'000'000'000 + info.st_mtim.tv_nsec};
  if (stamp == stamp_) return {};
  ASSIGN_OR_RETURN(std::string text, read_file(path_));
  if (text.find_first_not_of(" \t\r\n") == std::string::npos) return failed_precondition(path_ + " is empty");
  text_ = std::move(text);
  stamp_ = stamp;
  return {};
}

Result<std::string> ReloadedFile::text() {
  const Status refreshed = refresh();
  if (text_.empty() && !refreshed.is_ok()) return refreshed;
  return text_;
}

}  // namespace fairlead::kube
