// Terminal handling for the v2 commands: output, fatal errors, password prompts and Ctrl-C.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

#include "ctl/cli/command.h"

namespace fairlead::ctl::v2 {

// These exit codes are in addition to those of ctl/cli/exit.h.
constexpr int kExitUnknownCommand = 3;
constexpr int kExitServerError = 4;
constexpr int kExitNotHealthy = 5;

void print(std::string_view text);  // binary-safe

// Both exit as etcdctl does. Commands on keys use fail_with(), which prints "Error: " before the text. The other
// commands use fail_plain(), which prints only the text and exits with code 1.
[[noreturn]] void fail_with(int code, const std::string& text);
[[noreturn]] void fail_plain(const std::string& text);

// Warns about arguments after the first `used`, such as a misplaced --endpoints, which etcdctl ignores silently.
void warn_extra_arguments(const Context& context, size_t used);

// Prompts on standard output. Reads exactly one line, because a value may follow on standard input.
std::string prompt_password(std::string_view prompt);

void succeed_on_interrupt();  // makes Ctrl-C exit with code 0

}  // namespace fairlead::ctl::v2
