// Builds "did you mean" suggestions for mistyped commands, flags and environment variables. Every function returns an
// empty result if it has no suggestion. Messages end with a newline.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "ctl/cli/command.h"

namespace fairlead::ctl {

// Returns the names with the smallest edit distance to `word`. A longer word may have more typos. A name that begins
// with `word` also matches.
std::vector<std::string> nearest(std::string_view word, const std::vector<std::string>& names);

// Suggests commands of `group` for the unknown command `word`: those with a similar name, nested commands ("endpoint
// health" for "health"), and the command that other tools call `word`.
std::vector<std::string> suggest_commands(const Command& group, const std::string& word);

// Returns a line such as "--endpoint: did you mean --endpoints?" for each unknown flag. If `command` is a group, the
// flags of all its subcommands are considered.
std::string suggest_flags(const Command& command, const std::vector<std::string>& args);

// Returns the closest valid name for an unknown environment variable PREFIX_....
std::string suggest_variable(const Command& command, const std::string& prefix, const std::string& name);

// Returns a hint if a space has split the value of --endpoints into two arguments, as in "a:1, b:2".
std::string split_endpoints_hint(const std::vector<std::string>& args);

}  // namespace fairlead::ctl
