// Tracks the damaged files of a store. Every reader of data files reports read errors and checksum mismatches here, and
// each location is logged when it is first found. The store's owner queries which files in use are affected.
//
// Thread-safe. Tracks up to kDamagesMax files. For each, it keeps the first error and logs up to kDamageLinesMax lines.
#pragma once

#include <cstdint>
#include <map>
#include <mutex>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "server/io/io.h"

namespace fairlead::storage {

constexpr size_t kDamagesMax = 1000;
constexpr size_t kDamageLinesMax = 8;

struct Damage {
  std::string file;  // its name in the data directory
  uint64_t offset = 0;
  std::string what;     // describes the error
  uint64_t places = 1;  // damaged locations found, at most kDamageLinesMax
};

// The prefix of messages such as "damaged data: seg-... at offset N: damaged block".
constexpr std::string_view kDamagedData = "damaged data: ";
std::string damage_text(const Damage& damage);

class Damages {
 public:
  explicit Damages(io::Logger* log) : log_(log) {}
  void report(const std::string& path, uint64_t offset, const std::string& what);
  // `files` are all files in use. Returns their damage, sorted by file name, and forgets the damage of all other files.
  std::vector<Damage> among(const std::set<std::string>& files);
  bool none() const;

 private:
  struct Known {
    Damage first;
    std::set<uint64_t> offsets;
  };
  io::Logger* log_;
  mutable std::mutex mutex_;
  std::map<std::string, Known> known_;  // by file name; guarded by mutex_
};

}  // namespace fairlead::storage
