// Tunes glibc's malloc and adds a cache of small blocks for the event loop.
//
// One loop iteration allocates and frees the same small blocks for hundreds of requests. glibc caches only seven per
// size, and repeatedly merges and splits the rest. This library replaces operator new and delete to cache up to
// kCachedBlocksMax blocks of each size up to 520 bytes (8.5 MiB in total). Sanitizer builds cache nothing.
#pragma once

#include <cstddef>

namespace fairlead::server {

constexpr size_t kCachedBlocksMax = 1024;

// Call it on the thread that will run the event loop.
void tune_allocator();
// Returns free memory to the system. Call it on the same thread.
void trim_allocator();
size_t cached_blocks();  // Counts the blocks that the calling thread has cached.

}  // namespace fairlead::server
