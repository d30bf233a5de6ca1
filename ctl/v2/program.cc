#include "ctl/v2/program.h"

#include <cstdio>
#include <cstdlib>

#include "base/version.h"
#include "ctl/cli/exit.h"
#include "ctl/cli/suggest.h"
#include "ctl/snapshot/v2_backup.h"
#include "ctl/v2/grammar.h"
#include "ctl/v2/settings.h"
#include "ctl/v2/terminal.h"
#include "ctl/v2/verbs.h"

namespace fairlead::ctl::v2 {
namespace {

using Words = std::vector<std::string>;

constexpr const char* kVariable = "ETCDCTL_API";
constexpr const char* kPrefix = "v2";

void add_backup_verb(Command& root) {
  root.add("backup", "Copies a data directory for use by a new single-member cluster", run_v2_backup)
      .flag(Kind::kString, "data-dir", "", "Fairlead or etcd data directory to copy; the member may be running")
      .flag(Kind::kString, "wal-dir", "", "WAL directory of the source, if separate")
      .flag(Kind::kString, "backup-dir", "", "the new data directory; must be absent or empty")
      .flag(Kind::kString, "backup-wal-dir", "", "WAL directory of the copy, if separate")
      .flag(Kind::kBool, "with-v3", "false", "also copy the v3 data; an etcd member must be stopped first");
}

int run(Command& root, const CommandLine& line) {
  // The flags are already set. "--" makes Command::execute treat the rest as positional arguments.
  Words words = {"--"};
  for (const Command* c = line.command; c != &root; c = c->parent()) words.insert(words.begin(), c->name());
  words.insert(words.end(), line.args.begin(), line.args.end());
  return root.execute(words);
}

// Inserts "v2" into the usage lines, so that they can be copied.
std::string help_of(const Command& root, const Command& command) {
  std::string text = command.help();
  if (speaks_as_etcd) return text;
  const std::string program = root.name() + " ";
  for (size_t at = text.find(program); at != std::string::npos; at = text.find(program, at + 1))
    text.insert(at + program.size(), std::string(kPrefix) + " ");
  return text;
}

int execute_v2(Command& root, const Words& words) {
  unsetenv(kVariable);  // as etcdctl does: commands that it starts do not inherit it
  const CommandLine line = parse_command_line(root, words);
  switch (line.action) {
    case CommandLine::Action::kRun:
      return run(root, line);
    case CommandLine::Action::kHelp:
      print(help_of(root, *line.command));
      return 0;
    case CommandLine::Action::kVersion:
      print("etcdctl version: " + std::string(kEtcdVersion) + "\nAPI version: 2\n");
      return 0;
    case CommandLine::Action::kBadFlag:
      print((line.command->children().empty() ? "Incorrect Usage: " : "Incorrect Usage. ") + line.error + "\n\n" +
            help_of(root, *line.command));
      fprintf(stderr, "%s\n", line.error.c_str());
      explain_error([] { return "v2 flags differ from v3 flags, and global flags must precede the command.\n"; });
      return kExitError;
    case CommandLine::Action::kUnknownCommand:
      break;
  }
  fprintf(stderr, "No help topic for '%s'\n", line.error.c_str());
  std::string meant;
  for (const std::string& verb : suggest_commands(*line.command, line.error)) meant += "Did you mean " + verb + "?\n";
  explain_error([meant] { return "The v2 API has no such command.\n" + meant; });
  return kExitUnknownCommand;
}

bool variable_is_set() {
  const char* api = getenv(kVariable);
  return api && std::string_view(api) == "2";
}

}  // namespace

void add_verbs(Command& root) {
  add_globals(root);
  add_key_verbs(root);
  add_member_verbs(root);
  add_auth_verbs(root);
  add_backup_verb(root);
}

int execute(Command& v2, Command& v3, Words words) {
  const size_t at = command_position({&v2, &v3}, words);
  const std::string verb = at < words.size() ? words[at] : "";
  if (verb == kPrefix) {
    words.erase(words.begin() + static_cast<ptrdiff_t>(at));
    return execute_v2(v2, words);
  }
  const bool in_v2 = exact_child(v2, verb) != nullptr, in_v3 = v3.child(verb) != nullptr;
  if (variable_is_set()) {
    // Earlier releases ignored the variable, so as fairleadctl it must not change a command line that they accepted.
    if (speaks_as_etcd ? in_v2 || !in_v3 || verb == "h" : in_v2 && !in_v3) return execute_v2(v2, words);
    if (in_v2)
      fprintf(stderr, "ETCDCTL_API=2 is ignored: running \"%s\" with the v3 API. For v2, run: %s v2 %s ...\n",
              verb.c_str(), v3.name().c_str(), verb.c_str());
    else if (speaks_as_etcd)
      fprintf(stderr, "ETCDCTL_API=2 is ignored: \"%s\" is a command of the v3 API.\n", verb.c_str());
    if (in_v2 || speaks_as_etcd) unsetenv(kVariable);  // one warning is enough
  }
  const int code = v3.execute(words);
  if (code != 0 && in_v2 && !in_v3)
    fprintf(stderr, "\"%s\" is a command of the v2 API, which has a separate keyspace. Run it as: %s v2 %s ...\n",
            verb.c_str(), v3.name().c_str(), verb.c_str());
  return code;
}

}  // namespace fairlead::ctl::v2
