#include "server/io/real/process_stats.h"

#include <gtest/gtest.h>
#include <unistd.h>

#include <filesystem>
#include <fstream>

namespace fairlead::io {
namespace {

constexpr uint64_t kMachine = 8ull << 30, kGroup = 1ull << 30;

class MemoryMax : public testing::Test {
 protected:
  void limit(const std::string& group, const std::string& file, const std::string& value) {
    std::filesystem::create_directories(top + group);
    std::ofstream(top + group + "/" + file) << value << "\n";
  }
  uint64_t seen(const std::string& own_groups) { return memory_max_bytes(own_groups, top, kMachine); }
  ~MemoryMax() override { std::filesystem::remove_all(top); }
  std::string top = testing::TempDir() + "cgroup-" + std::to_string(getpid());
};

// Covers MemoryMax= on a systemd unit and on its parent slice.
TEST_F(MemoryMax, OfAUnitAndItsParentSlice) {
  limit("/system.slice/fairlead.service", "memory.max", std::to_string(kGroup));
  limit("/system.slice", "memory.max", "max");
  EXPECT_EQ(seen("0::/system.slice/fairlead.service\n"), kGroup);
  EXPECT_EQ(seen("0::/system.slice/other.service\n"), kMachine);
  limit("/system.slice", "memory.max", std::to_string(kGroup / 2));
  EXPECT_EQ(seen("0::/system.slice/fairlead.service\n"), kGroup / 2);
}

TEST_F(MemoryMax, IncludesTheThrottlingLimit) {
  limit("", "memory.max", std::to_string(kGroup));
  limit("", "memory.high", std::to_string(kGroup / 2));
  EXPECT_EQ(seen("0::/\n"), kGroup / 2);
}

TEST_F(MemoryMax, OfAContainer) {
  limit("", "memory.max", std::to_string(kGroup));
  EXPECT_EQ(seen("0::/\n"), kGroup);
  EXPECT_EQ(seen("0::/kubepods/pod1/abc\n"), kGroup) << "the path is the host's";
}

TEST_F(MemoryMax, OfVersionOne) {
  limit("/memory/system.slice/fairlead.service", "memory.limit_in_bytes", std::to_string(kGroup));
  limit("/memory", "memory.limit_in_bytes", "9223372036854771712");
  std::string groups =
      "12:cpu,cpuacct:/x\n5:memory:/system.slice/fairlead.service\n0::/system.slice/fairlead.service\n";
  EXPECT_EQ(seen(groups), kGroup);
  EXPECT_EQ(seen("5:memory:/\n"), kMachine);
}

TEST_F(MemoryMax, WithoutControlGroupsIsTheMachine) {
  EXPECT_EQ(seen(""), kMachine);
  EXPECT_GT(memory_max_bytes(), 0u);
}

using CpusMax = MemoryMax;

TEST_F(CpusMax, IsTheSmallestOfTheQuotasAndTheAffinity) {
  limit("/pod/container", "cpu.max", "max 100000");
  EXPECT_EQ(cpus_max("0::/pod/container\n", top, 64), 64);
  limit("/pod", "cpu.max", "250000 100000");
  EXPECT_EQ(cpus_max("0::/pod/container\n", top, 64), 2.5);
  EXPECT_EQ(cpus_max("0::/pod/container\n", top, 2), 2);
  EXPECT_GT(cpus_max(), 0);
}

TEST_F(CpusMax, OfVersionOne) {
  for (const char* group : {"/cpu", "/cpu/x"}) limit(group, "cpu.cfs_period_us", "50000");
  limit("/cpu", "cpu.cfs_quota_us", "-1");
  limit("/cpu/x", "cpu.cfs_quota_us", "200000");
  EXPECT_EQ(cpus_max("12:cpu,cpuacct:/x\n", top, 64), 4);
  EXPECT_EQ(cpus_max("12:cpu,cpuacct:/\n3:cpuset:/x\n", top, 64), 64);
}

}  // namespace
}  // namespace fairlead::io
