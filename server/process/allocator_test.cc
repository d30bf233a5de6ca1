#include "server/process/allocator.h"

#include <gtest/gtest.h>
#include <malloc.h>

#include <new>
#include <thread>
#include <vector>

namespace fairlead::server {
namespace {

void churn(size_t blocks, size_t bytes) {
  std::vector<void*> all(blocks);
  for (void*& block : all) block = ::operator new(bytes);
  for (void* block : all) ::operator delete(block);
}

TEST(Allocator, ABlockServesOnlySizesThatItHolds) {
  tune_allocator();
  for (size_t freed = 0; freed < 560; ++freed) {
    for (size_t wanted = 0; wanted < 560; ++wanted) {
      void* earlier = ::operator new(freed);
      wanted % 2 == 0 ? ::operator delete(earlier, freed) : ::operator delete(earlier);
      void* block = ::operator new(wanted);
      ASSERT_GE(malloc_usable_size(block), wanted) << "after " << freed;
      ::operator delete(block, wanted);
    }
  }
}

TEST(Allocator, KeepsABoundedNumberUntilItIsTrimmed) {
  tune_allocator();
  trim_allocator();
  churn(3 * kCachedBlocksMax, 100);
  const size_t kept = cached_blocks();
  trim_allocator();
  EXPECT_EQ(cached_blocks(), 0u);
  EXPECT_GE(kept, kCachedBlocksMax / 2);
  EXPECT_LE(kept, 2 * kCachedBlocksMax) << "malloc may hand out a few of the next size";
}

TEST(Allocator, OtherThreadsKeepNothing) {
  tune_allocator();
  std::thread([] {
    churn(100, 100);
    EXPECT_EQ(cached_blocks(), 0u);
  }).join();
}

}  // namespace
}  // namespace fairlead::server
