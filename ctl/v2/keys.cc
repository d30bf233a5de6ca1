// Implements the v2 commands for keys, directories and watches.
#include <fcntl.h>
#include <spawn.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <csignal>
#include <cstdio>
#include <cstring>
#include <utility>

#include "base/os/descriptors.h"
#include "ctl/cli/exit.h"
#include "ctl/v2/cluster.h"
#include "ctl/v2/documents.h"
#include "ctl/v2/nodes.h"
#include "ctl/v2/terminal.h"
#include "ctl/v2/verbs.h"

namespace fairlead::ctl::v2 {
namespace {

constexpr const char* kNoJson =
    "client: response is invalid json. The endpoint is probably not valid etcd cluster endpoint";
constexpr std::string_view kIndexCleared = "401: ";
constexpr useconds_t kWatchPauseMicros = 50'000;
constexpr size_t kValueBytesMax = 128 << 20;  // no server accepts more
constexpr int kCommandsMax = 256;             // concurrent child processes of exec-watch

struct KeysResult {
  Response response;
  uint64_t index = 0;
  const Node& node() const { return response.nodes[0]; }
};

KeysResult keys_result(const Reply& reply) {
  if (reply.failed()) fail_with(kExitServerError, reply.error);
  if (reply.status != 200 && reply.status != 201)
    fail_with(kExitServerError, parse_key_error(reply.body).value_or(kNoJson));
  if (reply.body.empty()) fail_with(kExitServerError, "client: response body is empty");
  Result<Response> response = parse_response(reply.body);
  if (!response.is_ok()) fail_with(kExitServerError, kNoJson);
  return {std::move(*response), reply.index};
}

bool simple(const Context& c) { return c.text("output") == "simple"; }

void show(const Context& c, const KeysResult& result) {
  if (const auto text = formatted(result.response, result.index, c.text("output")))
    print(*text);
  else
    fprintf(stderr, "Unsupported output format: %s\n", c.text("output").c_str());
}

// `words`: how many arguments the command takes.
const std::string& key_of(const Context& c, size_t words = 1) {
  if (c.args().empty()) fail_with(kExitBadArgs, "key required");
  warn_extra_arguments(c, words);
  return c.args()[0];
}

std::string value_of(const Context& c) {
  if (c.args().size() > 1) return c.args()[1];
  std::string value;
  std::array<char, 1 << 16> buffer{};
  while (const size_t size = fread(buffer.data(), 1, buffer.size(), stdin)) {
    value.append(buffer.data(), size);
    if (value.size() > kValueBytesMax) fail_with(kExitBadArgs, "the value is larger than 128 MiB");
  }
  if (value.empty() || ferror(stdin)) fail_with(kExitBadArgs, "value required");
  return value;
}

void add_conditions(Request& request, const std::string& value, int64_t index) {
  if (!value.empty()) request.query["prevValue"] = value;
  if (index != 0) request.query["prevIndex"] = std::to_string(static_cast<uint64_t>(index));
}

KeysResult read_key(const Context& c, Cluster& cluster, const std::string& key) {
  Request request = key_request("GET", key);
  request.query = {
      {"quorum", c.text("quorum")}, {"recursive", c.on("recursive") ? "true" : "false"}, {"sorted", c.text("sort")}};
  return keys_result(cluster.send(request));
}

void get(Context& c) {
  Cluster cluster(c);
  const KeysResult result = read_key(c, cluster, key_of(c));
  if (result.node().dir) fail_plain(result.node().key + ": is a directory");
  show(c, result);
}

void list(Context& c) {
  Cluster cluster(c);
  const KeysResult result = read_key(c, cluster, c.args().empty() ? "/" : key_of(c));
  if (simple(c))
    print(listing(result.response, c.on("p")));
  else
    show(c, result);
}

enum class Target : uint8_t { kKey, kDirectory };
enum class Before : uint8_t { kAny, kAbsent, kPresent };

void write_key(Context& c, Target target, Before before) {
  Cluster cluster(c);
  const bool in_order = c.on("in-order");
  Request request = key_request(in_order ? "POST" : "PUT", key_of(c, target == Target::kKey ? 2 : 1));
  Parameters form;
  if (target == Target::kKey)
    form["value"] = value_of(c);
  else
    request.query["dir"] = "true";
  if (c.number("ttl") > 0) form["ttl"] = c.text("ttl");
  if (before != Before::kAny && !in_order) request.query["prevExist"] = before == Before::kPresent ? "true" : "false";
  add_conditions(request, c.text("swap-with-value"), c.number("swap-with-index"));
  request.body = encoded(form);
  request.at_most_once = before == Before::kAbsent;
  const KeysResult result = keys_result(cluster.send(request));
  if (target == Target::kKey || !simple(c)) show(c, result);
}

void remove_key(Context& c, bool dir) {
  Cluster cluster(c);
  Request request = key_request("DELETE", key_of(c));
  if (dir) request.query["dir"] = "true";
  if (c.on("recursive")) request.query["recursive"] = "true";
  add_conditions(request, c.text("with-value"), c.number("with-index"));
  request.at_most_once = true;
  const KeysResult result = keys_result(cluster.send(request));
  if (!result.node().dir || !simple(c)) show(c, result);
}

class Watcher {
 public:
  Watcher(const Context& c, Cluster& cluster, const std::string& key)
      : cluster_(cluster), request_(key_request("GET", key)), from_now_(c.number("after-index") == 0) {
    const auto after_index = static_cast<uint64_t>(c.number("after-index"));
    request_.query = {{"recursive", c.text("recursive")},
                      {"wait", "true"},
                      {"waitIndex", std::to_string(after_index ? after_index + 1 : 0)}};
    succeed_on_interrupt();
  }

