// The command line of ETCDCTL_API=2, read as etcdctl 3.5 reads it (urfave/cli 1.22 on Go's flag package). Global flags
// stand before the verb. One dash is as good as two. Verbs are spelled out. Flags end at the first other word, but those
// that the verb knows are moved to the front first.
//
// Pure, but for the values of the tree's flags, which it sets.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "ctl/cli/command.h"

namespace fairlead::ctl::v2 {

struct Line {
  enum class Wish : uint8_t { kRun, kHelp, kVersion, kBadFlag, kUnknownVerb };
  Wish wish = Wish::kRun;
  Command* command = nullptr;     // as far as the line was understood
  std::vector<std::string> args;  // of kRun
  std::string error;              // of kBadFlag in Go's words; of kUnknownVerb the word
};
Line read_line(Command& root, const std::vector<std::string>& words);

// Null where the group has none. Beginnings of names do not count.
Command* exact_child(const Command& group, std::string_view name);

// Of the first word that is neither a global flag of one of these trees nor its value. Without one: words.size().
size_t verb_position(const std::vector<const Command*>& roots, const std::vector<std::string>& words);

}  // namespace fairlead::ctl::v2
