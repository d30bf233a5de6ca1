#include "ctl/backup/format/unpack.h"

#include <string>
#include <utility>

#include "base/backup_reason.h"
#include "ctl/backup/format/cipher.h"
#include "ctl/backup/format/compress.h"

namespace fairlead::backup {
namespace {

constexpr size_t kMagicBytes = kCipherMagic.size();  // the longest
constexpr int kLayersMax = 4;

// A plain snapshot starts with page number 0 (eight zero bytes), so it matches none of these.
bool is_zstd(std::string_view head) { return head.starts_with("\x28\xb5\x2f\xfd"); }
bool is_zlib(std::string_view head) {
  return head.starts_with("\x1f\x8b") || head.starts_with("\x78\x01") || head.starts_with("\x78\x5e") ||
         head.starts_with("\x78\x9c") || head.starts_with("\x78\xda");
}

class Unpack : public Sink {
 public:
  Unpack(std::optional<Key> key, Sink& next, int layers) : key_(std::move(key)), next_(next), layers_(layers) {}
  Status write(std::string_view bytes) override {
    if (out_) return out_->write(bytes);
    head_ += bytes;
    return head_.size() < kMagicBytes ? Status() : begin();
  }
  Status finish() override {
    if (!out_) RETURN_IF_ERROR(begin());
    return out_->finish();
  }

 private:
  Status begin() {
    const bool encrypted = head_.starts_with(kCipherMagic);
    if (encrypted && !key_)
      return failure(Reason::kWrongKey, "the backup is encrypted: pass its key with --encryption-key-file");
    out_ = &next_;
    if (encrypted || is_zstd(head_) || is_zlib(head_)) {
      if (layers_ == 0) return failure(Reason::kDamaged, "the backup has too many nested layers of compression");
      inner_ = std::make_unique<Unpack>(key_, next_, layers_ - 1);
      layer_ = encrypted        ? decrypt(*key_, *inner_)
               : is_zstd(head_) ? decompress_zstd(*inner_)
                                : decompress_zlib(*inner_);
      out_ = layer_.get();
    }
    return out_->write(std::exchange(head_, {}));
  }

  std::optional<Key> key_;
  Sink& next_;
  int layers_;
  std::string head_;
  std::unique_ptr<Sink> inner_, layer_;
  Sink* out_ = nullptr;  // once the first bytes are known
};

}  // namespace

bool is_packed(std::string_view head) { return head.starts_with(kCipherMagic) || is_zstd(head) || is_zlib(head); }

std::unique_ptr<Sink> unpack(std::optional<Key> key, Sink& next) {
  return std::make_unique<Unpack>(std::move(key), next, kLayersMax);
}

}  // namespace fairlead::backup
