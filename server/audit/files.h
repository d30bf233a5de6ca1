// Appends to the files of the audit log, and reads them. All functions block.
//
// The newest file is PATH, and the older ones are PATH.1 to PATH.7. If PATH is a symbolic link, these are the names of
// its target. A file is opened for each batch of lines, so other programs may move, truncate or delete it.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <string_view>

#include "server/io/io.h"

namespace fairlead::audit {

constexpr int kFiles = 8;

// Receives a line without its newline. Returns false to end the scan.
using VisitLine = std::function<bool(std::string_view line)>;

// Opens or creates the file `newest`, which is not a link. A new file gets the mode and group of the previous one, or
// else `warning` says why not.
Result<std::unique_ptr<io::File>> open_newest(io::Disk& disk, const std::string& newest, Status& warning);

struct Files {
  io::Disk* disk = nullptr;
  std::string path;
  uint64_t bytes_max = 0;  // of all files together
  bool sync = false;

  // Removes what it has written from `lines`. After an error, the files still end with a whole line.
  Status append(std::string_view& lines, Status& warning) const;
  // Visits `unwritten` and then the files, from the newest line to the oldest, until `is_late` returns true. A line
  // is visited once, even if it is written meanwhile.
  Status scan(std::string_view unwritten, const std::function<bool()>& is_late, const VisitLine& visit) const;
  std::string oldest_time() const;  // of the first line of the oldest file; empty if there is none
};

}  // namespace fairlead::audit
