#include "operator/kube/subprocess.h"

#include <fcntl.h>
#include <poll.h>
#include <spawn.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cerrno>
#include <csignal>

#include "base/os/descriptors.h"

namespace fairlead::kube {

namespace {

std::vector<std::string> environment_with(const std::map<std::string, std::string>& added) {
  std::vector<std::string> all;
  for (char** entry = environ; *entry != nullptr; entry++) {
    const std::string text = *entry;
    if (!added.contains(text.substr(0, text.find('=')))) all.push_back(text);
  }
  for (const auto& [name, value] : added) all.push_back(name + "=" + value);
  return all;
}

std::vector<char*> pointers_to(const std::vector<std::string>& words) {
  std::vector<char*> pointers;
  for (const std::string& word : words) pointers.push_back(const_cast<char*>(word.c_str()));
  pointers.push_back(nullptr);
  return pointers;
}

// The operator blocks SIGTERM and ignores SIGPIPE, and a child would inherit both.
void reset_signals(posix_spawnattr_t* attributes) {
  sigset_t signals;
  sigemptyset(&signals);
  posix_spawnattr_setsigmask(attributes, &signals);
  sigaddset(&signals, SIGPIPE);
  posix_spawnattr_setsigdefault(attributes, &signals);
  posix_spawnattr_setflags(attributes, POSIX_SPAWN_SETSIGMASK | POSIX_SPAWN_SETSIGDEF);
}

Result<pid_t> spawn(const Subprocess& process, int output_fd) {
  posix_spawn_file_actions_t files;
  posix_spawn_file_actions_init(&files);
  posix_spawn_file_actions_adddup2(&files, output_fd, STDOUT_FILENO);
  if (!process.inherit_stdin) posix_spawn_file_actions_addopen(&files, STDIN_FILENO, "/dev/null", O_RDONLY, 0);
  os::close_in_child_from(&files, STDERR_FILENO + 1);
  posix_spawnattr_t attributes;
  posix_spawnattr_init(&attributes);
  reset_signals(&attributes);
  pid_t pid = 0;
  const int error =
      posix_spawnp(&pid, process.command[0].c_str(), &files, &attributes, pointers_to(process.command).data(),
                   pointers_to(environment_with(process.env)).data());
  posix_spawnattr_destroy(&attributes);
  posix_spawn_file_actions_destroy(&files);
  if (error == ENOENT) return not_found("program not found");
  if (error != 0) return io_error("the program cannot be started", error);
  return pid;
}

// Waits briefly and appends the available output. Returns false if there was none.
bool read_some(pollfd& pipe, std::string& output) {
  if (::poll(&pipe, 1, 5) <= 0) return false;
  char buffer[16384];
  const ssize_t size = ::read(pipe.fd, buffer, sizeof buffer);
  if (size == 0) pipe.fd = -1;  // from now on poll() only sleeps
  if (size > 0) output.append(buffer, size);
  return size > 0;
}

Status check_exit(int wait_status) {
  if (WIFSIGNALED(wait_status)) return internal_error("killed by signal " + std::to_string(WTERMSIG(wait_status)));
  if (WEXITSTATUS(wait_status) != 0)
    return internal_error("failed with exit code " + std::to_string(WEXITSTATUS(wait_status)));
  return {};
}

// Waits for the process, not for the end of the pipe: a browser that it has started may keep that open.
Result<std::string> collect(pid_t pid, int fd, const Subprocess& process) {
  const auto deadline = std::chrono::steady_clock::now() + process.timeout;
  pollfd pipe{fd, POLLIN, 0};
  std::string output;
  int wait_status = 0;
  bool ended = false, stopped = false;
  while (output.size() <= kSubprocessOutputBytesMax && std::chrono::steady_clock::now() < deadline) {
    stopped = process.on_poll && !process.on_poll(output);
    if (stopped) break;
    ended = ended || ::waitpid(pid, &wait_status, WNOHANG) != 0;
    if (read_some(pipe, output) || !ended) continue;
    RETURN_IF_ERROR(check_exit(wait_status));
    return output;
  }
  if (!ended) {
    ::kill(pid, SIGKILL);
    ::waitpid(pid, nullptr, 0);
  }
  if (stopped) return Status(Code::kCancelled, "stopped");
  if (output.size() > kSubprocessOutputBytesMax) return Status(Code::kResourceExhausted, "printed more than 1 MiB");
  return Status(Code::kDeadlineExceeded, "timed out");
}

}  // namespace

Result<std::string> output_of(const Subprocess& process) {
  CHECK(!process.command.empty());
  int ends[2];
  if (::pipe2(ends, O_CLOEXEC) != 0) return io_error("pipe", errno);
  const Result<pid_t> pid = spawn(process, ends[1]);
  ::close(ends[1]);
  Result<std::string> output = pid.is_ok() ? collect(*pid, ends[0], process) : pid.status();
  ::close(ends[0]);
  return output;
}

}  // namespace fairlead::kube
