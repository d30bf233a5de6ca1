// Compression of segment blocks with zstd (docs/formats/segments.md). Each block is one independent frame.
//
// Threads: a BlockCompressor is used by one thread at a time; decompress_block() may be called from any thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include <zstd.h>

#include "base/bytes.h"

namespace fairlead::storage {

// Larger blocks are stored uncompressed. This bounds the memory that a frame can make a reader allocate.
constexpr size_t kDecompressedBytesMax = 16 << 20;

// Processes consecutive blocks. While they do not compress, it examines exponentially fewer of them.
class BlockCompressor {
 public:
  // Estimates from a sample whether the block compresses. Returns false for blocks that the back-off skips.
  bool probe(std::string_view block);
  // Returns a frame that is valid until the next call, or nothing if the block should be stored as it is.
  std::optional<std::string_view> compress(std::string_view block);
  uint64_t bytes_examined() const { return bytes_examined_; }  // the total input to zstd

 private:
  std::optional<std::string_view> attempt(std::string_view data, int level, size_t percent_max);

  std::unique_ptr<ZSTD_CCtx, size_t (*)(ZSTD_CCtx*)> context_{nullptr, ZSTD_freeCCtx};
  std::string frame_;
  bool probing_ = true;  // blocks are compressed only after a successful probe
  size_t skip_ = 0;      // blocks until the next probe
  size_t next_skip_ = 0;
  uint64_t bytes_examined_ = 0;
};

// Returns nothing unless `frame` is exactly one valid frame that declares 1 to kDecompressedBytesMax bytes of content.
std::optional<Bytes> decompress_block(std::string_view frame);

}  // namespace fairlead::storage
