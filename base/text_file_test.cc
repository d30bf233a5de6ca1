#include "base/text_file.h"

#include <gtest/gtest.h>

namespace fairlead {
namespace {

TEST(TextFile, NormalizesEncodingAndLineEndings) {
  const std::string plain = "name: m1\n# \xc3\xa9 \xf0\x9f\x94\x91\n";
  EXPECT_EQ(plain_text(plain), plain);
  EXPECT_EQ(plain_text("\xef\xbb\xbf" + plain), plain);
  EXPECT_EQ(plain_text("a\r\nb\rc\r\n"), "a\nb\nc\n");
  const std::u16string wide = u"name: m1\r\n# \u00e9 \U0001f511\r\n";
  for (bool big : {false, true}) {
    std::string bytes;
    for (char16_t unit : wide)
      for (int shift : {big ? 8 : 0, big ? 0 : 8}) bytes.push_back(static_cast<char>(unit >> shift));
    EXPECT_EQ(plain_text(bytes), plain) << big;
    EXPECT_EQ(plain_text((big ? "\xfe\xff" : "\xff\xfe") + bytes), plain) << big;
  }
  EXPECT_EQ(plain_text(std::string_view("\xff\xfe\x00\xd8", 4)), "\xef\xbf\xbd");  // half of a pair
  EXPECT_EQ(plain_text(""), "");
  EXPECT_EQ(plain_text("\xff\xfe"), "");
}

TEST(TextFile, RemovesEnclosingTypographicQuotes) {
  for (const char* quoted : {"“a b”", "„a b“", "„a b”", "«a b»"}) EXPECT_EQ(without_typographic_quotes(quoted), "a b");
  for (const char* other : {"a “b”", "“a", "\"a\"", "“", ""}) EXPECT_EQ(without_typographic_quotes(other), other);
}

}  // namespace
}  // namespace fairlead
