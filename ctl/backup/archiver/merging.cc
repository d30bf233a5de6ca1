#include "ctl/backup/archiver/merging.h"

#include <algorithm>
#include <span>

namespace fairlead::archive {

namespace {

constexpr uint64_t kMergedBytesMax = 32 << 20;
constexpr uint64_t kMergeFactor = 16, kMergedBlocksMax = 4096;

// Returns the last block of the largest aligned group that has `sequence` and ends before `newest`, or 0.
uint64_t group_end(uint64_t sequence, uint64_t newest) {
  for (uint64_t size = kMergedBlocksMax; size > 1; size /= kMergeFactor)
    if (const uint64_t end = (sequence + size - 1) / size * size; end < newest) return end;
  return 0;
}

Status write_merged(Catalog& catalog, const Generation& generation, File merged) {
  std::string bytes;
  RETURN_IF_ERROR(Cursor(catalog, generation, merged.first).read_to(merged.last, [&](const Block& block) {
    bytes += block.bytes;
    return true;
  }));
  merged.bytes = bytes.size();
  merged.merged = true;
  return write_object(catalog.store(), generation.dir + file_name(merged), bytes);
}

}  // namespace

Status remove_merged_parts(Catalog& catalog, const Generation& generation) {
  const File* verified = nullptr;
  for (const std::string& part : generation.redundant) {
    const uint64_t first = std::stoull(backup::base_name(part));
    const File& file = *std::ranges::lower_bound(generation.files, first, {}, &File::last);
    if (std::exchange(verified, &file) != &file)
      RETURN_IF_ERROR(Cursor(catalog, generation, file.first).read_to(file.last, [](const Block&) { return true; }));
    RETURN_IF_ERROR(catalog.store().remove(part));
  }
  return {};
}

Status merge_files(Catalog& catalog, const Generation& generation) {
  for (std::span<const File> rest = generation.files; !rest.empty();) {
    File merged = rest.front();
    const uint64_t end = group_end(merged.first, rest.back().first);
    size_t count = 1;
    for (; count < rest.size(); ++count) {
      const File& next = rest[count];
      if (next.last > end || next.from_ms != merged.to_ms || merged.bytes + next.bytes > kMergedBytesMax) break;
      merged.last = next.last;
      merged.last_revision = next.last_revision;
      merged.to_ms = next.to_ms;
      merged.bytes += next.bytes;
    }
    if (end != 0 && (count > 1 || !merged.merged)) RETURN_IF_ERROR(write_merged(catalog, generation, merged));
    rest = rest.subspan(count);
  }
  return {};
}

}  // namespace fairlead::archive
