// How the verbs of ETCDCTL_API=2 speak with their user: output, errors, passwords, Ctrl-C.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

#include "ctl/cli/command.h"

namespace fairlead::ctl::v2 {

// Those of ctl/cli/exit.h hold too.
constexpr int kExitNoSuchVerb = 3;
constexpr int kExitServerError = 4;
constexpr int kExitNotHealthy = 5;

void print(std::string_view text);  // any bytes

// The verbs for keys end with "Error:  text" and a code; the others with the bare text and code 1.
[[noreturn]] void fail_with(int code, const std::string& text);
[[noreturn]] void refuse(const std::string& text);

// etcdctl drops surplus words silently, a misplaced --endpoints among them. This names them on standard error.
void warn_of_surplus(const Context& context, size_t used);

// Prompts on standard output. Reads one line and no more: a value may follow.
std::string ask_secret(std::string_view prompt);

void succeed_on_interrupt();

}  // namespace fairlead::ctl::v2
