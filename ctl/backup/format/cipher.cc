#include "ctl/backup/format/cipher.h"

#include <openssl/evp.h>
#include <openssl/rand.h>

#include <array>
#include <string>

#include "base/backup_reason.h"
#include "base/text.h"
#include "ctl/backup/store/checksum.h"

namespace fairlead::backup {
namespace {

constexpr char kVersion = 1;
constexpr size_t kSaltBytes = 32;
constexpr size_t kHeaderBytes = kCipherMagic.size() + 1 + kKeyIdBytes + kSaltBytes;
constexpr size_t kTagBytes = 16;
constexpr size_t kNonceBytes = 12;
constexpr std::string_view kInfo = "fairlead backup stream";

unsigned char* raw(std::string& s, size_t at = 0) { return reinterpret_cast<unsigned char*>(s.data()) + at; }
const unsigned char* raw(std::string_view s) { return reinterpret_cast<const unsigned char*>(s.data()); }

// AES-256-GCM with the key of one file.
class Chunks {
 public:
  // The whole header is the salt: a change of any of its bits gives another key.
  Chunks(const Key& key, std::string_view header)
      : key_(derive_key(key.bytes, header, kInfo)), context_(EVP_CIPHER_CTX_new(), EVP_CIPHER_CTX_free) {
    CHECK(context_ != nullptr);
  }

  std::string seal(std::string_view plain, bool last) {
    std::string out(plain.size() + kTagBytes, '\0');
    int size = 0, more = 0;
    const Nonce nonce = next_nonce(last);
    CHECK(EVP_EncryptInit_ex(context_.get(), EVP_aes_256_gcm(), nullptr, raw(std::string_view(key_)), nonce.data()) ==
          1);
    CHECK(EVP_EncryptUpdate(context_.get(), raw(out), &size, raw(plain), static_cast<int>(plain.size())) == 1);
    CHECK(EVP_EncryptFinal_ex(context_.get(), raw(out, size), &more) == 1);
    CHECK(EVP_CIPHER_CTX_ctrl(context_.get(), EVP_CTRL_GCM_GET_TAG, kTagBytes, raw(out, plain.size())) == 1);
    return out;
  }

  Result<std::string> open(std::string_view sealed, bool last) {
    const std::string where = "the encrypted data is damaged or truncated at chunk " + std::to_string(count_);
    if (sealed.size() < kTagBytes) return failure(Reason::kDamaged, where);
    std::string out(sealed.size() - kTagBytes, '\0');
    std::string tag(sealed.substr(out.size()));
    int size = 0, more = 0;
    const Nonce nonce = next_nonce(last);
    CHECK(EVP_DecryptInit_ex(context_.get(), EVP_aes_256_gcm(), nullptr, raw(std::string_view(key_)), nonce.data()) ==
          1);
    CHECK(EVP_DecryptUpdate(context_.get(), raw(out), &size, raw(sealed), static_cast<int>(out.size())) == 1);
    CHECK(EVP_CIPHER_CTX_ctrl(context_.get(), EVP_CTRL_GCM_SET_TAG, kTagBytes, raw(tag)) == 1);
    if (EVP_DecryptFinal_ex(context_.get(), raw(out, size), &more) != 1) return failure(Reason::kDamaged, where);
    return out;
  }

 private:
  using Nonce = std::array<unsigned char, kNonceBytes>;
  Nonce next_nonce(bool last) {
    Nonce nonce{};
    for (size_t i = 0; i < 8; i++) nonce[kNonceBytes - 2 - i] = static_cast<unsigned char>(count_ >> (8 * i));
    nonce[kNonceBytes - 1] = last ? 1 : 0;
    count_++;
    return nonce;
  }

