// Runs a command and its descendants in a process group. A separate watchdog process kills the group when a deadline
// passes or the calling process dies. The deadline therefore holds even if the caller gets SIGKILL or SIGSTOP.
//
// An interactive command gets the terminal, and job control passes through. Not thread-safe.
#pragma once

#include <sys/types.h>

#include <chrono>
#include <optional>
#include <string>
#include <vector>

namespace fairlead::ctl {

// Formats an exec error like Go's os/exec, as etcdctl prints it.
std::string spawn_error_text(const std::string& program, int error);

class ProcessGroup {
 public:
  using Time = std::chrono::steady_clock::time_point;

  ProcessGroup() = default;
  ProcessGroup(const ProcessGroup&) = delete;
  ProcessGroup& operator=(const ProcessGroup&) = delete;
  ~ProcessGroup();  // kills the remaining processes

  int start(std::vector<std::string> words, Time deadline);  // `words` is argv; returns 0 or an errno value
  void set_deadline(Time deadline);
  void send(int signal) const;
  // Reaps processes and handles job control. Returns whether any process of the group is left.
  bool poll();
  // Returns the exit code of the command once it has exited, or 128 + N if signal N killed it.
  std::optional<int> exit_code() const { return exit_code_; }

 private:
  void on_stop(int signal);                        // handles a job control stop, such as Ctrl-Z
  bool move_terminal(pid_t from, pid_t to) const;  // changes the terminal's foreground process group

  pid_t group_ = 0;
  int watchdog_fd_ = -1;
  int terminal_fd_ = -1;
  Time deadline_;
  std::optional<int> exit_code_;
};

}  // namespace fairlead::ctl
