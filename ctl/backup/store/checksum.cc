#include "ctl/backup/store/checksum.h"

#include <array>

#include "base/backup_reason.h"
#include "base/text.h"
#include "base/units.h"

namespace fairlead::backup {
namespace {

constexpr uint64_t kPageBytesMin = 512;

}  // namespace

Sha256::Sha256() : context_(EVP_MD_CTX_new(), EVP_MD_CTX_free) {
  CHECK(context_ != nullptr && EVP_DigestInit_ex(context_.get(), EVP_sha256(), nullptr) == 1);
}

void Sha256::add(std::string_view bytes) { CHECK(EVP_DigestUpdate(context_.get(), bytes.data(), bytes.size()) == 1); }

std::string Sha256::digest() const {
  std::unique_ptr<EVP_MD_CTX, decltype(&EVP_MD_CTX_free)> copy(EVP_MD_CTX_new(), EVP_MD_CTX_free);
  std::array<unsigned char, EVP_MAX_MD_SIZE> out{};
  unsigned size = 0;
  CHECK(copy != nullptr && EVP_MD_CTX_copy_ex(copy.get(), context_.get()) == 1);
  CHECK(EVP_DigestFinal_ex(copy.get(), out.data(), &size) == 1 && size == kSha256Bytes);
  return {reinterpret_cast<const char*>(out.data()), size};
}

Status HashingSink::write(std::string_view bytes) {
  sha_.add(bytes);
  bytes_ += bytes.size();
  return next_.write(bytes);
}

Status SnapshotVerifier::write(std::string_view bytes) {
  bytes_ += bytes.size();
  if (bytes.size() >= kSha256Bytes) {
    sha_.add(tail_);
    sha_.add(bytes.substr(0, bytes.size() - kSha256Bytes));
    tail_.assign(bytes.substr(bytes.size() - kSha256Bytes));
  } else {
    tail_ += bytes;
    if (tail_.size() > kSha256Bytes) {
      sha_.add(std::string_view(tail_).substr(0, tail_.size() - kSha256Bytes));
      tail_.erase(0, tail_.size() - kSha256Bytes);
    }
  }
  return next_.write(bytes);
}

Status SnapshotVerifier::finish() {
  if (bytes_ % kPageBytesMin != kSha256Bytes)
    return failure(Reason::kDamaged,
                   "the snapshot is truncated: no trailing checksum after " + format_count(bytes_, "byte"));
  if (sha_.digest() != tail_) return failure(Reason::kDamaged, "the snapshot is damaged: checksum mismatch");
  sha_.add(tail_);
  sha256_ = encode_hex(sha_.digest());
  return next_.finish();
}

}  // namespace fairlead::backup
