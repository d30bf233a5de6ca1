#include "ctl/backup/format/compress.h"

#include <zlib.h>
#include <zstd.h>

#include <string>

#include "base/backup_reason.h"

namespace fairlead::backup {
namespace {

constexpr int kLevel = 3;  // zstd's own default: a snapshot shrinks about as fast as a member sends it
constexpr size_t kBufferBytes = 256 << 10;

Status damaged(const std::string& why) { return failure(Reason::kDamaged, "the compressed data is damaged: " + why); }

class ZstdCompress : public Sink {
 public:
  explicit ZstdCompress(Sink& next)
      : next_(next), context_(ZSTD_createCCtx(), ZSTD_freeCCtx), buffer_(kBufferBytes, '\0') {
    CHECK(context_ != nullptr);
    CHECK(ZSTD_isError(ZSTD_CCtx_setParameter(context_.get(), ZSTD_c_compressionLevel, kLevel)) == 0);
    CHECK(ZSTD_isError(ZSTD_CCtx_setParameter(context_.get(), ZSTD_c_checksumFlag, 1)) == 0);
  }
  Status write(std::string_view bytes) override { return run(bytes, ZSTD_e_continue); }
  Status finish() override {
    RETURN_IF_ERROR(run({}, ZSTD_e_end));
    return next_.finish();
  }

 private:
  Status run(std::string_view bytes, ZSTD_EndDirective mode) {
    ZSTD_inBuffer in{bytes.data(), bytes.size(), 0};
    for (;;) {
      ZSTD_outBuffer out{buffer_.data(), buffer_.size(), 0};
      const size_t left = ZSTD_compressStream2(context_.get(), &out, &in, mode);
      if (ZSTD_isError(left) != 0) return failure(Reason::kError, std::string("zstd: ") + ZSTD_getErrorName(left));
      if (out.pos > 0) RETURN_IF_ERROR(next_.write({buffer_.data(), out.pos}));
      if (mode == ZSTD_e_end ? left == 0 : in.pos == in.size) return {};
    }
  }

  Sink& next_;
  std::unique_ptr<ZSTD_CCtx, decltype(&ZSTD_freeCCtx)> context_;
  std::string buffer_;
};

class ZstdDecompress : public Sink {
 public:
  explicit ZstdDecompress(Sink& next)
      : next_(next), context_(ZSTD_createDCtx(), ZSTD_freeDCtx), buffer_(kBufferBytes, '\0') {
    CHECK(context_ != nullptr);
  }
  Status write(std::string_view bytes) override {
    ZSTD_inBuffer in{bytes.data(), bytes.size(), 0};
    bool full = false;  // after a full output buffer, more output may be pending
    while (in.pos < in.size || full) {
      ZSTD_outBuffer out{buffer_.data(), buffer_.size(), 0};
      const size_t left = ZSTD_decompressStream(context_.get(), &out, &in);
      if (ZSTD_isError(left) != 0) return damaged(ZSTD_getErrorName(left));
      if (out.pos > 0) RETURN_IF_ERROR(next_.write({buffer_.data(), out.pos}));
      complete_ = left == 0;
      full = out.pos == out.size && !complete_;
    }
    return {};
  }
  Status finish() override { return complete_ ? next_.finish() : damaged("unexpected end of input"); }

 private:
  Sink& next_;
  std::unique_ptr<ZSTD_DCtx, decltype(&ZSTD_freeDCtx)> context_;
  std::string buffer_;
  bool complete_ = false;  // a frame has ended, and none has begun since
};

class ZlibDecompress : public Sink {
 public:
  explicit ZlibDecompress(Sink& next) : next_(next), buffer_(kBufferBytes, '\0') {
    constexpr int kEitherHeader = 32;
    CHECK(inflateInit2(&stream_, MAX_WBITS + kEitherHeader) == Z_OK);
  }
  ~ZlibDecompress() override { inflateEnd(&stream_); }
  Status write(std::string_view bytes) override {
    stream_.next_in = reinterpret_cast<Bytef*>(const_cast<char*>(bytes.data()));
    stream_.avail_in = static_cast<uInt>(bytes.size());
    bool full = false;
    while (stream_.avail_in > 0 || full) {
      if (complete_ && inflateReset(&stream_) != Z_OK)
        return damaged("cannot read the next of several concatenated gzip streams");
      stream_.next_out = reinterpret_cast<Bytef*>(buffer_.data());
      stream_.avail_out = static_cast<uInt>(buffer_.size());
      const int code = inflate(&stream_, Z_NO_FLUSH);
      if (code != Z_OK && code != Z_STREAM_END && code != Z_BUF_ERROR)
        return damaged(stream_.msg != nullptr ? stream_.msg : "invalid gzip or zlib stream");
      const size_t made = buffer_.size() - stream_.avail_out;
      if (made > 0) RETURN_IF_ERROR(next_.write({buffer_.data(), made}));
      complete_ = code == Z_STREAM_END;
      full = stream_.avail_out == 0 && !complete_;
    }
    return {};
  }
  Status finish() override { return complete_ ? next_.finish() : damaged("unexpected end of input"); }

 private:
  Sink& next_;
  z_stream stream_{};
  std::string buffer_;
  bool complete_ = false;
};

}  // namespace

std::unique_ptr<Sink> compress_zstd(Sink& next) { return std::make_unique<ZstdCompress>(next); }
std::unique_ptr<Sink> decompress_zstd(Sink& next) { return std::make_unique<ZstdDecompress>(next); }
std::unique_ptr<Sink> decompress_zlib(Sink& next) { return std::make_unique<ZlibDecompress>(next); }

}  // namespace fairlead::backup
