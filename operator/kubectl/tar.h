// Writes a .tar.gz of plain files (POSIX ustar, with pax headers for long names). It avoids libarchive, because
// Debian's build would add libxml2 and ICU to Fairlead's releases.
#pragma once

#include <zlib.h>

#include <string>
#include <string_view>

#include "base/status.h"

namespace fairlead::kubectl {

class TarWriter {
 public:
  TarWriter() = default;
  ~TarWriter();  // removes a file that was not finished
  TarWriter(const TarWriter&) = delete;
  TarWriter& operator=(const TarWriter&) = delete;

  // The file must not exist. Only its owner can read it.
  Status create(const std::string& path);
  void add(const std::string& name, std::string_view content);
  // Also reports the first error of add().
  Status finish();

 private:
  void write_padded(std::string_view data);

  std::string path_;
  gzFile file_ = nullptr;
  Status error_;
};

}  // namespace fairlead::kubectl
