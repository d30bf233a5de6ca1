// Sinks that compute the SHA-256 of a stream and verify the checksum of an etcd snapshot. A snapshot is a multiple of
// 512 bytes followed by the SHA-256 of those bytes. Not thread-safe.
#pragma once

#include <openssl/evp.h>

#include <cstdint>
#include <memory>
#include <string>

#include "base/text.h"
#include "ctl/backup/store/sink.h"

namespace fairlead::backup {

constexpr size_t kSha256Bytes = 32;

class Sha256 {
 public:
  Sha256();
  void add(std::string_view bytes);
  std::string digest() const;  // the raw digest of the bytes added so far

 private:
  std::unique_ptr<EVP_MD_CTX, decltype(&EVP_MD_CTX_free)> context_;
};

// Forwards the stream and computes its size and hash.
class HashingSink : public Sink {
 public:
  explicit HashingSink(Sink& next) : next_(next) {}
  Status write(std::string_view bytes) override;
  Status finish() override { return next_.finish(); }

  uint64_t bytes() const { return bytes_; }
  std::string sha256() const { return encode_hex(sha_.digest()); }

 private:
  Sink& next_;
  Sha256 sha_;
  uint64_t bytes_ = 0;
};

// Like HashingSink, but finish() fails with kDamaged if the snapshot's trailing checksum does not match.
class SnapshotVerifier : public Sink {
 public:
  explicit SnapshotVerifier(Sink& next) : next_(next) {}
  Status write(std::string_view bytes) override;
  Status finish() override;

  uint64_t bytes() const { return bytes_; }
  const std::string& sha256() const { return sha256_; }  // valid only after finish()

 private:
  Sink& next_;
  Sha256 sha_;          // covers everything except tail_
  std::string tail_;    // the last 32 bytes, which may be the checksum
  std::string sha256_;  // in hexadecimal
  uint64_t bytes_ = 0;
};

}  // namespace fairlead::backup
