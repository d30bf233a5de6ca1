// Reads and replaces small files. Both functions block.
#pragma once

#include <memory>
#include <string>
#include <string_view>

#include "server/io/io.h"

namespace fairlead::io {

// Returns at most the first `bytes_max` bytes of a file.
inline Result<std::string> read_head(Disk& disk, const std::string& path, size_t bytes_max) {
  ASSIGN_OR_RETURN(const std::unique_ptr<File> file, disk.open(path, OpenMode::kRead));
  std::string text(bytes_max, '\0');
  ASSIGN_OR_RETURN(const size_t size, file->read_at(0, text));
  text.resize(size);
  return text;
}

// Writes and syncs a file, in place of any earlier one. It does not sync the directory.
inline Status write_synced(Disk& disk, const std::string& path, std::string_view content) {
  if (disk.exists(path)) RETURN_IF_ERROR(disk.remove(path));
  ASSIGN_OR_RETURN(const std::unique_ptr<File> file, disk.open(path, OpenMode::kCreate));
  RETURN_IF_ERROR(file->write_at(0, content));
  return file->sync();
}

// Replaces a file atomically and durably. `path` must contain a slash.
inline Status replace_file(Disk& disk, const std::string& path, std::string_view content) {
  RETURN_IF_ERROR(write_synced(disk, path + ".tmp", content));
  RETURN_IF_ERROR(disk.rename(path + ".tmp", path));
  return disk.sync_dir(path.substr(0, path.rfind('/')));
}

}  // namespace fairlead::io
