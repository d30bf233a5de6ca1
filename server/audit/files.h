// Appends to the files of the audit log, and searches them. Both functions block.
//
// The newest file is PATH, and the older ones are PATH.1 to PATH.7. A file is opened for each batch of lines, so other
// programs may move, truncate or delete it.
#pragma once

#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "server/io/io.h"

namespace fairlead::audit {

constexpr int kFiles = 8;

struct Files {
  io::Disk* disk = nullptr;
  std::string path;
  uint64_t bytes_max = 0;  // of all files together
  bool sync = false;

  // Removes what it has written from `lines`. After an error, the files still end with a whole line.
  Status append(std::string_view& lines) const;
};

// The call that created a revision.
struct Author {
  int64_t revision = 0;
  std::string time, user, address, operation;
};

struct Search {
  std::map<int64_t, uint64_t> wanted;  // the timeline of each revision; those that were found are removed
  std::vector<Author> found = {};
  Status status = {};  // why a revision may have been missed
};

// Searches `newest_lines`, and then the files from the newest line to the oldest, until `is_late` returns true.
void find_authors(const Files& files, std::string_view newest_lines, const std::function<bool()>& is_late,
                  Search& search);

}  // namespace fairlead::audit
