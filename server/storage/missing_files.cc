#include "server/storage/missing_files.h"

#include "server/storage/store_core.h"

namespace fairlead::storage {

void report_missing_files(io::Disk& disk, const std::string& dir, const SegmentList& list) {
  if (list.segments.empty()) return;  // Dead lists exist only for segments.
  const auto check = [&](const std::string& name) {
    if (const std::string path = dir + "/" + name; !disk.exists(path))
      list.segments.front().reader->damages()->report(path, 0, "the file is missing");
  };
  for (const SegmentList::Segment& segment : list.segments) check(segment_file_name(segment.info.number));
  for (const SegmentList::DeadFile& dead : list.dead_files) check(dead_file_name(dead.info.number));
}

}  // namespace fairlead::storage
