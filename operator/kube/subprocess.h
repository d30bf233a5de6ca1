// Runs a program and collects its standard output. Its standard error is ours. Threads: any.
#pragma once

#include <chrono>
#include <map>
#include <string>
#include <vector>

#include "base/status.h"

namespace fairlead::kube {

inline constexpr size_t kSubprocessOutputBytesMax = 1u << 20;

struct Subprocess {
  std::vector<std::string> command;        // the program, looked up in PATH, and its arguments
  std::map<std::string, std::string> env;  // added to our environment
  bool inherit_stdin = false;
  std::chrono::milliseconds timeout = std::chrono::minutes(5);  // enough to log in with a browser
};

// kNotFound: no such program. An exit code other than 0 is an error. A program that exceeds a limit is killed.
Result<std::string> output_of(const Subprocess& process);

}  // namespace fairlead::kube
