// Parses the command line for ETCDCTL_API=2 as etcdctl 3.5 does (urfave/cli 1.22 on Go's flag package), and stores the
// flag values in the Command tree. Global flags precede the command. Flags take one dash or two. Commands cannot be
// abbreviated. Flag parsing stops at the first positional argument, but known flags are moved to the front first.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "ctl/cli/command.h"

namespace fairlead::ctl::v2 {

struct CommandLine {
  enum class Action : uint8_t { kRun, kHelp, kVersion, kBadFlag, kUnknownCommand };
  Action action = Action::kRun;
  Command* command = nullptr;     // the deepest command that was recognized
  std::vector<std::string> args;  // the positional arguments, for kRun
  std::string error;              // Go's message for kBadFlag, or the unknown command
};
CommandLine parse_command_line(Command& root, const std::vector<std::string>& words);

// Returns the subcommand with exactly this name, or null.
Command* exact_child(const Command& group, std::string_view name);

// Returns the index of the command name in `words`, or words.size() if there is none. It skips global flags and their
// values. `roots` are the root commands (v2 and v3) that define those flags.
size_t command_position(const std::vector<const Command*>& roots, const std::vector<std::string>& words);

}  // namespace fairlead::ctl::v2
