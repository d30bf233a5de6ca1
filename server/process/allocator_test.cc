#include "server/process/allocator.h"

#include <gtest/gtest.h>
#include <malloc.h>

#include <new>
#include <thread>
#include <vector>

#include "server/io/memory.h"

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

TEST(Allocator, AnotherThreadCanEnableItsCache) {
  std::thread([] {
    cache_allocations_on_this_thread();
    churn(100, 100);
    EXPECT_GE(cached_blocks(), 100u);
  }).join();
}

TEST(Allocator, LargeBlocksAreReusedAcrossThreadsUpToTheLimit) {
  tune_allocator();
  trim_allocator();
  cache_large_blocks(1 << 20);
  std::thread([] { churn(10, 256 << 10); }).join();
  EXPECT_EQ(io::allocator_cached_bytes, 1u << 20);
  void* volatile block = ::operator new(255 << 10);
  EXPECT_EQ(io::allocator_cached_bytes, 768u << 10);
  ::operator delete(block);
  trim_allocator();
  EXPECT_EQ(io::allocator_cached_bytes, 0u);
}

TEST(Allocator, ALargeBlockIsNeverTooSmall) {
  tune_allocator();
  cache_large_blocks(256 << 20);
  for (size_t boundary = 120 << 10; boundary < 7 << 20; boundary += 8 << 10) {
    for (size_t wanted : {boundary - 1, boundary, boundary + 1}) {
      void* block = ::operator new(wanted);
      ASSERT_GE(malloc_usable_size(block), wanted);
      wanted % 3 == 0 ? ::operator delete(block, wanted) : ::operator delete(block);
    }
  }
  trim_allocator();
}

}  // namespace
}  // namespace fairlead::server
