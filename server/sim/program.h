// Runs the blocking code of ctl/replication in the simulation. A program has real threads, but either one of them or the
// simulation runs at any time, so the result is deterministic.
#pragma once

#include <atomic>
#include <condition_variable>
#include <list>
#include <mutex>
#include <optional>
#include <thread>

#include "ctl/stream/cluster.h"
#include "server/io/sim/prng.h"

namespace fairlead::sim {

class Program final : public replicator::Environment {
 public:
  struct Machine {
    std::function<int64_t()> now_ms;
    std::function<void(const std::string& program, const std::string& message)> log;
  };
  using Main = std::function<Status(Program&)>;

  Program(std::string name, Machine machine, uint64_t seed, Main main);
  ~Program() override;  // like SIGKILL: requests that were sent may still arrive
  Program(const Program&) = delete;
  Program& operator=(const Program&) = delete;

  void step();  // continues each thread for which what it waits for has happened
  int64_t next_timeout_ms() const;
  const std::optional<Status>& result() const { return result_; }
  const std::string& name() const { return name_; }
  // A killed program unwinds without any effect, because all of its calls fail.
  const std::atomic<bool>& killed() const { return killed_; }

  int64_t now_ms() override { return machine_.now_ms(); }
  Status sleep(int64_t ms) override;
  uint64_t random() override { return prng_.next() | 1; }
  void log(const std::string& message) override;
  void wait(int64_t ms, const std::function<bool()>& condition) override;
  std::unique_ptr<replicator::Thread> spawn(std::function<void()> main) override;

 private:
  struct Fiber {
    int64_t wake_at_ms = 0;
    const std::function<bool()>* condition = nullptr;
    bool done = false;
    std::condition_variable resumed;
    std::thread thread;
  };
  Fiber& start(std::function<void()> main);

  const std::string name_;
  const Machine machine_;
  io::sim::Prng prng_;
  std::atomic<bool> killed_ = false;
  std::optional<Status> result_;
  std::list<Fiber> fibers_;
  std::mutex mutex_;
  std::condition_variable yielded_;
  Fiber* running_ = nullptr;  // null while the simulation runs
};

}  // namespace fairlead::sim
