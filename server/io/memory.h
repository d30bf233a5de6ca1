// Returns unused heap memory to the operating system.
#pragma once

#include <malloc.h>

namespace fairlead::io {

// Without this call, malloc keeps freed memory in the arena of the thread that allocated it.
inline void trim_heap() { malloc_trim(0); }

}  // namespace fairlead::io
