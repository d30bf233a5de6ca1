// Emulates a pod's container with a local process: start, probes, stop, restart and status. Main thread only.
#pragma once

#include <memory>
#include <optional>
#include <string>

#include "base/backoff.h"
#include "operator/local/command.h"
#include "operator/local/probe.h"

namespace fairlead::local {

class Container {
 public:
  enum class Restart : uint8_t { kAlways, kOnFailure, kNever };

  Container(const Sandbox& sandbox, Json spec, Restart restart);

  // Advances the container's state. A process starts only if `volumes`, the result of the pod's volume setup, is OK.
  void step(const Status& volumes);
  // Sends SIGTERM, then SIGKILL after the grace period. Call it instead of step() until the process has exited.
  void stop(std::chrono::seconds grace);

  bool is_running() const { return process_ != nullptr; }
  bool has_run() const { return starts_ > 0; }
  bool is_ready() const { return ready_; }
  // Returns the exit code once the container has exited and will not be restarted.
  std::optional<int> final_exit_code() const { return final_exit_code_; }
  Json status() const;  // a ContainerStatus

 private:
  struct Probes {
    Probe startup, readiness, liveness;
  };

  Status start();
  void probe();
  void terminate(std::chrono::seconds grace);
  void supervise();  // detects an exit, enforces the grace period and limits the log size
  void on_exit(int exit_code, const std::string& message);
  void set_waiting(const char* reason, std::string_view message, Clock::duration time);  // delays the start by `time`

  const Sandbox& sandbox_;  // the settings that all containers of the pod share
  Json spec_;
  Restart restart_;
  std::optional<Probes> probes_;  // Destroyed after process_, because a Probe's destructor waits for its request.
  std::unique_ptr<Process> process_;
  Json state_, last_state_ = Json::object();  // ContainerStatus.state and lastState
  std::optional<int> final_exit_code_;
  int starts_ = 0;
  bool started_ = false, ready_ = false;  // the results of the startup and readiness probes
  static constexpr std::chrono::seconds kBackOffMin{1}, kBackOffMax{30};
  Backoff<std::chrono::seconds> back_off_{kBackOffMin, kBackOffMax};
  Clock::time_point start_at_;                // the earliest time to start the next process
  std::optional<Clock::time_point> kill_at_;  // when the grace period ends
};

}  // namespace fairlead::local