  KeysResult next() {
    Reply reply = cluster_.send(request_);
    while (ended_without_event(reply)) reply = resume(reply.index);
    KeysResult result = keys_result(reply);
    from_now_ = false;
    request_.query["waitIndex"] = std::to_string(result.node().modified_index + 1);
    return result;
  }

 private:
  // A watch without an index resumes at the index where it started, so that it misses no event between requests.
  Reply resume(uint64_t began_at) {
    usleep(kWatchPauseMicros);
    if (!from_now_) return cluster_.send(request_);
    if (request_.query["waitIndex"] == "0" && began_at != 0) request_.query["waitIndex"] = std::to_string(began_at + 1);
    Reply reply = cluster_.send(request_);
    if (!parse_key_error(reply.body).value_or("").starts_with(kIndexCleared)) return reply;
    fprintf(stderr, "The watch was interrupted and resumes at the current index. It may have missed a change.\n");
    request_.query["waitIndex"] = "0";
    return cluster_.send(request_);
  }

  Cluster& cluster_;
  Request request_;
  bool from_now_;  // no index is known yet from a flag or an event
};

void watch(Context& c) {
  Cluster cluster(c);
  Watcher watcher(c, cluster, key_of(c));
  while (true) {
    const KeysResult event = watcher.next();
    if (event.node().dir) continue;
    if (c.on("recursive")) print("[" + event.response.action + "] " + event.node().key + "\n");
    show(c, event);
    flush_output();
    if (!c.on("forever")) return;
  }
}

std::vector<std::string> environment_for(const KeysResult& event) {
  const Node& node = event.node();
  if ((node.key + node.value).find('\0') != std::string::npos) fail_plain("exec: environment variable contains NUL");
  std::vector<std::string> all = {"ETCD_WATCH_ACTION=" + event.response.action,
                                  "ETCD_WATCH_MODIFIED_INDEX=" + std::to_string(node.modified_index),
                                  "ETCD_WATCH_KEY=" + node.key, "ETCD_WATCH_VALUE=" + node.value};
  const auto added = static_cast<ptrdiff_t>(all.size());
  for (char** entry = environ; *entry; ++entry) {
    const std::string_view text = *entry, name = text.substr(0, text.find('=') + 1);
    if (std::none_of(all.begin(), all.begin() + added, [&](const std::string& own) { return own.starts_with(name); }))
      all.emplace_back(text);
  }
  return all;
}

std::vector<char*> pointers(std::vector<std::string>& words) {
  std::vector<char*> out;
  for (std::string& word : words) out.push_back(word.data());
  out.push_back(nullptr);
  return out;
}

// Starts the command in the background. It inherits neither standard input nor sockets.
void start(std::vector<std::string> command, std::vector<std::string> environment) {
  posix_spawn_file_actions_t files{};
  posix_spawn_file_actions_init(&files);
  posix_spawn_file_actions_addopen(&files, STDIN_FILENO, "/dev/null", O_RDONLY, 0);
  os::close_in_child_from(&files, STDERR_FILENO + 1);
  sigset_t ignored_here{};
  sigemptyset(&ignored_here);
  sigaddset(&ignored_here, SIGPIPE);
  posix_spawnattr_t attributes{};
  posix_spawnattr_init(&attributes);
  posix_spawnattr_setsigdefault(&attributes, &ignored_here);
  posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETSIGDEF);
  pid_t child = 0;
  const int error = posix_spawnp(&child, command[0].c_str(), &files, &attributes, pointers(command).data(),
                                 pointers(environment).data());
  posix_spawnattr_destroy(&attributes);
  posix_spawn_file_actions_destroy(&files);
  if (error != 0) fail_plain("exec: \"" + command[0] + "\": " + strerror(error));
}

void exec_watch(Context& c) {
  Cluster cluster(c);
  const std::vector<std::string>& args = c.args();
  // The form is "KEY -- COMMAND", or "COMMAND KEY" if the flag parser has consumed the "--".
  const bool key_first = args.size() > 1 && std::find(args.begin() + 1, args.end(), "--") != args.end();
  if (args.size() < (key_first ? 3U : 2U)) fail_with(kExitBadArgs, "key and command to exec required");
  const std::vector<std::string> command(args.begin() + (key_first ? 2 : 0), args.end() - (key_first ? 0 : 1));
  Watcher watcher(c, cluster, key_first ? args.front() : args.back());
  int running = 0;
  while (true) {
    const KeysResult event = watcher.next();
    if (event.node().dir) {
      fprintf(stderr, "Ignored dir %s change\n", event.node().key.c_str());
      continue;
    }
    while (running > 0 && waitpid(-1, nullptr, running < kCommandsMax ? WNOHANG : 0) != 0) --running;
    start(command, environment_for(event));
    ++running;
  }
}

Command& add_writer(Command& root, const char* use, const char* about, Target target, Before before) {
  return root.add(use, about, [=](Context& c) { write_key(c, target, before); })
      .flag(Kind::kInt, "ttl", "0", "time to live in seconds");
}

Command& add_reader(Command& root, const char* use, const char* about, Command::Run run) {
  return root.add(use, about, std::move(run))
      .flag(Kind::kBool, "sort", "false", "sort the results")
      .flag(Kind::kBool, "quorum", "false", "use a linearizable read", 'q');
}

Command& add_watcher(Command& root, const char* use, const char* about, Command::Run run) {
  return root.add(use, about, std::move(run))
      .flag(Kind::kInt, "after-index", "0", "start with the first change after this index")
      .flag(Kind::kBool, "recursive", "false", "also watch all child keys", 'r');
}

}  // namespace

