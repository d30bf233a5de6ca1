#include "server/audit/files.h"

#include <algorithm>
#include <cstring>
#include <memory>
#include <unordered_set>
#include <vector>

#include "server/audit/line.h"
#include "server/io/files.h"

namespace fairlead::audit {
namespace {

constexpr size_t kChunkBytes = 1 << 20;  // of a scan; much more than the longest line

std::string path_of(const std::string& newest, int age) {
  return age == 0 ? newest : newest + "." + std::to_string(age);
}

// Only the files before the first unused name move, so that retrying a failed rotation does not push out old files.
Status rotate(io::Disk& disk, const std::string& newest) {
  int unused = 1;
  while (unused < kFiles - 1 && disk.exists(path_of(newest, unused))) ++unused;
  for (int age = unused; age > 0; --age) RETURN_IF_ERROR(disk.rename(path_of(newest, age - 1), path_of(newest, age)));
  return {};
}

// Returns false if the file has no room for the first line.
Result<bool> append_to(io::File& file, const Files& files, std::string_view& lines) {
  ASSIGN_OR_RETURN(uint64_t size, file.size());
  char last = '\n';
  if (size > 0) RETURN_IF_ERROR(file.read_at(size - 1, {&last, 1}).status());
  if (last != '\n') RETURN_IF_ERROR(file.write_at(size++, "\n"));  // A crash has left half a line.

  const uint64_t file_bytes_max = files.bytes_max / kFiles;
  std::string_view part = lines.substr(0, file_bytes_max - std::min(size, file_bytes_max));
  part = part.substr(0, part.rfind('\n') + 1);
  if (part.empty() && size > 0) return false;
  if (part.empty()) part = lines.substr(0, lines.find('\n') + 1);
  Status status = file.write_at(size, part);
  if (status.is_ok() && files.sync) status = file.sync();
  if (!status.is_ok()) {
    (void)file.truncate(size);
    return status;
  }
  lines.remove_prefix(part.size());
  return true;
}

// Returns false if `visit` has ended the scan.
bool visit_backwards(std::string_view lines, const VisitLine& visit) {
  while (!lines.empty()) {
    const auto* newline = static_cast<const char*>(memrchr(lines.data(), '\n', lines.size()));
    const size_t begin = newline == nullptr ? 0 : static_cast<size_t>(newline - lines.data()) + 1;
    if (begin < lines.size() && !visit(lines.substr(begin))) return false;
    lines = lines.substr(0, std::max<size_t>(begin, 1) - 1);
  }
  return true;
}

Result<bool> scan_file(const io::File& file, const std::function<bool()>& is_late, const VisitLine& visit) {
  ASSIGN_OR_RETURN(uint64_t end, file.size());
  std::string chunk;
  while (end > 0) {
    if (is_late()) return Status(Code::kDeadlineExceeded, "the search of the audit log took too long");
    const uint64_t begin = end - std::min<uint64_t>(end, kChunkBytes);
    chunk.resize(end - begin);
    ASSIGN_OR_RETURN(const size_t size, file.read_at(begin, chunk));
    chunk.resize(size);
    // The first line may be cut, so it is left to the next chunk.
    const size_t cut = begin == 0 ? 0 : chunk.find('\n') + 1;
    if (!visit_backwards(std::string_view(chunk).substr(cut), visit)) return false;
    end = begin + (cut < chunk.size() ? cut : 0);
  }
  return true;
}

// All files are opened before any is read. If a rotation moves them meanwhile, one is opened twice, and then used once.
std::vector<std::unique_ptr<io::File>> open_all(io::Disk& disk, const std::string& newest, Status& status) {
  std::vector<std::unique_ptr<io::File>> opened;
  for (int age = 0; age < kFiles; ++age) {
    const std::string path = path_of(newest, age);
    Result<std::unique_ptr<io::File>> file = disk.open(path, io::OpenMode::kRead);
    if (!file.is_ok() && file.code() != Code::kNotFound) status = file.status();
    if (file.is_ok() && (opened.empty() || !(*file)->is_same_file(*opened.back()))) opened.push_back(*std::move(file));
  }
  return opened;
}

}  // namespace

Result<std::unique_ptr<io::File>> open_newest(io::Disk& disk, const std::string& newest, Status& warning) {
  if (disk.exists(newest)) return disk.open(newest, io::OpenMode::kReadWrite);
  ASSIGN_OR_RETURN(std::unique_ptr<io::File> file, disk.open(newest, io::OpenMode::kCreate));
  if (const auto previous = disk.open(path_of(newest, 1), io::OpenMode::kRead); previous.is_ok())
    if (const std::optional<io::Permissions> permissions = (*previous)->permissions())
      if (Status status = file->set_permissions(*permissions); !status.is_ok()) warning = std::move(status);
  return file;
}

Status Files::append(std::string_view& lines, Status& warning) const {
  const std::string newest = disk->follow_links(path);
  while (!lines.empty()) {
    ASSIGN_OR_RETURN(const std::unique_ptr<io::File> file, open_newest(*disk, newest, warning));
    ASSIGN_OR_RETURN(const bool had_room, append_to(*file, *this, lines));
    if (!had_room) RETURN_IF_ERROR(rotate(*disk, newest));
  }
  return {};
}

Status Files::scan(std::string_view unwritten, const std::function<bool()>& is_late, const VisitLine& visit) const {
  std::unordered_set<std::string_view> visited;
  std::string_view earliest;
  const bool goes_on = visit_backwards(unwritten, [&](std::string_view line) {
    if (visited.empty() || line < earliest) earliest = line;
    visited.insert(line);
    return visit(line);
  });
  if (!goes_on) return {};
  const VisitLine visit_once = [&](std::string_view line) {
    return (!visited.empty() && line >= earliest && visited.contains(line)) || visit(line);
  };
  Status status;
  for (const std::unique_ptr<io::File>& file : open_all(*disk, disk->follow_links(path), status)) {
    const Result<bool> finished = scan_file(*file, is_late, visit_once);
    if (finished.is_ok() && !*finished) return {};
    if (!finished.is_ok()) status = finished.status();
  }
  return status;
}

std::string Files::oldest_time() const {
  const std::string newest = disk->follow_links(path);
  for (int age = kFiles - 1; age >= 0; --age)
    if (const Result<std::string> head = io::read_head(*disk, path_of(newest, age), 64);
        head.is_ok() && !time_of(*head).empty())
      return std::string(time_of(*head));
  return "";
}

}  // namespace fairlead::audit
