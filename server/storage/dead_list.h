// Dead lists: the sorted places of a segment's dead records, kept in dead-N files beside the segments
// (docs/formats/segments.md). Blocking.
#pragma once

#include <cstdint>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "base/status.h"
#include "server/io/io.h"
#include "server/storage/damage.h"
#include "server/storage/manifest.h"

namespace fairlead::storage {

using DeadList = std::vector<Place>;  // sorted, without duplicates

bool contains(const DeadList& list, Place place);
// Sorted union.
DeadList merge(const DeadList& a, const DeadList& b);

// kDataLoss: the file is missing or damaged, which `damages` notes. Other errors may pass.
Result<DeadList> read_dead_part(io::Disk& disk, const std::string& dir, const DeadRef& ref, Damages* damages = nullptr);
Result<DeadList> read_dead_list(io::Disk& disk, const std::string& dir, const DeadRefs& refs,
                                Damages* damages = nullptr);

// The dead files whose parts move into the next one, which has `fresh` new places. A file weighs as many places as
// `segments` use of it. Each file that stays outweighs all lighter ones together, so n places lie in at most
// log2(n) + 1 files. A place moves only into a file of at least twice the weight, which bounds how often it is written.
std::set<uint64_t> dead_files_to_merge(const std::vector<SegmentInfo>& segments, uint64_t fresh);

// Collects the lists of one dead-N file, then writes and syncs it.
class DeadFileWriter {
 public:
  explicit DeadFileWriter(uint64_t number);
  DeadRef add(const DeadList& list);
  Result<DeadFileInfo> finish(io::Disk& disk, const std::string& dir);

 private:
  uint64_t number_;
  std::string content_;
};

}  // namespace fairlead::storage
