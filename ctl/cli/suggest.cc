#include "ctl/cli/suggest.h"

#include <algorithm>
#include <utility>

#include "base/text.h"
#include "base/url.h"
#include "ctl/cli/go_format.h"

namespace fairlead::ctl {
namespace {

constexpr size_t kShownMax = 3;
constexpr size_t kPrefixLengthMin = 3;  // a shorter prefix matches too many names

// Maps command names from SQL, Redis, shells and the v2 API to their equivalents.
constexpr std::pair<std::string_view, std::string_view> kOtherNames[] = {
    {"set", "put"}, {"delete", "del"}, {"rm", "del"}, {"ls", "get"}, {"health", "status"}, {"backup", "snapshot save"}};

// A transposition counts as one edit.
size_t typo_distance(const std::string& word, const std::string& name) {
  size_t edits = edit_distance(word, name);
  return edits == 2 && std::is_permutation(word.begin(), word.end(), name.begin(), name.end()) ? 1 : edits;
}

size_t typo_distance_max(size_t letters) { return letters <= 3 ? 1 : letters <= 7 ? 2 : 3; }

bool has(const std::vector<std::string>& names, std::string_view name) {
  return std::find(names.begin(), names.end(), name) != names.end();
}

struct FlagNames {
  std::vector<std::string> words;
  std::string letters;

  void add(const std::vector<Flag>& flags) {
    for (const Flag& f : flags) {
      words.push_back(f.name);
      if (f.shorthand) letters += f.shorthand;
    }
  }
  void add_all_below(const Command& command) {
    add(command.own_flags());
    add(command.global_flags());
    for (const auto& child : command.children()) add_all_below(*child);
  }
};

// Returns "" if the flag is valid or no similar flag exists.
std::string suggest_flag(const std::string& given, const FlagNames& known) {
  const bool one_dash = given[1] != '-';
  const std::string name = given.substr(one_dash ? 1 : 2);
  if (has(known.words, name)) return one_dash ? "--" + name : "";
  if (name == "help" || name.empty()) return "";
  const bool is_letter = known.letters.find(name[0]) != std::string::npos;
  if (!one_dash && name.size() == 1) return is_letter ? "-" + name : "";
  if (one_dash && is_letter) return "";  // a shorthand followed by its value
  std::string out;
  for (const std::string& near : nearest(name, known.words)) out += (out.empty() ? "--" : " or --") + near;
  return out;
}

}  // namespace

std::vector<std::string> nearest(std::string_view word, const std::vector<std::string>& names) {
  const std::string wanted = lower_case(word);
  std::vector<std::string> found;
  size_t fewest = typo_distance_max(wanted.size());
  for (const std::string& name : names) {
    const bool begins = wanted.size() >= kPrefixLengthMin && name.starts_with(wanted);
    const size_t n = begins ? 1 : typo_distance(wanted, name);
    if (n > fewest || has(found, name)) continue;
    if (n < fewest) found.clear();
    fewest = n;
    found.push_back(name);
  }
  if (found.size() > kShownMax) found.resize(kShownMax);
  return found;
}

std::vector<std::string> suggest_commands(const Command& group, const std::string& word) {
  std::vector<std::string> found, begun, names;
  for (const auto& child : group.children()) {
    names.push_back(child->name());
    if (child->name().starts_with(word)) begun.push_back(child->name());
    for (const auto& verb : child->children())
      if (verb->name() == word) found.push_back(child->name() + " " + word);
  }
  for (const auto& [other, equivalent] : kOtherNames)
    if (word == other && has(names, equivalent.substr(0, equivalent.find(' '))))
      found.insert(found.begin(), std::string(equivalent));
  if (!found.empty()) return found;
  return begun.empty() ? nearest(word, names) : begun;
}

std::string suggest_flags(const Command& command, const std::vector<std::string>& args) {
  FlagNames known;
  known.add_all_below(command);
  for (const Command* c = command.parent(); c; c = c->parent()) known.add(c->global_flags());
  std::string out;
  for (const std::string& arg : args) {
    if (arg == "--") break;
    if (arg.size() < 3 || arg[0] != '-') continue;
    const std::string given = arg.substr(0, arg.find('='));
    if (std::string meant = suggest_flag(given, known); !meant.empty())
      out += given + ": did you mean " + meant + "?\n";
  }
  return out;
}

std::string suggest_variable(const Command& command, const std::string& prefix, const std::string& name) {
  std::string word = name.substr(std::min(prefix.size() + 1, name.size()));
  std::replace(word.begin(), word.end(), '_', '-');
  FlagNames known;
  for (const Command* c = &command; c; c = c->parent()) known.add(c->global_flags());
  const std::vector<std::string> near = nearest(word, known.words);
  return near.empty() ? "" : environment_name(prefix, *command.find(near[0]));
}

std::string split_endpoints_hint(const std::vector<std::string>& args) {
  constexpr std::string_view kFlag = "--endpoints";
  for (size_t i = 0; i + 1 < args.size(); ++i) {
    std::string_view list = args[i];
    if (list.starts_with(kFlag) && list.substr(kFlag.size()).starts_with('='))
      list.remove_prefix(kFlag.size() + 1);
    else if (i == 0 || args[i - 1] != kFlag)
      continue;
    Result<Url> next = parse_url(args[i + 1]);
    if (list.ends_with(',') && next.is_ok() && !next->port.empty())
      return go_quote(args[i + 1]) + " was parsed as a separate argument: write " + std::string(kFlag) +
             " without spaces, " + std::string(list) + args[i + 1] + "\n";
  }
  return "";
}

}  // namespace fairlead::ctl
