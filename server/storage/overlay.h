// A copy-on-write view of a disk. Writes stay in memory and are discarded with this object, so a stopped member's data
// directory can be opened without modifying it. Only file locks reach the real disk.
//
// Threads: any. Memory use is unbounded: an existing file is copied into memory when it is first modified.
#pragma once

#include <map>
#include <memory>
#include <mutex>
#include <set>
#include <string>
#include <vector>

#include "server/io/io.h"

namespace fairlead::storage {

class Overlay final : public io::Disk {
 public:
  Overlay(io::Disk& base, io::Loop& loop) : base_(base), loop_(loop) {}

  Result<std::unique_ptr<io::File>> open(const std::string& path, io::OpenMode mode) override;
  Status make_dirs(const std::string& path) override;
  Status rename(const std::string& from, const std::string& to) override;
  Status remove(const std::string& path) override;
  Status sync_dir(const std::string&) override { return {}; }
  Result<std::vector<std::string>> list(const std::string& path) override;
  bool exists(const std::string& path) override;
  Result<uint64_t> free_bytes(const std::string&) override { return uint64_t{1} << 50; }
  Result<std::unique_ptr<io::File>> lock(const std::string& path) override { return base_.lock(path); }
  std::string_view log_mode() const override { return "memory"; }  // names the I/O method for WAL writes

 private:
  class Content;
  class Handle;
  Result<std::shared_ptr<Content>> find(const std::string& path);  // requires mutex_

  io::Disk& base_;
  io::Loop& loop_;
  std::mutex mutex_;
  std::map<std::string, std::shared_ptr<Content>> files_;  // files used so far; null means removed; guarded by mutex_
  std::set<std::string> dirs_;                             // created in the overlay; guarded by mutex_
};

}  // namespace fairlead::storage
