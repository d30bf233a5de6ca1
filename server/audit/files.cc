#include "server/audit/files.h"

#include <algorithm>
#include <cstring>
#include <memory>
#include <nlohmann/json.hpp>

#include "base/text.h"
#include "server/audit/line.h"

namespace fairlead::audit {
namespace {

constexpr size_t kChunkBytes = 1 << 20;  // of a search; much more than the longest line

std::string path_of(const Files& files, int age) {
  return age == 0 ? files.path : files.path + "." + std::to_string(age);
}

// Only the files before the first unused name move, so that retrying a failed rotation does not push out old files.
Status rotate(const Files& files) {
  int unused = 1;
  while (unused < kFiles - 1 && files.disk->exists(path_of(files, unused))) ++unused;
  for (int age = unused; age > 0; --age)
    RETURN_IF_ERROR(files.disk->rename(path_of(files, age - 1), path_of(files, age)));
  return {};
}

// Returns false if the file has no room for the first line.
Result<bool> append_to_newest(const Files& files, std::string_view& lines) {
  io::Disk& disk = *files.disk;
  ASSIGN_OR_RETURN(const std::unique_ptr<io::File> file,
                   disk.open(files.path, disk.exists(files.path) ? io::OpenMode::kReadWrite : io::OpenMode::kCreate));
  ASSIGN_OR_RETURN(uint64_t size, file->size());
  char last = '\n';
  if (size > 0) RETURN_IF_ERROR(file->read_at(size - 1, {&last, 1}).status());
  if (last != '\n') RETURN_IF_ERROR(file->write_at(size++, "\n"));  // A crash has left half a line.

  const uint64_t file_bytes_max = files.bytes_max / kFiles;
  std::string_view part = lines.substr(0, file_bytes_max - std::min(size, file_bytes_max));
  part = part.substr(0, part.rfind('\n') + 1);
  if (part.empty() && size > 0) return false;
  if (part.empty()) part = lines.substr(0, lines.find('\n') + 1);
  Status status = file->write_at(size, part);
  if (status.is_ok() && files.sync) status = file->sync();
  if (!status.is_ok()) {
    (void)file->truncate(size);
    return status;
  }
  lines.remove_prefix(part.size());
  return true;
}

// The newest line wins, because a member that was started on an older copy of its data creates revisions again.
void search_lines(std::string_view lines, Search& search) {
  std::vector<size_t> matches;
  for (std::string_view rest = lines; !rest.empty();) {
    const void* match = memmem(rest.data(), rest.size(), kChangedField.data(), kChangedField.size());
    if (match == nullptr) break;
    matches.push_back(static_cast<size_t>(static_cast<const char*>(match) - lines.data()));
    rest = lines.substr(matches.back() + kChangedField.size());
  }
  std::ranges::reverse(matches);
  for (const size_t at : matches) {
    const size_t digits = lines.rfind(':', at) + 1;
    const int64_t revision = parse_integer<int64_t>(lines.substr(digits, at - digits)).value_or(0);
    const auto wanted = search.wanted.find(revision);
    if (wanted == search.wanted.end()) continue;

    const size_t begin = lines.rfind('\n', at) + 1;
    const auto line = nlohmann::json::parse(lines.substr(begin, lines.find('\n', at) - begin), nullptr, false);
    const auto field = [&](const char* name) {
      return line.contains(name) && line[name].is_string() ? line[name].get<std::string>() : std::string();
    };
    // After a restore, the same revision can belong to another write.
    if (field("timeline") != hex(wanted->second)) continue;
    search.found.push_back({revision, field("time"), field("user"), field("address"), field("operation")});
    search.wanted.erase(wanted);
  }
}

Status search_file(const io::File& file, const std::function<bool()>& is_late, Search& search) {
  ASSIGN_OR_RETURN(uint64_t end, file.size());
  std::string chunk;
  while (end > 0 && !search.wanted.empty()) {
    if (is_late()) return Status(Code::kDeadlineExceeded, "the search of the audit log took too long");
    const uint64_t begin = end - std::min<uint64_t>(end, kChunkBytes);
    chunk.resize(end - begin);
    ASSIGN_OR_RETURN(const size_t size, file.read_at(begin, chunk));
    chunk.resize(size);
    // The first line may be cut, so it is left to the next chunk.
    const size_t cut = begin == 0 ? 0 : chunk.find('\n') + 1;
    search_lines(std::string_view(chunk).substr(cut), search);
    end = begin + (cut < chunk.size() ? cut : 0);
  }
  return {};
}

}  // namespace

Status Files::append(std::string_view& lines) const {
  while (!lines.empty()) {
    ASSIGN_OR_RETURN(const bool had_room, append_to_newest(*this, lines));
    if (!had_room) RETURN_IF_ERROR(rotate(*this));
  }
  return {};
}

void find_authors(const Files& files, std::string_view newest_lines, const std::function<bool()>& is_late,
                  Search& search) {
  search_lines(newest_lines, search);
  // All files are opened first, so that a rotation does not hide one.
  std::vector<std::unique_ptr<io::File>> opened;
  for (int age = 0; age < kFiles && !search.wanted.empty(); ++age) {
    Result<std::unique_ptr<io::File>> file = files.disk->open(path_of(files, age), io::OpenMode::kRead);
    if (!file.is_ok() && file.code() != Code::kNotFound) search.status = file.status();
    if (file.is_ok()) opened.push_back(*std::move(file));
  }
  for (const std::unique_ptr<io::File>& file : opened)
    if (const Status status = search_file(*file, is_late, search); !status.is_ok()) search.status = status;
}

}  // namespace fairlead::audit
