#include "ctl/v2/grammar.h"

#include <algorithm>

namespace fairlead::ctl::v2 {
namespace {

using Words = std::vector<std::string>;

bool looks_like_flag(const std::string& word) { return word.size() > 1 && word[0] == '-'; }

// Extracts the name from "--name=value" or "-name".
std::string flag_name(const std::string& word) {
  const size_t dashes = word[1] == '-' ? 2 : 1;
  return word.substr(dashes, word.find('=') - dashes);
}

bool is_help(const std::string& name) { return name == "help" || name == "h"; }

// Searches only the flags that may directly follow this command.
const Flag* known_flag(const Command& command, const std::string& name) {
  for (const Flag& flag : command.parent() ? command.own_flags() : command.global_flags())
    if (flag.name == name || (name.size() == 1 && flag.shorthand == name[0])) return &flag;
  return nullptr;
}

// As in etcdctl, the argument after a flag moves with it even if the flag takes no value. Scripts depend on that.
Words flags_first(const Command& verb, const Words& words) {
  Words front, back;
  bool after_flag = false;
  auto word = words.begin();
  for (; word != words.end() && *word != "--"; ++word) {
    if (after_flag && !word->starts_with('-')) {
      after_flag = false;
      front.push_back(*word);
    } else if (looks_like_flag(*word) && (known_flag(verb, flag_name(*word)) || is_help(flag_name(*word)))) {
      after_flag = word->find('=') == std::string::npos;
      front.push_back(*word);
    } else {
      back.push_back(*word);
    }
  }
  front.insert(front.end(), back.begin(), back.end());
  front.insert(front.end(), word, words.end());
  return front;
}

// Takes one flag, and its value, from words[at...]. Returns an error text or "".
std::string take_flag(CommandLine& line, const Words& words, size_t& at) {
  const std::string& word = words[at++];
  const std::string name = flag_name(word);
  if (name.empty() || name[0] == '-') return "bad flag syntax: " + word;
  if (is_help(name) || (!line.command->parent() && (name == "version" || name == "v"))) {
    if (line.action != CommandLine::Action::kHelp)
      line.action = is_help(name) ? CommandLine::Action::kHelp : CommandLine::Action::kVersion;
    return "";
  }
  const Flag* flag = known_flag(*line.command, name);
  if (!flag) return "flag provided but not defined: -" + name;
  const bool boolean = flag->kind == Kind::kBool;
  std::string value = "true";
  if (const size_t equals = word.find('='); equals != std::string::npos) {
    value = word.substr(equals + 1);
  } else if (!boolean) {
    if (at == words.size()) return "flag needs an argument: -" + name;
    value = words[at++];
  }
  const std::string why = assign(*line.command->find(flag->name), value);
  if (why.empty()) return "";
  if (boolean) return "invalid boolean value \"" + value + "\" for -" + name + ": parse error";
  return "invalid value \"" + value + "\" for flag -" + name + ": " +
         (why.ends_with("out of range") ? "value out of range" : "parse error");
}

// Leaves in line.args what follows the flags.
void take_flags(CommandLine& line) {
  size_t at = 0;
  while (at < line.args.size() && looks_like_flag(line.args[at]) && line.error.empty()) {
    if (line.args[at] == "--") {
      ++at;
      break;
    }
    line.error = take_flag(line, line.args, at);
  }
  if (!line.error.empty()) line.action = CommandLine::Action::kBadFlag;
  line.args.erase(line.args.begin(), line.args.begin() + static_cast<ptrdiff_t>(at));
}

// Goes from a group to the command that the next word names.
void descend(CommandLine& line) {
  if (!line.args.empty() && is_help(line.args[0])) {
    line.action = CommandLine::Action::kHelp;
    line.args.erase(line.args.begin());
  }
  if (line.args.empty()) {
    line.action = CommandLine::Action::kHelp;
  } else if (Command* verb = exact_child(*line.command, line.args[0])) {
    line.command = verb;
    line.args.erase(line.args.begin());
  } else {
    line.action = CommandLine::Action::kUnknownCommand;
    line.error = line.args[0];
  }
}

}  // namespace

Command* exact_child(const Command& group, std::string_view name) {
  for (const auto& child : group.children())
    if (child->name() == name) return child.get();
  return nullptr;
}

CommandLine parse_command_line(Command& root, const Words& words) {
  CommandLine line;
  line.command = &root;
  line.args = words;
  while (line.action == CommandLine::Action::kRun) {
    const bool group = !line.command->children().empty();
    if (!group) line.args = flags_first(*line.command, line.args);
    take_flags(line);
    if (!group || line.action != CommandLine::Action::kRun) break;
    descend(line);
  }
  return line;
}

size_t command_position(const std::vector<const Command*>& roots, const Words& words) {
  for (size_t at = 0; at < words.size(); ++at) {
    const std::string& word = words[at];
    if (!looks_like_flag(word)) return at;
    if (word == "--" || word.find('=') != std::string::npos) continue;
    const std::string name = flag_name(word);
    const bool has_value = std::any_of(roots.begin(), roots.end(), [&](const Command* root) {
      const Flag* flag = known_flag(*root, name);
      return flag && flag->kind != Kind::kBool;
    });
    if (has_value) ++at;
  }
  return words.size();
}

}  // namespace fairlead::ctl::v2
