#include "server/storage/scrubber.h"

#include <algorithm>
#include <string>

#include "server/storage/store_core.h"

namespace fairlead::storage {

struct Scrubber::File {
  File(uint64_t its_number, uint64_t its_size) : number(its_number), size(its_size) {}

  // Runs on a worker. Returns kAborted if the file is no longer in the list.
  Status read_piece(io::Disk& disk, const std::string& dir, const SegmentList& list, uint64_t bytes) {
    for (const SegmentList::Segment& segment : list.segments) {
      if (segment.info.number != number) continue;
      if (progress.offset == 0) segment.reader->drop_cache();
      return segment.reader->verify_piece(progress, bytes);
    }
    for (const SegmentList::DeadFile& dead : list.dead_files) {
      if (dead.info.number != number || list.segments.empty()) continue;
      return read_dead_lists(disk, dir + "/" + dead_file_name(number), dead.info.hash, bytes,
                             *list.segments.front().reader->damages());
    }
    return {Code::kAborted, "the file is no longer in use"};
  }

  Status read_dead_lists(io::Disk& disk, const std::string& path, const Sha256& hash, uint64_t bytes,
                         Damages& damages) {
    auto damage = [&](uint64_t offset, const std::string& what) {
      damages.report(path, offset, what);
      return data_loss(what);
    };
    // Running out of file descriptors must not be reported as damage.
    if (!disk.exists(path)) return damage(0, "the file is missing");
    ASSIGN_OR_RETURN(const auto file, disk.open(path, io::OpenMode::kRead));
    if (progress.offset == 0) file->drop_cache();
    std::string piece(std::min(bytes, size - progress.offset), '\0');
    const Result<size_t> got = file->read_at(progress.offset, piece);
    if (!got.is_ok()) return damage(progress.offset, "cannot read (" + std::string(got.status().message()) + ")");
    if (*got != piece.size()) return damage(progress.offset + *got, "unexpected end of file");
    progress.hash.add(piece);
    progress.offset += piece.size();
    if (progress.offset == size && progress.hash.finish() != hash) return damage(0, "file hash mismatch");
    return {};
  }

  const uint64_t number, size;
  SegmentReader::Verification progress;
  Status status;  // result of the last read
};

void Scrubber::start() {
  if (options_.interval > 0) after(std::min(options_.interval, kFirstScrub), &Scrubber::begin_pass);
}

void Scrubber::after(io::Nanos delay, void (Scrubber::*step)()) {
  world_.loop->add_timer(world_.loop->now() + delay, lifetime_.guard([this, step] { (this->*step)(); }));
}

void Scrubber::begin_pass() {
  const SharedManifest& manifest = store_.pin_manifest();
  for (const SegmentInfo& info : manifest.segments)
    files_.push_back(std::make_shared<File>(info.number, info.size_bytes));
  for (const DeadFileInfo& info : manifest.dead_files)
    files_.push_back(std::make_shared<File>(info.number, info.size_bytes));
  for (const auto& file : files_) stats_.bytes_remaining += file->size;
  read_piece();
}

void Scrubber::read_piece() {
  if (files_.empty()) {
    ++stats_.passes;
    return after(options_.interval, &Scrubber::begin_pass);
  }
  const std::shared_ptr<File> file = files_.front();
  auto work = [file, disk = world_.disk, dir = store_.dir(), pin = store_.pin(), bytes = options_.piece_bytes] {
    file->status = file->read_piece(*disk, dir, *pin, bytes);
  };
  world_.workers->run_background(std::move(work),
                                 lifetime_.guard([this, from = file->progress.offset] { on_piece(from); }));
}

void Scrubber::on_piece(uint64_t from) {
  const std::shared_ptr<File> file = files_.front();
  const uint64_t read = file->progress.offset - from;
  const Code code = file->status.code();
  stats_.bytes_read += read;
  // One damaged place is enough to have the file replaced.
  stats_.bytes_remaining -= code == Code::kOk ? read : file->size - from;
  if (code != Code::kOk || file->progress.offset == file->size) files_.pop_front();
  if (code != Code::kOk && code != Code::kDataLoss && code != Code::kAborted)
    world_.log->warn("failed to verify a data file; skipping it until the next background integrity check",
                     {{"error", file->status.message()}});
  after(static_cast<io::Nanos>(read * io::kSecond / options_.bytes_per_second), &Scrubber::read_piece);
}

}  // namespace fairlead::storage
