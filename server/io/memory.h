// Returns unused heap memory to the operating system.
#pragma once

#include <malloc.h>

#include <atomic>
#include <cstddef>

namespace fairlead::io {

// The large freed blocks that the server's operator new keeps for reuse (server/process/allocator.h).
inline constinit std::atomic<size_t> allocator_cached_bytes = 0;

// Without this call, malloc keeps freed memory in the arena of the thread that allocated it.
inline void trim_heap() { malloc_trim(0); }

}  // namespace fairlead::io