void add_key_verbs(Command& root) {
  add_reader(root, "get <key>", "Prints the value of a key", get);
  add_reader(root, "ls [key]", "Lists a directory", list)
      .flag(Kind::kBool, "recursive", "false", "also list subdirectories", 'r')
      .flag(Kind::kBool, "p", "false", "append a slash to directory names", 'p');
  add_writer(root, "set <key> [value]", "Sets a key to a value, or to standard input", Target::kKey, Before::kAny)
      .flag(Kind::kString, "swap-with-value", "", "set the key only if it has this value")
      .flag(Kind::kInt, "swap-with-index", "0", "set the key only if it has this modified index");
  add_writer(root, "setdir <key>", "Creates a directory, replacing a key of that name", Target::kDirectory,
             Before::kAny);
  add_writer(root, "mk <key> [value]", "Creates a key that does not exist yet", Target::kKey, Before::kAbsent)
      .flag(Kind::kBool, "in-order", "false", "create an in-order key in the directory <key>");
  add_writer(root, "mkdir <key>", "Creates a directory that does not exist yet", Target::kDirectory, Before::kAbsent);
  add_writer(root, "update <key> [value]", "Updates an existing key", Target::kKey, Before::kPresent);
  add_writer(root, "updatedir <key>", "Updates the TTL of an existing directory", Target::kDirectory, Before::kPresent);
  root.add("rm <key>", "Removes a key or a directory", [](Context& c) { remove_key(c, c.on("dir")); })
      .flag(Kind::kBool, "dir", "false", "allow removing an empty directory")
      .flag(Kind::kBool, "recursive", "false", "remove a directory and its contents", 'r')
      .flag(Kind::kString, "with-value", "", "remove the key only if it has this value")
      .flag(Kind::kInt, "with-index", "0", "remove the key only if it has this modified index");
  root.add("rmdir <key>", "Removes an empty directory or a key", [](Context& c) { remove_key(c, true); });
  add_watcher(root, "watch <key>", "Prints the next change of a key", watch)
      .flag(Kind::kBool, "forever", "false", "keep watching until Ctrl-C", 'f');
  add_watcher(root, "exec-watch <key> -- <command> [args...]", "Runs a command for each change of a key", exec_watch);
}

}  // namespace fairlead::ctl::v2
