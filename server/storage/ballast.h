// Reserves disk blocks and inodes in placeholder ("ballast") files, so that a member with a full disk can still start,
// defragment or write a checkpoint (save its state to shorten the WAL), which frees more space. Only the needed files
// are deleted, just before such a write, so that another process that fills the disk cannot take the reserve.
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
