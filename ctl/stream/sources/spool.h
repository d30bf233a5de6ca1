// A nameless temporary file in $TMPDIR, or else in /var/tmp. It disappears when the process exits, even after a crash.
#pragma once

#include <string>
#include <string_view>

#include "server/bolt/reader.h"

namespace fairlead::ctl {

class Spool final : public bolt::Source {
 public:
  Spool() = default;
  ~Spool() override;
  Spool(const Spool&) = delete;
  Spool& operator=(const Spool&) = delete;

  Status append(std::string_view bytes);
  void release(uint64_t end) const;  // frees the disk space before this offset

  uint64_t size() const override { return size_; }
  Status read(uint64_t offset, std::span<char> into) const override;
  std::string name() const override;

 private:
  int fd_ = -1;
  uint64_t size_ = 0;
};

}  // namespace fairlead::ctl
