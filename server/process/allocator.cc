#include "server/process/allocator.h"

#include <malloc.h>
#include <sys/mman.h>

#include <array>
#include <bit>
#include <cstdlib>
#include <mutex>
#include <new>
#include <utility>

#include "server/io/memory.h"

namespace fairlead::server {
namespace {

// glibc's sizes: 24, 40, 56, ... bytes.
constexpr size_t kClasses = 32;
constexpr size_t class_bytes(size_t size_class) { return 16 * size_class + 24; }

struct Block {
  Block* next;
};
struct FreeList {
  Block* first = nullptr;
  size_t capacity_left = 0;  // 0 unless the thread has enabled its cache
};
constinit thread_local FreeList free_lists[kClasses];

// Large blocks have 16 size classes for each power of two.
constexpr size_t kLargeBytesMin = 128 << 10;
constexpr size_t kLargeClasses = 5 * 16 + 1;
struct LargeCache {
  std::mutex mutex;
  std::array<Block*, kLargeClasses> lists{};
  size_t bytes_max = 0;
};
constinit LargeCache large;

// Returns the number of blocks.
size_t free_all(Block* first) {
  size_t count = 0;
  for (; first != nullptr; ++count) std::free(std::exchange(first, first->next));
  return count;
}

#ifndef FAIRLEAD_SANITIZED
constexpr size_t kHugePageBytes = 2 << 20;
constexpr size_t large_class_bytes(size_t size_class) {
  return kLargeBytesMin / 16 * (16 + size_class % 16) << size_class / 16;
}
// Returns the largest class that is not larger than `bytes`.
constexpr size_t large_class_within(size_t bytes) {
  const auto power = static_cast<size_t>(std::bit_width(bytes / kLargeBytesMin)) - 1;
  return 16 * power + (bytes >> power) / (kLargeBytesMin / 16) - 16;
}

// Blocks up to this size hold records and are filled soon. Larger ones are often reserves that stay untouched.
constexpr size_t kPopulatedBytesMax = 320 << 10;
// One system call costs less than a fault for each page. It fails before Linux 5.14, which does no harm.
void populate(void* memory, size_t bytes) {
  constexpr uintptr_t kPageBytes = 4096;
  constexpr int kPopulateWrite = 23;  // MADV_POPULATE_WRITE, which the headers of glibc 2.28 lack
  const uintptr_t offset = reinterpret_cast<uintptr_t>(memory) % kPageBytes;
  madvise(static_cast<char*>(memory) - offset, offset + bytes, kPopulateWrite);
}

[[gnu::noinline]] void* allocate_large(size_t bytes) {
  size_t size_class = large_class_within(bytes);
  if (large_class_bytes(size_class) < bytes) ++size_class;
  if (size_class < kLargeClasses) {
    std::lock_guard lock(large.mutex);
    if (Block*& first = large.lists[size_class]) {
      io::allocator_cached_bytes -= large_class_bytes(size_class);
      return std::exchange(first, first->next);
    }
  }
  if (bytes % kHugePageBytes != 0) {
    void* memory = std::malloc(size_class < kLargeClasses ? large_class_bytes(size_class) : bytes);
    if (memory != nullptr && bytes <= kPopulatedBytesMax) populate(memory, bytes);
    return memory;
  }
  void* memory = std::aligned_alloc(kHugePageBytes, bytes);
  if (memory != nullptr) madvise(memory, bytes, MADV_HUGEPAGE);  // On failure, the block keeps ordinary pages.
  return memory;
}

[[gnu::noinline]] void release_large(void* memory) {
  if (const size_t size_class = large_class_within(malloc_usable_size(memory)); size_class < kLargeClasses) {
    std::lock_guard lock(large.mutex);
    if (io::allocator_cached_bytes + large_class_bytes(size_class) <= large.bytes_max) {
      io::allocator_cached_bytes += large_class_bytes(size_class);
      large.lists[size_class] = new (memory) Block{large.lists[size_class]};
      return;
    }
  }
  std::free(memory);
}

constexpr size_t class_for(size_t bytes) { return bytes <= class_bytes(0) ? 0 : (bytes - 9) / 16; }

void* allocate(size_t bytes) {
  if (bytes <= class_bytes(kClasses - 1)) {
    FreeList& list = free_lists[class_for(bytes)];
    if (Block* block = list.first) {
      list.first = block->next;
      __builtin_prefetch(list.first);  // it was freed an iteration ago
      ++list.capacity_left;
      return block;
    }
    bytes = class_bytes(class_for(bytes));
  }
  return bytes < kLargeBytesMin ? std::malloc(bytes) : allocate_large(bytes);
}

void release(void* memory, size_t bytes, size_t size_class) {
  if (memory == nullptr) return;
  if (bytes >= kLargeBytesMin) return release_large(memory);
  if (size_class >= kClasses || free_lists[size_class].capacity_left == 0) return std::free(memory);
  FreeList& list = free_lists[size_class];
  list.first = new (memory) Block{list.first};
  --list.capacity_left;
}
#endif

}  // namespace

// Record chunks are hundreds of KiB. Mapping each one separately returns it to the system when freed, instead of
// fragmenting the heap. Setting the threshold also disables glibc's dynamic adjustment.
void tune_allocator() {
  mallopt(M_MMAP_THRESHOLD, kLargeBytesMin);
  mallopt(M_TRIM_THRESHOLD, 4 * 1024 * 1024);  // more than one page of a paginated Range allocates and frees
  mallopt(M_ARENA_MAX, 2);
  cache_allocations_on_this_thread();
}

void cache_allocations_on_this_thread() {
  struct ThreadCache {
    ThreadCache() {
      for (FreeList& list : free_lists) list.capacity_left = kCachedBlocksMax;
    }
    ~ThreadCache() {
      for (FreeList& list : free_lists) free_all(std::exchange(list, {}).first);
    }
  };
  thread_local const ThreadCache cache;
}

void cache_large_blocks(size_t bytes_max) {
  std::lock_guard lock(large.mutex);
  large.bytes_max = bytes_max;
}

void free_cached_blocks() {
  for (FreeList& list : free_lists) list.capacity_left += free_all(std::exchange(list.first, nullptr));
}

void trim_allocator() {
  free_cached_blocks();
  std::unique_lock lock(large.mutex);
  const auto lists = std::exchange(large.lists, {});
  io::allocator_cached_bytes = 0;
  lock.unlock();
  for (Block* first : lists) free_all(first);
  malloc_trim(0);
}

size_t cached_blocks() {
  size_t count = 0;
  for (const FreeList& list : free_lists) count += list.first ? kCachedBlocksMax - list.capacity_left : 0;
  return count;
}

}  // namespace fairlead::server

// The array and aligned overloads are not replaced. A preloaded allocator has its own operators, so every overload of
// new whose blocks reach these overloads of delete must be defined here.
#ifndef FAIRLEAD_SANITIZED
void* operator new(size_t bytes) {
  if (void* memory = fairlead::server::allocate(bytes)) return memory;
  throw std::bad_alloc();
}

void* operator new(size_t bytes, const std::nothrow_t&) noexcept { return fairlead::server::allocate(bytes); }

void operator delete(void* memory, size_t bytes) noexcept {
  fairlead::server::release(memory, bytes, fairlead::server::class_for(bytes));
}

void operator delete(void* memory) noexcept {
  const size_t bytes = malloc_usable_size(memory), least = fairlead::server::class_bytes(0);
  bytes < least ? std::free(memory) : fairlead::server::release(memory, bytes, (bytes - least) / 16);
}
#endif
