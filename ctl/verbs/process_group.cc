#include "ctl/verbs/process_group.h"

#include <fcntl.h>
#include <poll.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <cctype>
#include <cerrno>
#include <csignal>
#include <cstring>
#include <utility>

#include "ctl/cli/exit.h"
#include "ctl/cli/go_format.h"

namespace fairlead::ctl {
namespace {

// Reads new deadlines from `fd`. It runs after fork() in a program with threads, so it makes only system calls.
[[noreturn]] void run_watchdog(int fd, pid_t group, ProcessGroup::Time deadline) {
  for (;;) {
    const int64_t left_ms = (deadline - std::chrono::steady_clock::now()) / std::chrono::milliseconds(1);
    pollfd input{fd, POLLIN, 0};
    const int ready = ::poll(&input, 1, static_cast<int>(std::clamp<int64_t>(left_ms, 0, 60'000)));
    if (ready > 0 ? read(fd, &deadline, sizeof deadline) <= 0 : left_ms <= 0) break;
  }
  kill(-group, SIGKILL);
  _exit(0);
}

// Waits for a message on `fd`, so that the command never runs without its watchdog. Sends back the error of exec.
[[noreturn]] void exec_when_ready(int fd, char** argv) {
  if (int error = 0; read(fd, &error, sizeof error) > 0) {
    std::signal(SIGPIPE, SIG_DFL);
    execvp(argv[0], argv);
    error = errno;
    ::send(fd, &error, sizeof error, MSG_NOSIGNAL);
  }
  _exit(127);
}

}  // namespace

std::string spawn_error_text(const std::string& program, int error) {
  if (error == ENOENT && program.find('/') == std::string::npos)
    return "exec: " + go_quote(program) + ": executable file not found in $PATH";
  return "fork/exec " + program + ": " + errno_text(error);
}

ProcessGroup::~ProcessGroup() {
  if (group_ == 0) return;
  send(SIGKILL);
  move_terminal(group_, getpgrp());
  close(watchdog_fd_);
  close(terminal_fd_);
}

int ProcessGroup::start(std::vector<std::string> words, Time deadline) {
  // Orphans become children of this process. Under an init that does not reap them, the group would never be empty.
  prctl(PR_SET_CHILD_SUBREAPER, 1);
  std::signal(SIGCHLD, SIG_DFL);
  std::vector<char*> argv;
  for (std::string& word : words) argv.push_back(word.data());
  argv.push_back(nullptr);
  int watchdog[2], child[2];
  for (int* ends : {watchdog, child})
    if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, ends) != 0) return errno;
  watchdog_fd_ = watchdog[0];

  const pid_t pid = fork();
  if (pid < 0) return errno;
  if (pid == 0) {
    close(child[0]);
    exec_when_ready(child[1], argv.data());
  }
  close(child[1]);
  group_ = pid;
  setpgid(pid, pid);

  const pid_t watchdog_pid = fork();
  if (watchdog_pid < 0) return errno;
  if (watchdog_pid == 0) {
    close(watchdog[0]);
    run_watchdog(watchdog[1], group_, deadline);
  }
  close(watchdog[1]);
  setpgid(watchdog_pid, watchdog_pid);  // signals for this process's group must not reach it

  terminal_fd_ = open("/dev/tty", O_RDWR | O_CLOEXEC);
  // In a pipeline another process may need the terminal. There the command gets it when it first uses it.
  if (isatty(STDIN_FILENO) && isatty(STDOUT_FILENO)) move_terminal(getpgrp(), group_);

  int error = 0;
  ::send(child[0], &error, sizeof error, MSG_NOSIGNAL);
  TEMP_FAILURE_RETRY(recv(child[0], &error, sizeof error, 0));
  close(child[0]);
  return error;
}

void ProcessGroup::set_deadline(Time deadline) {
  if (std::exchange(deadline_, deadline) != deadline)
    ::send(watchdog_fd_, &deadline, sizeof deadline, MSG_NOSIGNAL | MSG_DONTWAIT);
}

void ProcessGroup::send(int signal) const {
  kill(-group_, signal);
  if (signal == SIGTERM) kill(-group_, SIGCONT);  // a stopped process would not act on it
}

bool ProcessGroup::poll() {
  int status = 0;
  for (pid_t pid = 0; (pid = waitpid(-1, &status, WNOHANG | WUNTRACED)) > 0;) {
    if (pid != group_) continue;
    if (WIFSTOPPED(status))
      on_stop(WSTOPSIG(status));
    else
      exit_code_ = WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status);
  }
  return !exit_code_ || kill(-group_, 0) == 0 || errno == EPERM;
}

void ProcessGroup::on_stop(int signal) {
  if (terminal_fd_ < 0 || (signal == SIGSTOP && tcgetpgrp(terminal_fd_) != group_)) return;
  const bool needs_terminal = signal == SIGTTIN || signal == SIGTTOU;
  if (!needs_terminal || !move_terminal(getpgrp(), group_)) {
    // Ctrl-Z, or a background job that needs the terminal. The shell's whole job stops until the user resumes it.
    move_terminal(group_, getpgrp());
    kill(0, SIGTSTP);
    move_terminal(getpgrp(), group_);
  }
  send(SIGCONT);
}

bool ProcessGroup::move_terminal(pid_t from, pid_t to) const {
  if (terminal_fd_ < 0 || tcgetpgrp(terminal_fd_) != from) return false;
  const auto previous = std::signal(SIGTTOU, SIG_IGN);
  const bool moved = tcsetpgrp(terminal_fd_, to) == 0;
  std::signal(SIGTTOU, previous);
  return moved;
}

}  // namespace fairlead::ctl
