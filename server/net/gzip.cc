#include "server/net/gzip.h"

#include <zlib.h>

#include <algorithm>
#include <string>

#include "base/check.h"

namespace fairlead::net {
namespace {

constexpr int kGzipWindow = 15 + 16;  // adding 16 selects the gzip format
constexpr size_t kFirstBytes = 4096;

// Allocating a zlib stream costs more than processing a small message, so each thread reuses one.
struct Inflater {
  Inflater() { CHECK(inflateInit2(&z, kGzipWindow) == Z_OK, "out of memory"); }
  ~Inflater() { inflateEnd(&z); }
  z_stream z{};
};
struct Deflater {
  // Use the fastest level, because this may run on the event loop.
  Deflater() {
    CHECK(deflateInit2(&z, Z_BEST_SPEED, Z_DEFLATED, kGzipWindow, 8, Z_DEFAULT_STRATEGY) == Z_OK, "out of memory");
  }
  ~Deflater() { deflateEnd(&z); }
  z_stream z{};
};

Bytef* bytes_of(const char* data) { return reinterpret_cast<Bytef*>(const_cast<char*>(data)); }

}  // namespace

Result<Bytes> gunzip(std::string_view compressed, size_t bytes_max) {
  static thread_local Inflater inflater;
  z_stream& z = inflater.z;
  inflateReset(&z);
  z.next_in = bytes_of(compressed.data());
  z.avail_in = static_cast<uInt>(compressed.size());
  std::string out;
  size_t size = 0;
  for (int result = Z_OK; result != Z_STREAM_END || z.avail_in > 0;) {
    if (result == Z_STREAM_END) inflateReset(&z);  // a file may have several members
    if (size == out.size()) out.resize(std::min(std::max(2 * size, kFirstBytes), bytes_max + 1));
    z.next_out = bytes_of(out.data() + size);
    z.avail_out = static_cast<uInt>(out.size() - size);
    result = inflate(&z, Z_NO_FLUSH);
    size = out.size() - z.avail_out;
    if (size > bytes_max)
      return Status(Code::kResourceExhausted, "grpc: received message after decompression larger than max (" +
                                                  std::to_string(size) + " vs. " + std::to_string(bytes_max) + ")");
    if (result == Z_OK && (z.avail_in > 0 || z.avail_out == 0)) continue;
    if (result != Z_STREAM_END)
      return internal_error("grpc: failed to decompress the received message: " +
                            std::string(result == Z_DATA_ERROR && z.msg ? z.msg : "unexpected EOF"));
  }
  out.erase(size);
  return Bytes::take(std::move(out));
}

Bytes gzip(std::span<const Bytes> parts) {
  static thread_local Deflater deflater;
  z_stream& z = deflater.z;
  deflateReset(&z);
  size_t size = 0;
  for (const Bytes& part : parts) size += part.size();
  std::string out(deflateBound(&z, size), '\0');
  z.next_out = bytes_of(out.data());
  z.avail_out = static_cast<uInt>(out.size());
  for (const Bytes& part : parts) {
    z.next_in = bytes_of(part.data());
    z.avail_in = static_cast<uInt>(part.size());
    CHECK(part.empty() || deflate(&z, Z_NO_FLUSH) == Z_OK, "gzip output buffer is too small");
  }
  CHECK(deflate(&z, Z_FINISH) == Z_STREAM_END, "gzip output buffer is too small");
  out.erase(out.size() - z.avail_out);
  return Bytes::take(std::move(out));
}

}  // namespace fairlead::net
