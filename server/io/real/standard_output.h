// Writes to standard output, which the log and the audit log may share. Threads: any.
#pragma once

#include <mutex>
#include <string_view>

#include "base/status.h"

namespace fairlead::io {

// Whoever writes to the file of standard output holds this mutex, so that lines stay whole.
std::timed_mutex& standard_output_mutex();
bool is_standard_output(int fd);  // also true for standard error, if both are the same file

// Blocks while the reader does not read. Removes what it has written from `lines`.
Status write_to_standard_output(std::string_view& lines);

}  // namespace fairlead::io
