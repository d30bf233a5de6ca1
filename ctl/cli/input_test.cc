#include "ctl/cli/input.h"

#include <gtest/gtest.h>

#include <sstream>

namespace fairlead::ctl {
namespace {

std::string lines_of(const std::string& bytes, bool* unterminated = nullptr) {
  std::istringstream in(bytes);
  LineReader reader(in);
  std::string out;
  for (std::string line; reader.next(line);) out += "[" + line + "]";
  if (unterminated) *unterminated = reader.unterminated();
  return out;
}

std::string wide(const std::string& text, bool big) {
  std::string out = big ? "\xfe\xff" : "\xff\xfe";
  for (char c : text) out += big ? std::string{'\0', c} : std::string{c, '\0'};
  return out;
}

TEST(Input, ReadsAllEncodings) {
  const std::string wanted = "[secret][][ b]";
  EXPECT_EQ(lines_of("secret\n\n b\n"), wanted);
  EXPECT_EQ(lines_of("\xef\xbb\xbfsecret\r\n\r\n b\r\n"), wanted);
  for (bool big : {false, true}) {
    EXPECT_EQ(lines_of(wide("secret\n\n b\n", big)), wanted);
    EXPECT_EQ(lines_of(wide("secret\r\n\r\n b\r\n", big)), wanted);
  }
  EXPECT_EQ(lines_of("\xff\n"), "[\xff]");
  EXPECT_EQ(lines_of(""), "");
}

TEST(Input, DetectsAnUnterminatedLastLine) {
  for (const std::string& end : {std::string(), std::string("\n")}) {
    bool unterminated = false;
    EXPECT_EQ(lines_of("a\nb" + end, &unterminated), "[a][b]");
    EXPECT_EQ(unterminated, end.empty());
    EXPECT_EQ(lines_of(wide("a\nb" + end, false), &unterminated), "[a][b]");
    EXPECT_EQ(unterminated, end.empty());
  }
}

}  // namespace
}  // namespace fairlead::ctl
