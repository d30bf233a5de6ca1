// The life of one container: start, probes, stop, restart with back-off, and its status. Threads: the main thread.
#pragma once

#include <memory>
#include <optional>
#include <string>

#include "operator/local/command.h"
#include "operator/local/probe.h"

namespace fairlead::local {

class Container {
 public:
  enum class Restart : uint8_t { kAlways, kOnFailure, kNever };

  Container(const Sandbox& sandbox, Json spec, Restart restart);

  // Does what is due. A new process starts only if `volumes` is OK.
  void step(const Status& volumes);
  // SIGTERM, SIGKILL after the grace period, and no restart. Call it in place of step() until it does not run.
  void stop(std::chrono::seconds grace);

  bool runs() const { return process_ != nullptr; }
  bool has_run() const { return starts_ > 0; }
  bool is_ready() const { return ready_; }
  std::optional<int> final_exit_code() const { return final_exit_code_; }  // nothing: it runs, or will
  Json status() const;                                                     // a ContainerStatus

 private:
  struct Probes {
    Probe startup, readiness, liveness;
  };

  Status start();
  void probe();
  void terminate(std::chrono::seconds grace);
  void supervise();
  void ended(int exit_code, const std::string& message);
  void wait(const char* reason, std::string_view message, Clock::duration time);

  const Sandbox& sandbox_;
  Json spec_;
  Restart restart_;
  std::optional<Probes> probes_;  // before process_: they wait for their requests, which end with the process
  std::unique_ptr<Process> process_;
  Json state_, last_state_ = Json::object();
  std::optional<int> final_exit_code_;
  int starts_ = 0;
  bool started_ = false, ready_ = false;
  std::chrono::seconds back_off_{0};
  Clock::time_point start_at_;
  std::optional<Clock::time_point> kill_at_;
};

}  // namespace fairlead::local
