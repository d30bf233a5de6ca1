// Formats log lines as etcd does. Both the real and the simulated logger use these functions.
#pragma once

#include <cstdint>
#include <initializer_list>
#include <string>
#include <string_view>

#include "server/io/io.h"

namespace fairlead::io {

// Returns a timestamp such as "2026-11-21T15:04:05.000000Z".
std::string format_log_time(int64_t unix_micros);
// Returns one JSON line without the newline. A field named "caller" overrides the default caller.
std::string format_log_line(LogLevel level, std::string_view time, std::string_view caller, std::string_view message,
                            std::initializer_list<Field> fields);
// Returns the time, level, caller, message and JSON fields, separated by tabs.
std::string format_console_line(LogLevel level, std::string_view time, std::string_view caller,
                                std::string_view message, std::initializer_list<Field> fields);
// Accepts the values of etcd's --log-level: debug, info, warn, error, panic and fatal.
Result<LogLevel> parse_log_level(std::string_view name);
std::string_view log_level_name(LogLevel level);

}  // namespace fairlead::io
