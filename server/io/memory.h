#pragma once

#include <malloc.h>

namespace fairlead::io {

// Returns freed memory to the system. malloc would keep it for the thread that had allocated it.
inline void trim_heap() { malloc_trim(0); }

}  // namespace fairlead::io
