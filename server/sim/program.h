// Runs blocking code of server/replicator in the simulation. It has a thread of its own, but either that thread or the
// simulation runs at any time, so the result is deterministic.
#pragma once

#include <condition_variable>
#include <mutex>
#include <thread>

#include "server/replicator/source.h"
#include "server/sim/site.h"

namespace fairlead::sim {

class Program final : public replicator::Environment {
 public:
  using Main = std::function<Status(replicator::Environment&, replicator::Source&, replicator::Connection& target)>;

  Program(std::string name, Site& from, Site& to, uint64_t seed, Main main);
  ~Program() override;  // like SIGKILL: requests that were sent may still arrive
  Program(const Program&) = delete;
  Program& operator=(const Program&) = delete;

  void step();  // continues the program if what it waits for has happened
  const std::optional<Status>& result() const { return result_; }
  const std::string& name() const { return name_; }

  int64_t now_ms() override { return clock_.now() / io::kMillisecond; }
  Status sleep(int64_t ms) override { return wait(ms, nullptr); }
  uint64_t random() override { return prng_.next() | 1; }
  void log(const std::string& message) override { clock_.record_step(name_.c_str(), message, clock_.trace); }

 private:
  class Link;
  Status wait(int64_t ms, Site::Response response);
  void hand_over(bool to_program);

  const std::string name_;
  Cluster& clock_;
  io::sim::Prng prng_;
  int64_t wake_at_ms_ = 0;
  Site::Response awaited_;
  bool killed_ = false;
  std::optional<Status> result_;
  std::mutex mutex_;
  std::condition_variable turn_changed_;
  bool running_ = true;
  std::thread thread_;
};

}  // namespace fairlead::sim
