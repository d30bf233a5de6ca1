#include "server/storage/block_codec.h"

#include <algorithm>
#include <utility>

#include "base/check.h"

namespace fairlead::storage {

namespace {
constexpr int kZstdLevel = 1;
constexpr size_t kFramePercentMax = 70;  // a smaller saving does not justify decompressing on every read
// Negative levels do not entropy-code literals, so random data fails the probe even if it is in hex or base64.
constexpr int kProbeLevel = -1;
constexpr size_t kProbePercentMax = 75;
constexpr size_t kProbeBytes = 16 << 10;
constexpr size_t kSkippedBlocksMax = 127;
}  // namespace

std::optional<std::string_view> BlockCompressor::attempt(std::string_view data, int level, size_t percent_max) {
  if (!context_) context_.reset(ZSTD_createCCtx());
  CHECK(context_ != nullptr, "out of memory");
  frame_.resize(std::max(frame_.size(), ZSTD_compressBound(data.size())));
  bytes_examined_ += data.size();
  const size_t size = ZSTD_compressCCtx(context_.get(), frame_.data(), frame_.size(), data.data(), data.size(), level);
  if (!ZSTD_isError(size) && size * 100 <= data.size() * percent_max) return std::string_view(frame_.data(), size);
  // A single failure skips nothing, since compressible and incompressible values may alternate.
  skip_ = std::exchange(next_skip_, std::min(2 * next_skip_ + 1, kSkippedBlocksMax));
  if (skip_ > 0) probing_ = true;
  return std::nullopt;
}

bool BlockCompressor::probe(std::string_view block) {
  if (skip_ > 0) {
    --skip_;
    return false;
  }
  const size_t size = std::min(block.size(), kProbeBytes);
  return attempt(block.substr((block.size() - size) / 2, size), kProbeLevel, kProbePercentMax).has_value();
}

std::optional<std::string_view> BlockCompressor::compress(std::string_view block) {
  if (block.size() > kDecompressedBytesMax || (probing_ && !probe(block))) return std::nullopt;
  const std::optional<std::string_view> frame = attempt(block, kZstdLevel, kFramePercentMax);
  if (frame) {
    probing_ = false;
    next_skip_ = 0;
  }
  return frame;
}

std::optional<Bytes> decompress_block(std::string_view frame) {
  // zstd reports an error or an unknown size as a very large number.
  const uint64_t size = ZSTD_getFrameContentSize(frame.data(), frame.size());
  if (size == 0 || size > kDecompressedBytesMax) return std::nullopt;
  if (ZSTD_findFrameCompressedSize(frame.data(), frame.size()) != frame.size()) return std::nullopt;
  thread_local const std::unique_ptr<ZSTD_DCtx, size_t (*)(ZSTD_DCtx*)> context(ZSTD_createDCtx(), ZSTD_freeDCtx);
  CHECK(context != nullptr, "out of memory");
  BytesBuilder block(size);
  if (ZSTD_decompressDCtx(context.get(), block.data(), size, frame.data(), frame.size()) != size) return std::nullopt;
  return std::move(block).finish(size);
}

}  // namespace fairlead::storage
