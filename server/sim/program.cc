#include "server/sim/program.h"

#include <algorithm>

namespace fairlead::sim {

Program::Program(std::string name, Machine machine, uint64_t seed, Main main)
    : name_(std::move(name)), machine_(std::move(machine)), prng_(seed) {
  start([this, main = std::move(main)] {
    log("started");
    result_ = main(*this);
    log("exited: " + result_->to_string());
  });
  step();
}

Program::~Program() {
  killed_ = true;
  step();
  CHECK(result_.has_value(), "a killed program must end");
  for (Fiber& fiber : fibers_) fiber.thread.join();
}

Program::Fiber& Program::start(std::function<void()> main) {
  Fiber& fiber = fibers_.emplace_back();
  fiber.thread = std::thread([this, &fiber, main = std::move(main)] {
    std::unique_lock lock(mutex_);
    fiber.resumed.wait(lock, [&] { return running_ == &fiber; });
    lock.unlock();
    main();
    lock.lock();
    fiber.done = true;
    running_ = nullptr;
    yielded_.notify_one();
  });
  return fiber;
}

void Program::step() {
  for (bool progress = true; std::exchange(progress, false);) {
    for (Fiber& fiber : fibers_) {
      const bool timed_out = now_ms() >= fiber.wake_at_ms || (killed_ && fiber.wake_at_ms < replicator::kForeverMs);
      if (fiber.done || !(timed_out || (fiber.condition != nullptr && (*fiber.condition)()))) continue;
      std::unique_lock lock(mutex_);
      running_ = &fiber;
      fiber.resumed.notify_one();
      yielded_.wait(lock, [this] { return running_ == nullptr; });
      progress = true;
    }
  }
}

int64_t Program::next_timeout_ms() const {
  int64_t next = replicator::kForeverMs;
  for (const Fiber& fiber : fibers_)
    if (!fiber.done) next = std::min(next, fiber.wake_at_ms);
  return next;
}

void Program::wait(int64_t ms, const std::function<bool()>& condition) {
  if (ms <= 0 || (condition && condition())) return;
  std::unique_lock lock(mutex_);
  CHECK(running_ != nullptr, "only the threads of a program can wait");
  Fiber& self = *running_;
  self.wake_at_ms = now_ms() + ms;
  self.condition = condition ? &condition : nullptr;
  running_ = nullptr;
  yielded_.notify_one();
  self.resumed.wait(lock, [&] { return running_ == &self; });
}

Status Program::sleep(int64_t ms) {
  if (!killed_) wait(ms, nullptr);
  return killed_ ? Status(Code::kCancelled, "killed") : Status();
}

void Program::log(const std::string& message) {
  if (!killed_) machine_.log(name_, message);
}

std::unique_ptr<replicator::Thread> Program::spawn(std::function<void()> main) {
  class Joining final : public replicator::Thread {
   public:
    Joining(Program& program, const Fiber& fiber) : program_(program), fiber_(fiber) {}
    ~Joining() override {
      program_.wait(replicator::kForeverMs, [this] { return fiber_.done; });
    }
    Joining(const Joining&) = delete;
    Joining& operator=(const Joining&) = delete;

   private:
    Program& program_;
    const Fiber& fiber_;
  };
  return std::make_unique<Joining>(*this, start(std::move(main)));
}

}  // namespace fairlead::sim
