// Tests compression and encryption: round trips, corruption and truncation.
#include <gtest/gtest.h>

#include <random>

#include "base/backup_reason.h"
#include "base/text.h"
#include "ctl/backup/format/cipher.h"
#include "ctl/backup/format/compress.h"
#include "ctl/backup/format/unpack.h"
#include "ctl/backup/store/checksum.h"

namespace fairlead::backup {
namespace {

class Collect : public Sink {
 public:
  Status write(std::string_view bytes) override {
    text += bytes;
    return {};
  }
  Status finish() override {
    finished = true;
    return {};
  }
  std::string text;
  bool finished = false;
};

// Writes in chunks of uneven size, as a network would deliver them.
Status feed(Sink& to, std::string_view bytes) {
  for (size_t size = 1; !bytes.empty(); size = size * 3 + 1) {
    const size_t some = std::min(size % 100'000, bytes.size());
    RETURN_IF_ERROR(to.write(bytes.substr(0, some)));
    bytes.remove_prefix(some);
  }
  return to.finish();
}

std::string noise(size_t size) {
  std::mt19937 random(7);
  std::string out(size, '\0');
  for (char& c : out) c = static_cast<char>(random());
  return out;
}

const Key kKey{std::string(32, 'k')};
const Key kOther{std::string(32, 'o')};

std::string sealed(const std::string& plain, const Key& key = kKey) {
  Collect out;
  EXPECT_TRUE(feed(*encrypt(key, out), plain).is_ok());
  EXPECT_TRUE(out.finished);
  return out.text;
}

// Returns the reason for the failure. On success it returns kError and sets `plain`.
Reason opened(const std::string& bytes, std::string* plain = nullptr, const Key& key = kKey) {
  Collect out;
  const Status status = feed(*decrypt(key, out), bytes);
  if (plain != nullptr) *plain = out.text;
  EXPECT_EQ(out.finished, status.is_ok());
  return status.is_ok() ? Reason::kError : reason_of(status);
}

TEST(Cipher, RoundTripsAnySize) {
  for (size_t size :
       {size_t{0}, size_t{1}, kChunkBytes - 1, kChunkBytes, kChunkBytes + 1, 2 * kChunkBytes, 3 * kChunkBytes + 5}) {
    const std::string plain = noise(size);
    std::string back;
    EXPECT_EQ(opened(sealed(plain), &back), Reason::kError) << size;
    EXPECT_TRUE(back == plain) << size;
  }
}

TEST(Cipher, TwoFilesShareNothing) { EXPECT_NE(sealed("same").substr(45), sealed("same").substr(45)); }

TEST(Cipher, EachChangedBitIsFound) {
  const std::string good = sealed("a secret");
  for (size_t at = 0; at < good.size(); at++) {
    std::string bad = good;
    bad[at] = static_cast<char>(bad[at] ^ 4);
    EXPECT_NE(opened(bad), Reason::kError) << at;
  }
}

TEST(Cipher, DetectsTruncationReorderingAndInsertion) {
  constexpr size_t kHeader = 45, kSealed = kChunkBytes + 16;
  const std::string good = sealed(noise(3 * kChunkBytes));
  ASSERT_EQ(good.size(), kHeader + 3 * kSealed);
  const std::string header = good.substr(0, kHeader), one = good.substr(kHeader, kSealed),
                    two = good.substr(kHeader + kSealed, kSealed), three = good.substr(kHeader + 2 * kSealed);
  EXPECT_EQ(opened(header + one + two + three), Reason::kError);
  EXPECT_EQ(opened(header + one + two), Reason::kDamaged);
  EXPECT_EQ(opened(header + one + three), Reason::kDamaged);
  EXPECT_EQ(opened(header + two + one + three), Reason::kDamaged);
  EXPECT_EQ(opened(good + "x"), Reason::kDamaged);
  EXPECT_EQ(opened(good + three), Reason::kDamaged);
  EXPECT_EQ(opened(good.substr(0, good.size() - 1)), Reason::kDamaged);
  EXPECT_EQ(opened(header), Reason::kDamaged);
  EXPECT_EQ(opened(header.substr(0, 20)), Reason::kDamaged);
  EXPECT_EQ(opened(""), Reason::kDamaged);
}

TEST(Cipher, ReportsAWrongKey) {
  Collect out;
  const Status status = feed(*decrypt(kOther, out), sealed("a secret"));
  EXPECT_EQ(reason_of(status), Reason::kWrongKey);
  EXPECT_NE(status.message().find(kKey.id_text()), std::string_view::npos) << status.message();
  EXPECT_NE(status.message().find(kOther.id_text()), std::string_view::npos) << status.message();
}

// RFC 5869, appendix A.1: the first 32 bytes.
TEST(Key, DerivationMatchesRfc5869) {
  std::string salt, info;
  for (char c = 0; c <= 0x0c; c++) salt += c;
  for (int c = 0xf0; c <= 0xf9; c++) info += static_cast<char>(c);
  EXPECT_EQ(encode_hex(derive_key(std::string(22, '\x0b'), salt, info)),
            "3cb25f25faacd57a90434f64d0362f2a2d2d0a90cf1a5a4c5db02d56ecc4c5bf");
}

TEST(Key, AcceptsRawHexAndBase64) {
  const std::string raw = noise(32);
  auto reads = [&](const std::string& text) {
    Result<Key> key = parse_key(text);
    return key.is_ok() && key->bytes == raw;
  };
  EXPECT_TRUE(reads(raw));
  EXPECT_TRUE(reads(encode_hex(raw)));
  EXPECT_TRUE(reads(encode_hex(raw) + "\r\n"));
  EXPECT_TRUE(reads(base64(raw)));
  EXPECT_TRUE(reads(base64(raw) + "\n"));
  EXPECT_TRUE(reads(base64url(raw)));
  for (const std::string& bad :
       {std::string(), std::string("password"), raw + "x", encode_hex(raw).substr(2), std::string(64, 'g')})
    EXPECT_EQ(reason_of(parse_key(bad).status()), Reason::kInvalidArgument) << bad;
}

TEST(Compress, RoundTripsAndDetectsTruncation) {
  for (const std::string& plain : {std::string(), std::string(3'000'000, 'a'), noise(600'000)}) {
    Collect packed, back;
    ASSERT_TRUE(feed(*compress_zstd(packed), plain).is_ok());
    ASSERT_TRUE(feed(*decompress_zstd(back), packed.text).is_ok());
    EXPECT_TRUE(back.text == plain);
    for (size_t size : {packed.text.size() - 1, packed.text.size() / 2, size_t{3}}) {
      Collect cut;
      EXPECT_EQ(reason_of(feed(*decompress_zstd(cut), packed.text.substr(0, size))), Reason::kDamaged);
      EXPECT_FALSE(cut.finished);
    }
  }
}

// The text `a snapshot`, compressed with gzip.
constexpr std::string_view kGzip(
    "\x1f\x8b\x08\x00\x00\x00\x00\x00\x02\xff\x4b\x54\x28\xce\x4b\x2c\x28\xce\xc8\x2f\x01\x00\xc7\x4f\x31\x16\x0a\x00"
    "\x00\x00",
    30);

TEST(Unpack, ReadsGzip) {
  Collect out;
  EXPECT_TRUE(feed(*unpack({}, out), kGzip).is_ok());
  EXPECT_EQ(out.text, "a snapshot");
  EXPECT_EQ(reason_of(feed(*unpack({}, out), kGzip.substr(0, 20))), Reason::kDamaged);
}

TEST(Unpack, DetectsLayersByMagicBytes) {
  const std::string plain = std::string(8, '\0') + noise(5000);
  Collect packed;
  ASSERT_TRUE(feed(*compress_zstd(packed), plain).is_ok());
  for (const std::string& in : {plain, packed.text, sealed(packed.text), sealed(plain)}) {
    Collect out;
    EXPECT_TRUE(feed(*unpack(kKey, out), in).is_ok());
    EXPECT_TRUE(out.text == plain);
    EXPECT_EQ(is_packed(in), in != plain);
  }
  Collect out;
  EXPECT_TRUE(feed(*unpack({}, out), "short").is_ok());
  EXPECT_EQ(out.text, "short");
  EXPECT_EQ(reason_of(feed(*unpack({}, out), sealed(plain))), Reason::kWrongKey);
}

TEST(Snapshot, RequiresItsChecksum) {
  const std::string pages = noise(1024);
  Sha256 sha;
  sha.add(pages);
  const std::string whole = pages + sha.digest();
  auto check = [](const std::string& text) {
    Collect out;
    SnapshotVerifier snapshot(out);
    const Status status = feed(snapshot, text);
    EXPECT_EQ(out.finished, status.is_ok());
    EXPECT_EQ(snapshot.bytes(), text.size());
    return status.is_ok() ? snapshot.sha256() : std::string(reason_name(reason_of(status)));
  };
  Sha256 all;
  all.add(whole);
  EXPECT_EQ(check(whole), encode_hex(all.digest()));
  EXPECT_EQ(check(pages), "Damaged");
  EXPECT_EQ(check(whole.substr(1)), "Damaged");
  EXPECT_EQ(check("x" + whole.substr(1)), "Damaged");
  EXPECT_EQ(check(""), "Damaged");
}

}  // namespace
}  // namespace fairlead::backup
