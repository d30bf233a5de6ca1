// watch: one watch of the line, or several by lines of standard input (-i); a command for each event behind "--".
#include <spawn.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cstdio>
#include <cstdlib>

#include "ctl/cli/go_format.h"
#include "ctl/cli/input.h"
#include "ctl/client/watch_stream.h"
#include "ctl/verbs/process_group.h"
#include "ctl/verbs/verbs.h"

extern char** environ;

namespace fairlead::ctl {
namespace {

const char* kBadCount = "bad number of arguments";
const char* kBadCountEnv = "bad number of arguments (found conflicting environment key)";
const char* kBadCountSeparator = "bad number of arguments (found separator --, but no commands)";

struct Wish {
  pb::WatchCreateRequest create;
  std::vector<std::string> command;  // run for each event
};

void run_for_event(const std::vector<std::string>& words, int64_t revision, const mvccpb::Event& event) {
  std::vector<std::string> env;
  for (char** e = environ; *e; ++e) env.push_back(*e);
  env.push_back("ETCD_WATCH_REVISION=" + std::to_string(revision));
  env.push_back("ETCD_WATCH_EVENT_TYPE=" + go_quote(event.type() == mvccpb::Event::DELETE ? "DELETE" : "PUT"));
  env.push_back("ETCD_WATCH_KEY=" + go_quote(event.kv().key()));
  env.push_back("ETCD_WATCH_VALUE=" + go_quote(event.kv().value()));
  std::vector<char*> argv, envp;
  for (const std::string& w : words) argv.push_back(const_cast<char*>(w.c_str()));
  for (const std::string& e : env) envp.push_back(const_cast<char*>(e.c_str()));
  argv.push_back(nullptr);
  envp.push_back(nullptr);
  pid_t pid = 0;
  int status = 1;
  const int error = posix_spawnp(&pid, argv[0], nullptr, nullptr, argv.data(), envp.data());
  const bool started = error == 0;
  if (started) waitpid(pid, &status, 0);
  if (started && WIFEXITED(status) && WEXITSTATUS(status) == 0) return;
  std::string line;
  for (const std::string& w : words) line += (line.empty() ? "" : " ") + go_quote(w);
  fprintf(
      stderr, "command [%s] error (%s)\n", line.c_str(),
      (!started ? spawn_error_text(words[0], error) : "exit status " + std::to_string(WEXITSTATUS(status))).c_str());
  leave(kExitError);
}

// The key, its range and the flags of one watch.
Wish make_wish(Context& c, std::vector<std::string> words, const std::vector<std::string>& command) {
  const char* key = getenv("ETCDCTL_WATCH_KEY");
  const char* end = getenv("ETCDCTL_WATCH_RANGE_END");
  if (key && *key) {
    if (!words.empty()) fail(kExitBadArgs, kBadCountEnv);
    words = {key};
    if (end && *end) words.emplace_back(end);
  } else if (end && *end) {
    fail(kExitBadArgs, "ETCDCTL_WATCH_KEY is empty but got ETCDCTL_WATCH_RANGE_END=" + go_quote(end));
  }
  if (words.empty()) fail(kExitBadArgs, kBadCount);
  Wish wish;
  wish.command = command;
  wish.create.set_key(words[0]);
  if (words.size() == 2) {
    if (c.on("prefix")) fail(kExitBadArgs, "`range_end` and `--prefix` are mutually exclusive");
    wish.create.set_range_end(words[1]);
  } else if (c.on("prefix")) {
    bool empty = words[0].empty();
    if (empty) wish.create.set_key(std::string(1, '\0'));
    wish.create.set_range_end(empty ? std::string(1, '\0') : prefix_end(words[0]));
  }
  wish.create.set_start_revision(c.number("rev"));
  wish.create.set_prev_kv(c.on("prev-kv"));
  wish.create.set_progress_notify(c.on("progress-notify"));
  wish.create.set_fragment(true);
  return wish;
}

void print_progress(int64_t revision) {
  printf("progress notify: %lld\n", static_cast<long long>(revision));
  flush_output();
}

void start_watch(WatchStream& stream, Printer& printer, const Wish& wish) {
  stream.add(wish.create, [&printer, command = wish.command](const pb::WatchResponse& response) {
    if (response.canceled()) {
      std::string reason = response.cancel_reason();
      if (response.compact_revision() != 0) reason = "etcdserver: mvcc: required revision has been compacted";
      if (reason.empty()) reason = "etcdserver: watch canceled";
      fprintf(stderr, "watch was canceled (%s)\n", reason.c_str());
    } else if (response.events().empty()) {
      print_progress(response.header().revision());
    }
    printer.watch(response);
    if (!command.empty())
      for (const auto& event : response.events()) run_for_event(command, response.header().revision(), event);
    return true;
  });
}

[[noreturn]] void run_watches(WatchStream& stream, bool until_empty) {
  if (const grpc::Status status = stream.run(until_empty); !status.ok())
    fprintf(stderr, "watch was canceled (%s)\n", error_text(status).c_str());
  fail(kExitInterrupted, "watch is canceled by the server");
}

void watch_lines(WatchStream& stream, Printer& printer);
Command& add_watch_flags(Command& watch);

void watch(Context& c) {
  // What follows "--" is a command; the grammar has already put both lists together.
  std::vector<std::string> words = c.args(), command;
  size_t behind = c.behind_separator();
  if (behind != std::string::npos) {
    command.assign(words.begin() + static_cast<ptrdiff_t>(behind), words.end());
    words.resize(behind);
    if (command.empty()) fail(kExitBadArgs, kBadCountSeparator);
  }
  bool interactive = c.on("interactive");
  Wish wish;
  if (!interactive) wish = make_wish(c, words, command);
  Client client = make_client(c);
  Printer printer(c);
  WatchStream stream(client);
  if (!interactive) {
    start_watch(stream, printer, wish);
    run_watches(stream, true);
  }
  std::thread([&stream] { run_watches(stream, false); }).detach();
  watch_lines(stream, printer);
}

void watch_lines(WatchStream& stream, Printer& printer) {
  std::string line;
  while (standard_input().next(line)) {
    std::vector<std::string> words = split_line(line);
    if (words.empty()) {
      fprintf(stderr, "Invalid command: %s (watch and progress supported)\n", line.c_str());
    } else if (words[0] == "progress") {
      stream.request_progress(print_progress);
    } else if (words[0] != "watch") {
      fprintf(stderr, "Invalid command %s (only support watch)\n", line.c_str());
    } else if (words.size() < 2 && !getenv("ETCDCTL_WATCH_KEY")) {
      fprintf(stderr, "Invalid command %s (command type or key is not provided)\n", line.c_str());
    } else {
      Command verbs("etcdctl", "");
      add_watch_flags(verbs.add("watch", "", [&](Context& one) {
        std::vector<std::string> key = one.args(), command;
        if (size_t behind = one.behind_separator(); behind != std::string::npos) {
          command.assign(key.begin() + static_cast<ptrdiff_t>(behind), key.end());
          key.resize(behind);
          if (command.empty()) fail(kExitBadArgs, kBadCountSeparator);
        }
        start_watch(stream, printer, make_wish(one, key, command));
      }));
      if (std::string error = verbs.run_line(words); !error.empty()) fail(kExitBadArgs, error);
    }
  }
  fail(kExitInvalidInput, "error reading watch request line: EOF");
}

Command& add_watch_flags(Command& watch) {
  return watch.flag(Kind::kBool, "interactive", "false", "Interactive mode", 'i')
      .flag(Kind::kBool, "prefix", "false", "Watch on a prefix if prefix is set")
      .flag(Kind::kInt, "rev", "0", "Revision to start watching")
      .flag(Kind::kBool, "prev-kv", "false", "get the previous key-value pair before the event happens")
      .flag(Kind::kBool, "progress-notify", "false", "get periodic watch progress notification from server");
}

}  // namespace

void add_watch_verb(Command& root) {
  add_watch_flags(root.add("watch [options] [key or prefix] [range_end] [--] [exec-command arg1 arg2 ...]",
                           "Watches events stream on keys or prefixes", watch));
}

}  // namespace fairlead::ctl
