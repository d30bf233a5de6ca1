// Reserves disk blocks and inodes in placeholder ("ballast") files. A member with a full disk deletes some of them to
// start, to defragment or to write a checkpoint (save its state to shorten the WAL). It deletes only as many as it
// needs, just before it writes, so that another process that is filling the disk cannot take the reserved space.
//
// Threads: any; all calls block. Failing to create the files is not an error.
#pragma once

#include <cstdint>
#include <string>

#include "base/status.h"
#include "server/io/io.h"

namespace fairlead::storage {

Status not_enough_space(const std::string& dir, uint64_t needed, uint64_t free);  // returns kResourceExhausted

// Reserves `bytes` in total in `dir`. Existing ballast files are kept.
void make_ballast(io::Disk& disk, const std::string& dir, uint64_t bytes);

constexpr uint64_t kSmallFilesBytes = 64 << 10;  // room for small files, such as the list of data files

// Ensures that `bytes` can be written to new files in `dir`, releasing ballast if needed. Returns kResourceExhausted if
// that is not enough.
Status ensure_free_space(const io::World& world, const std::string& dir, uint64_t bytes);

}  // namespace fairlead::storage
