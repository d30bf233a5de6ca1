// Reserves disk blocks and inodes for emergencies in placeholder ("ballast") files. They are deleted only just before a
// write that frees more space (a checkpoint, defragmentation or startup), and only as many as needed. Otherwise another
// process that is filling the disk could consume the reserve.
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

constexpr uint64_t kSmallFilesBytes = 64 << 10;  // for a manifest and other small files

// Ensures that `bytes` can be written to new files in `dir`, releasing ballast if needed. Returns kResourceExhausted if
// that is not enough.
Status ensure_free_space(const io::World& world, const std::string& dir, uint64_t bytes);

}  // namespace fairlead::storage
