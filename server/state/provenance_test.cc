#include "server/state/provenance.h"

#include <gtest/gtest.h>

namespace fairlead::state {
namespace {

TEST(Provenance, TheEncodingIsStable) {
  const Provenance provenance{{{7, Origin::kCreated, 0, 0, 1}, {8, Origin::kRestore, 5, 300, 2}}, 9, 5};
  const std::string bytes("\x09\x05\x00\x07\x01\x00\x00\x01\x08\x02\x05\xac\x02\x02", 14);
  EXPECT_EQ(encode_provenance(provenance), bytes);
  EXPECT_EQ(decode_provenance(bytes)->ancestry, provenance.ancestry);
  EXPECT_EQ(decode_provenance(bytes)->restored_hash, 9U);
  EXPECT_EQ(decode_provenance(bytes.substr(0, 13)).code(), Code::kDataLoss);
}

TEST(Readers, AreLimitedInNumberAndAge) {
  Readers readers;
  for (size_t i = 0; i <= kReadersMax; ++i) add_reader(readers, std::to_string(i), static_cast<int64_t>(i));
  EXPECT_EQ(readers.size(), kReadersMax);
  EXPECT_FALSE(readers.contains("0"));
  EXPECT_EQ(*decode_readers(encode_readers(readers)), readers);
  add_reader(readers, "late", kReaderRetentionMs + static_cast<int64_t>(kReadersMax));
  EXPECT_EQ(readers.size(), 2U);
}

}  // namespace
}  // namespace fairlead::state
