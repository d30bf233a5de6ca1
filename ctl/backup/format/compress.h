// Stream filters that compress and decompress zstd (RFC 8878), and decompress gzip and zlib (RFC 1952, 1950). Each
// writes its output to `next`. Memory is bounded by zstd's default window limit of 128 MiB. Not thread-safe.
#pragma once

#include <memory>

#include "ctl/backup/store/sink.h"

namespace fairlead::backup {

std::unique_ptr<Sink> compress_zstd(Sink& next);
// These sinks fail with kDamaged on corrupt or truncated input.
std::unique_ptr<Sink> decompress_zstd(Sink& next);
std::unique_ptr<Sink> decompress_zlib(Sink& next);

}  // namespace fairlead::backup
