// Runs a child process with cluster DNS and restricted write access. It is killed when this process exits.
//
// Use it only on the main thread, because the kernel kills a child when the thread that started it exits.
#pragma once

#include <sys/types.h>

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "operator/local/files.h"

namespace fairlead::local {

struct Launch {
  Path program;
  std::vector<std::string> arguments;    // including argv[0]
  std::vector<std::string> environment;  // NAME=value; nothing is inherited
  Path directory;                        // the working directory
  Path log;                              // standard output and error
  std::vector<Path> writable;            // the only directories that the process may write to
};

// Returns whether the kernel enforces Launch::writable, which requires Landlock (Linux 5.19 or later).
bool can_restrict_writes();

class Process {
 public:
  static Result<std::unique_ptr<Process>> start(Launch launch);
  Process(const Process&) = delete;
  Process& operator=(const Process&) = delete;
  ~Process();  // kills it and waits

  pid_t pid() const { return pid_; }
  void signal(int number);
  // Returns nullopt while the process runs, and 128 + N if signal N killed it.
  std::optional<int> exit_code();

 private:
  explicit Process(pid_t pid) : pid_(pid) {}
  const pid_t pid_;
  std::optional<int> exit_code_;
};

}  // namespace fairlead::local
