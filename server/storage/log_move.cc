#include "server/storage/log_move.h"

#include <algorithm>

#include "server/storage/log_format.h"

namespace fairlead::storage {

namespace {

constexpr uint64_t kBytesMax = 1 << 20;  // an unused WAL is only one block

Result<std::vector<std::string>> log_files(io::Disk& disk, const std::string& dir) {
  if (!disk.exists(dir)) return std::vector<std::string>();
  ASSIGN_OR_RETURN(std::vector<std::string> names, disk.list(dir));
  std::erase_if(names, [](const std::string& name) { return !parse_log_file_name(name); });
  return names;
}

Status copy_file(io::Disk& disk, const std::string& from, const std::string& to) {
  ASSIGN_OR_RETURN(auto source, disk.open(from, io::OpenMode::kRead));
  ASSIGN_OR_RETURN(uint64_t size, source->size());
  if (size > kBytesMax) return failed_precondition(from + " is too large to be the WAL of a newly restored member");
  std::string content(size, '\0');
  ASSIGN_OR_RETURN(size_t got, source->read_at(0, content));
  if (got != size) return data_loss(from + ": cannot read at offset " + std::to_string(got));
  if (disk.exists(to)) RETURN_IF_ERROR(disk.remove(to));  // left by an interrupted move
  ASSIGN_OR_RETURN(auto copy, disk.open(to, io::OpenMode::kCreate));
  RETURN_IF_ERROR(copy->write_at(0, content));
  return copy->sync();
}

}  // namespace

Status move_unused_log(io::Disk& disk, const std::string& from, const std::string& to) {
  ASSIGN_OR_RETURN(std::vector<std::string> names, log_files(disk, from));
  if (names.empty()) return {};
  ASSIGN_OR_RETURN(std::vector<std::string> there, log_files(disk, to));
  std::erase_if(there,
                [&](const std::string& name) { return std::find(names.begin(), names.end(), name) != names.end(); });
  if (!there.empty()) return failed_precondition(to + " contains the WAL of another member: " + there.front());
  for (const std::string& name : names) RETURN_IF_ERROR(copy_file(disk, from + "/" + name, to + "/" + name));
  RETURN_IF_ERROR(disk.sync_dir(to));
  for (const std::string& name : names) RETURN_IF_ERROR(disk.remove(from + "/" + name));
  RETURN_IF_ERROR(disk.sync_dir(from));
  [[maybe_unused]] Status empty = disk.remove(from);  // fails if it contains unrelated files
  return {};
}

}  // namespace fairlead::storage
