// Tests receiving a snapshot in several attempts. store_test.cc covers complete transfers and crashes.
#include <gtest/gtest.h>

#include "server/storage/testing/store_model.h"

namespace fairlead::storage {
namespace {

using namespace testing;

TEST(Receiver, APartialFileResumesUnderANewerManifest) {
  FakeDisk here, there;
  Model m;
  Member from(&here), to(&there);
  ASSERT_TRUE(from.checkpoint(m, step(m, 40, 0)).is_ok());
  auto copy_piece = [&](Receiver& receiver, size_t bytes) {
    from.store->read_file(from.store->snapshot(), 0, receiver.received(0), bytes, [&](Result<Bytes> piece) {
      receiver.write(0, *piece, [](const Status& s) { EXPECT_EQ(s, Status()); });
    });
    from.process.pump();
    to.process.pump();
  };
  auto earlier = to.store->receive(from.store->snapshot().manifest);
  ASSERT_TRUE(earlier.is_ok());
  copy_piece(**earlier, 100);
  ASSERT_TRUE(from.checkpoint(m, step(m, 5, 9)).is_ok());
  auto receiver = to.store->receive(from.store->snapshot().manifest, std::move(*earlier));
  ASSERT_TRUE(receiver.is_ok());
  EXPECT_EQ((*receiver)->received(0), 100u);
  copy_piece(**receiver, 1 << 20);
  EXPECT_EQ((*receiver)->received(0), (*receiver)->file_size(0)) << "and its hash is right";
}

}  // namespace
}  // namespace fairlead::storage
