// Provides roughly synchronized wall clocks for testing TTLs. The default simulated clocks differ by up to an hour, so
// after a leader change a key of etcd's v2 API might not expire before the simulation finishes.
#pragma once

#include <functional>
#include <utility>

#include "server/io/io.h"

namespace fairlead::sim {

struct WallClock {
  static constexpr int64_t kUnixStart = 1'800'000'000 * io::kSecond;
  static constexpr int64_t kMillion = 1'000'000;
  io::Nanos skew = 0;
  int64_t drift_ppm = 0;

  // Converts the simulator's global time, `world`, to this clock's reading.
  int64_t unix_ns(io::Nanos world) const { return kUnixStart + skew + world + world * drift_ppm / kMillion; }
  io::Nanos to_simulator_time(int64_t unix_ns) const {  // the inverse of unix_ns(): returns the simulator's time
    const int64_t since = unix_ns - kUnixStart - skew, rate = kMillion + drift_ppm;
    return since / rate * kMillion + since % rate * kMillion / rate;  // in two parts: the product would overflow
  }
};

// Wraps a process's event loop and replaces its wall clock.
class WallClockLoop final : public io::Loop {
 public:
  WallClockLoop(io::Loop* loop, std::function<int64_t()> unix_ns) : loop_(loop), unix_ns_(std::move(unix_ns)) {}

  int64_t wall_ms() const override { return unix_ns_() / io::kMillisecond; }
  io::Nanos now() const override { return loop_->now(); }
  io::Nanos now_precise() const override { return loop_->now_precise(); }
  io::TimerId add_timer(io::Nanos at, std::function<void()> callback) override {
    return loop_->add_timer(at, std::move(callback));
  }
  void cancel_timer(io::TimerId id) override { loop_->cancel_timer(id); }
  void post(std::function<void()> closure) override { loop_->post(std::move(closure)); }
  // A turn hook runs once per event loop iteration.
  uint64_t add_turn_hook(std::function<void()> hook) override { return loop_->add_turn_hook(std::move(hook)); }
  void remove_turn_hook(uint64_t handle) override { loop_->remove_turn_hook(handle); }

 private:
  io::Loop* loop_;
  std::function<int64_t()> unix_ns_;
};

}  // namespace fairlead::sim
