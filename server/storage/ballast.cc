#include "server/storage/ballast.h"

namespace fairlead::storage {

namespace {

constexpr int kPieces = 8;  // more inodes than a checkpoint or a run of the cleaner takes

std::string piece_path(const std::string& dir, int piece) {
  return dir + "/ballast" + (piece == 0 ? "" : "-" + std::to_string(piece));
}

}  // namespace

Status not_enough_space(const std::string& dir, uint64_t needed, uint64_t free) {
  return {Code::kResourceExhausted, "not enough space on the disk of " + dir + ": " + std::to_string(needed) +
                                        " bytes are needed and " + std::to_string(free) + " are free"};
}

void make_ballast(io::Disk& disk, const std::string& dir, uint64_t bytes) {
  for (int piece = 0; piece < kPieces; ++piece) {
    const std::string path = piece_path(dir, piece);
    if (disk.exists(path)) continue;
    auto file = disk.open(path, io::OpenMode::kCreate);
    if (file.is_ok() && (*file)->reserve(bytes / kPieces).is_ok()) continue;
    [[maybe_unused]] Status gone = disk.remove(path);
    return;
  }
}

Status ensure_free_space(const io::World& world, const std::string& dir, uint64_t bytes) {
  bool given_up = false;
  for (int piece = kPieces - 1;; --piece) {
    ASSIGN_OR_RETURN(uint64_t free, world.disk->free_bytes(dir));
    if (free >= bytes) break;
    while (piece >= 0 && !world.disk->exists(piece_path(dir, piece))) --piece;
    if (piece < 0) return not_enough_space(dir, bytes, free);
    RETURN_IF_ERROR(world.disk->remove(piece_path(dir, piece)));
    given_up = true;
  }
  if (given_up)
    world.log->warn("the disk is almost full; released reserved disk space", {{"dir", dir}, {"needed-bytes", bytes}});
  return {};
}

}  // namespace fairlead::storage
