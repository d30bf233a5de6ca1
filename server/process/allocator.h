// How the server uses glibc's malloc.
//
// An iteration of the event loop allocates and frees the same small blocks for hundreds of requests. glibc keeps seven
// of each size at hand; it merges the others whenever a large block is allocated, and splits them again. So operator
// new and delete are replaced here, and keep more of them for the loop's thread. Builds with sanitizers keep none.
//
// Bounds: kCachedBlocksMax of each size up to 520 bytes, 8.5 MiB in all.
#pragma once

#include <cstddef>

namespace fairlead::server {

constexpr size_t kCachedBlocksMax = 1024;

// On the thread that will run the event loop.
void tune_allocator();
// On that thread: free memory goes back to the system.
void trim_allocator();
size_t cached_blocks();  // of this thread

}  // namespace fairlead::server
