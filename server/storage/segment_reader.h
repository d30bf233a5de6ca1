// Reads one record segment. Opening reads header, footer and block table; everything read later is checked against its
// CRC. Damage is kDataLoss naming file and offset.
//
// Threads: const after open; reads may run on several workers at once. All calls block.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "base/bytes.h"
#include "base/status.h"
#include "server/io/io.h"
#include "server/mvcc/checkpoint.h"
#include "server/mvcc/record.h"
#include "server/storage/damage.h"
#include "server/storage/manifest.h"
#include "server/storage/segment_format.h"

namespace fairlead::storage {

class SegmentReader {
 public:
  // Refuses a file that is not the one `info` describes (kind, random id, size, counts, interval, hash).
  // `damages`, if given, is told of all that is found, now and by later reads.
  static Result<std::shared_ptr<const SegmentReader>> open(io::Disk& disk, const std::string& dir,
                                                           const SegmentInfo& info,
                                                           std::shared_ptr<Damages> damages = nullptr);
  ~SegmentReader();

  const SegmentInfo& info() const;
  Damages* damages() const;                                       // null: nobody is told
  Status damage(uint64_t offset, const std::string& what) const;  // found by who reads the records
  size_t block_count() const;
  Place block_first(size_t block) const;
  size_t block_of(Place place) const;  // the block that holds it, if any does
  // The records of a block, one after the other. If the block is compressed, `frame` is set to its stored form.
  Result<Bytes> read_block(size_t block, Bytes* frame = nullptr) const;

  // Key directory, in order of (key, position).
  class DirectoryCursor {
   public:
    virtual ~DirectoryCursor() = default;
    virtual Result<bool> next() = 0;           // false at the end
    virtual std::string_view key() const = 0;  // valid until the next call
    virtual const mvcc::RecordMeta& meta() const = 0;
  };
  std::unique_ptr<DirectoryCursor> directory() const;

  // Every byte: block CRCs, table, directory, hash.
  Status verify() const;
  // The checksums of the whole file in pieces of about `bytes`. Done when `offset` is the file's size.
  struct Verification {
    uint64_t offset = 0;
    Sha256Hasher hash;
  };
  Status verify_piece(Verification& progress, uint64_t bytes) const;
  void drop_cache() const;

 private:
  struct State;
  explicit SegmentReader(std::unique_ptr<State> state);
  std::unique_ptr<State> state_;
};

// Splits a block (or any run of records) without decoding them fully: length and position of the record in front.
struct RecordFrame {
  Place place;
  size_t size = 0;
};
Result<RecordFrame> record_frame(std::string_view in);

}  // namespace fairlead::storage