  std::string key_;
  std::unique_ptr<EVP_CIPHER_CTX, decltype(&EVP_CIPHER_CTX_free)> context_;
  uint64_t count_ = 0;
};

// Splits a stream into chunks of `size` bytes. The last chunk is held back; it is empty only if the stream is.
class Chunker {
 public:
  explicit Chunker(size_t size) : size_(size) {}
  template <typename Each>
  Status add(std::string_view bytes, const Each& each) {
    while (!bytes.empty()) {
      if (rest_.size() == size_) {
        RETURN_IF_ERROR(each(std::string_view(rest_)));
        rest_.clear();
      }
      const size_t count = std::min(bytes.size(), size_ - rest_.size());
      rest_.append(bytes.substr(0, count));
      bytes.remove_prefix(count);
    }
    return {};
  }
  std::string_view last() const { return rest_; }

 private:
  size_t size_;
  std::string rest_;
};

class Encrypt : public Sink {
 public:
  Encrypt(const Key& key, Sink& next) : next_(next), header_(kCipherMagic), chunker_(kChunkBytes) {
    std::string salt(kSaltBytes, '\0');
    CHECK(RAND_bytes(raw(salt), kSaltBytes) == 1);
    header_ += kVersion + key.id() + salt;
    chunks_ = std::make_unique<Chunks>(key, header_);
  }
  Status write(std::string_view bytes) override {
    RETURN_IF_ERROR(begin());
    return chunker_.add(bytes, [&](std::string_view chunk) { return next_.write(chunks_->seal(chunk, false)); });
  }
  Status finish() override {
    RETURN_IF_ERROR(begin());
    RETURN_IF_ERROR(next_.write(chunks_->seal(chunker_.last(), true)));
    return next_.finish();
  }

 private:
  Status begin() { return std::exchange(begun_, true) ? Status() : next_.write(header_); }

  Sink& next_;
  std::string header_;
  Chunker chunker_;
  std::unique_ptr<Chunks> chunks_;
  bool begun_ = false;
};

class Decrypt : public Sink {
 public:
  Decrypt(const Key& key, Sink& next) : next_(next), key_(key), chunker_(kChunkBytes + kTagBytes) {}
  Status write(std::string_view bytes) override {
    if (!chunks_) {
      const size_t count = std::min(bytes.size(), kHeaderBytes - header_.size());
      header_.append(bytes.substr(0, count));
      bytes.remove_prefix(count);
      if (header_.size() < kHeaderBytes) return {};
      RETURN_IF_ERROR(begin());
    }
    return chunker_.add(bytes, [&](std::string_view chunk) { return decrypt_chunk(chunk, false); });
  }
  Status finish() override {
    if (!chunks_) return failure(Reason::kDamaged, "the encrypted data has a truncated header");
    RETURN_IF_ERROR(decrypt_chunk(chunker_.last(), true));
    return next_.finish();
  }

 private:
  Status begin() {
    if (!header_.starts_with(kCipherMagic)) return failure(Reason::kDamaged, "the data is not an encrypted backup");
    if (header_[kCipherMagic.size()] != kVersion)
      return failure(Reason::kDamaged,
                     "unknown encryption format version: the data is damaged, or a newer fairleadctl wrote it");
    const std::string id = header_.substr(kCipherMagic.size() + 1, kKeyIdBytes);
    const std::optional<Key> key = key_.find(id);
    if (!key)
      return failure(Reason::kWrongKey, "the backup is encrypted with key " + encode_hex(id) +
                                            ", but the given key is " + key_.id_text() +
                                            ": pass the matching key with --encryption-key-file");
    chunks_ = std::make_unique<Chunks>(*key, header_);
    return {};
  }
  Status decrypt_chunk(std::string_view chunk, bool last) {
    ASSIGN_OR_RETURN(const std::string plain, chunks_->open(chunk, last));
    return plain.empty() ? Status() : next_.write(plain);
  }

  Sink& next_;
  Key key_;
  std::string header_;
  Chunker chunker_;
  std::unique_ptr<Chunks> chunks_;
};

}  // namespace

std::unique_ptr<Sink> encrypt(const Key& key, Sink& next) { return std::make_unique<Encrypt>(key, next); }
std::unique_ptr<Sink> decrypt(const Key& key, Sink& next) { return std::make_unique<Decrypt>(key, next); }

}  // namespace fairlead::backup
