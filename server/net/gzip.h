// Compresses and decompresses gRPC messages with gzip (RFC 1952). The only state is a per-thread zlib stream.
#pragma once

#include <span>
#include <string_view>

#include "base/bytes.h"
#include "base/status.h"

namespace fairlead::net {

constexpr std::string_view kGzip = "gzip";

// Returns kResourceExhausted if the output would exceed `bytes_max`, and kInternal if the input is not valid gzip. The
// error messages match grpc-go.
Result<Bytes> gunzip(std::string_view compressed, size_t bytes_max);
Bytes gzip(std::span<const Bytes> parts);

}  // namespace fairlead::net
