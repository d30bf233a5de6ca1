// Tunes glibc's malloc and caches freed blocks.
//
// One loop iteration allocates and frees the same small blocks for hundreds of requests. glibc caches only seven per
// size, and repeatedly merges and splits the rest. This library replaces operator new and delete to cache up to
// kCachedBlocksMax blocks of each size up to 520 bytes (8.5 MiB for each thread that enables it).
//
// Blocks of 128 KiB or more are mapped separately, so each new one costs a page fault for every page. All threads share
// a second cache for such blocks of up to 4 MiB. A block whose size is a multiple of 2 MiB uses transparent huge pages,
// if the kernel allows them. Sanitizer builds do none of this.
#pragma once

#include <cstddef>

namespace fairlead::server {

constexpr size_t kCachedBlocksMax = 1024;

// Call it on the thread that will run the event loop.
void tune_allocator();
// Enables the cache of small blocks on another thread. The cache is emptied when the thread exits.
void cache_allocations_on_this_thread();
// Sets the limit of the cache of large blocks, which is initially 0.
void cache_large_blocks(size_t bytes_max);
void free_cached_blocks();  // Empties the calling thread's cache of small blocks.
// Returns free memory to the system, including the calling thread's small blocks and all large blocks.
void trim_allocator();
size_t cached_blocks();  // Counts the small blocks that the calling thread has cached.

}  // namespace fairlead::server
