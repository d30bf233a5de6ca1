// Runs a program and collects its standard output. Standard error is inherited. Thread-safe.
#pragma once

#include <chrono>
#include <functional>
#include <map>
#include <string>
#include <vector>

#include "base/status.h"

namespace fairlead::kube {

inline constexpr size_t kSubprocessOutputBytesMax = 1u << 20;

struct Subprocess {
  std::vector<std::string> command;        // the program, looked up in PATH, and its arguments
  std::map<std::string, std::string> env;  // added to the inherited environment
  bool inherit_stdin = false;
  std::chrono::milliseconds timeout = std::chrono::minutes(5);  // enough to log in with a browser
  // If set, it is called every few milliseconds, and may consume the output so far. Returning false kills the program.
  std::function<bool(std::string& output)> on_poll = {};
};

// Returns kNotFound if the program does not exist, and an error for a non-zero exit code. A program that exceeds the
// time or output limit is killed.
Result<std::string> output_of(const Subprocess& process);

}  // namespace fairlead::kube
