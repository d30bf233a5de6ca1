#include "server/storage/overlay.h"

#include <gtest/gtest.h>

#include "server/storage/testing/fake_world.h"

namespace fairlead::storage {
namespace {

using testing::FakeDisk;
using testing::FakeProcess;

std::string content(io::Disk& disk, const std::string& path) {
  auto file = disk.open(path, io::OpenMode::kRead);
  if (!file.is_ok()) return "(none)";
  std::string out(*(*file)->size() + 10, '\0');
  out.resize(*(*file)->read_at(0, out));
  return out;
}

class OverlayTest : public ::testing::Test {
 protected:
  void SetUp() override {
    ASSERT_TRUE(base.make_dirs("/d").is_ok());
    for (const char* name : {"/d/a", "/d/b", "/d/c"})
      ASSERT_TRUE((*base.open(name, io::OpenMode::kCreate))->write_at(0, std::string("0123456789") + name).is_ok());
    before = base.mutations;
  }
  void TearDown() override { EXPECT_EQ(base.mutations, before) << "the disk below has changed"; }
  std::unique_ptr<io::File> open(const std::string& path, io::OpenMode mode) {
    auto file = disk.open(path, mode);
    EXPECT_TRUE(file.is_ok()) << file.status().to_string();
    return *std::move(file);
  }

  uint64_t before = 0;
  FakeDisk base;
  FakeProcess process{&base};
  Overlay disk{base, process};
};

TEST_F(OverlayTest, WritesDoNotReachTheDisk) {
  auto a = open("/d/a", io::OpenMode::kReadWrite);
  ASSERT_TRUE(a->truncate(4).is_ok());
  EXPECT_EQ(content(disk, "/d/a"), "0123");
  ASSERT_TRUE(a->reserve(6).is_ok());
  EXPECT_EQ(content(disk, "/d/a"), std::string("0123\0\0", 6)) << "what was cut off does not come back";
  ASSERT_TRUE(a->write_at(5, "xyz").is_ok());
  EXPECT_EQ(content(disk, "/d/a"), std::string("0123\0xyz", 8));
  ASSERT_TRUE(open("/d/b", io::OpenMode::kReadWrite)->write_at(1, "-").is_ok());
  EXPECT_EQ(content(disk, "/d/b"), "0-23456789/d/b");
  EXPECT_EQ(content(base, "/d/b"), "0123456789/d/b");
}

TEST_F(OverlayTest, NameChangesDoNotReachTheDisk) {
  EXPECT_EQ(disk.open("/d/a", io::OpenMode::kCreate).code(), Code::kAlreadyExists);
  ASSERT_TRUE(disk.rename("/d/a", "/d/b").is_ok());
  ASSERT_TRUE(disk.remove("/d/c").is_ok());
  EXPECT_EQ(disk.remove("/d/c").code(), Code::kNotFound);
  EXPECT_EQ(disk.open("/d/c", io::OpenMode::kReadWrite).code(), Code::kNotFound);
  EXPECT_EQ(content(disk, "/d/b"), "0123456789/d/a");
  EXPECT_FALSE(disk.exists("/d/a"));
  open("/d/new", io::OpenMode::kLog);
  EXPECT_EQ(*disk.list("/d"), (std::vector<std::string>{"b", "new"}));
  open("/d/c", io::OpenMode::kCreate);
  EXPECT_EQ(content(disk, "/d/c"), "");
  ASSERT_TRUE(disk.make_dirs("/d/e").is_ok());
  EXPECT_TRUE(disk.exists("/d/e"));
  EXPECT_TRUE(disk.list("/d/e")->empty());
  EXPECT_EQ(*base.list("/d"), (std::vector<std::string>{"a", "b", "c"}));
}

TEST_F(OverlayTest, DurableWritesAreAnsweredLater) {
  auto file = open("/d/log", io::OpenMode::kLog);
  auto block = std::make_shared<io::AlignedBuffer>(io::kDiskBlockBytes);
  block->data()[0] = 'x';
  bool done = false;
  file->write_durable(0, block, block->size(), [&](const Status& status) { done = status.is_ok(); });
  EXPECT_FALSE(done);
  process.pump();
  EXPECT_TRUE(done);
  EXPECT_EQ(content(disk, "/d/log")[0], 'x');
}

}  // namespace
}  // namespace fairlead::storage
