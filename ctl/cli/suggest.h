// "Did you mean": what was meant by a word on the command line that is no verb, no flag or no value of a flag.
//
// Pure functions of the tree of commands and of the words. Lines are whole, each with its end; "" where nothing is
// near.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "ctl/cli/command.h"

namespace fairlead::ctl {

// The names with the fewest edits, where those are few for the word's length; a name's beginning counts as near.
std::vector<std::string> nearest(std::string_view word, const std::vector<std::string>& names);

// Verbs of the group, or ("endpoint health") of the groups in it that have this very name; other tools' names are
// known.
std::vector<std::string> verbs_like(const Command& group, const std::string& word);

// For each word that looks like a flag and is none of this verb: "--endpoint: did you mean --endpoints?". Of a group,
// the flags of all of its verbs count, because the verb was not found.
std::string flags_meant(const Command& command, const std::vector<std::string>& args);

// For a variable PREFIX_... that belongs to no flag: the one that was meant, or "".
std::string variable_meant(const Command& command, const std::string& prefix, const std::string& name);

// A list that a blank tore in two: "a:1, b:2" reaches the program as two words. "" where there is none.
std::string torn_list(const std::vector<std::string>& args);

}  // namespace fairlead::ctl
