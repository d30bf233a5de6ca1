#include "server/process/allocator.h"

#include <malloc.h>

#include <cstdlib>
#include <new>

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
  size_t capacity_left = 0;  // Stays 0 on other threads, whose lists would never be emptied.
};
constinit thread_local FreeList free_lists[kClasses];

#ifndef FAIRLEAD_SANITIZED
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
  return std::malloc(bytes);
}

void release(void* memory, size_t size_class) {
  if (memory == nullptr || size_class >= kClasses || free_lists[size_class].capacity_left == 0)
    return std::free(memory);
  FreeList& list = free_lists[size_class];
  list.first = new (memory) Block{list.first};
  --list.capacity_left;
}
#endif

}  // namespace

// Record chunks are hundreds of KiB. Mapping each one separately returns it to the system when freed, instead of
// fragmenting the heap. Setting the threshold also disables glibc's dynamic adjustment.
void tune_allocator() {
  mallopt(M_MMAP_THRESHOLD, 128 * 1024);
  mallopt(M_TRIM_THRESHOLD, 4 * 1024 * 1024);  // more than one page of a paginated Range allocates and frees
  mallopt(M_ARENA_MAX, 2);
  for (FreeList& list : free_lists)
    if (list.first == nullptr) list.capacity_left = kCachedBlocksMax;
}

void trim_allocator() {
  for (FreeList& list : free_lists) {
    for (; Block* block = list.first; ++list.capacity_left) {
      list.first = block->next;
      std::free(block);
    }
  }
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
  fairlead::server::release(memory, fairlead::server::class_for(bytes));
}

void operator delete(void* memory) noexcept {
  const size_t bytes = malloc_usable_size(memory), least = fairlead::server::class_bytes(0);
  bytes < least ? std::free(memory) : fairlead::server::release(memory, (bytes - least) / 16);
}
#endif
