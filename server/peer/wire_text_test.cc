#include "server/peer/wire_text.h"

#include <gtest/gtest.h>

namespace fairlead::peer {

TEST(WireText, ConvertsInBothDirections) {
  for (const auto& [shown, wire] :
       {std::pair("member a is not yet in the peer's member list", "member a is not known here (yet)"),
        {"this log has no such term; the other log has term 3", "here no such term; there term 3"},
        {"any other text", "any other text"}}) {
    EXPECT_EQ(to_wire_text(shown), wire);
    EXPECT_EQ(from_wire_text(wire), shown);
  }
}

}  // namespace fairlead::peer
