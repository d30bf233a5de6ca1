// What the long-running commands share: signals, the clock, the log, and a source of either kind.
#pragma once

#include <atomic>
#include <chrono>
#include <csignal>
#include <random>
#include <thread>

#include "base/time.h"
#include "ctl/replication/etcd_source.h"
#include "proto/fairlead.pb.h"

namespace fairlead::ctl {

constexpr int64_t kNanosPerMs = 1'000'000;

inline std::atomic<bool> interrupted = false;

// A second signal ends the program at once.
inline void catch_signals() {
  struct sigaction action = {};
  action.sa_handler = [](int) { interrupted = true; };
  action.sa_flags = SA_RESETHAND | SA_RESTART;
  for (const int number : {SIGINT, SIGTERM}) sigaction(number, &action, nullptr);
  if (signal(SIGHUP, SIG_IGN) != SIG_IGN) sigaction(SIGHUP, &action, nullptr);  // unless it runs under nohup
}

template <typename Clock>
int64_t clock_ms() {
  return std::chrono::duration_cast<std::chrono::milliseconds>(Clock::now().time_since_epoch()).count();
}

inline int64_t unix_ms() { return clock_ms<std::chrono::system_clock>(); }

class Process final : public replicator::Environment {
 public:
  int64_t now_ms() override { return clock_ms<std::chrono::steady_clock>(); }
  Status sleep(int64_t ms) override {
    if (!interrupted) std::this_thread::sleep_for(std::chrono::milliseconds(ms));
    return interrupted.exchange(false) ? Status(Code::kCancelled, "interrupted") : Status();
  }
  uint64_t random() override {
    std::random_device device;
    return std::uniform_int_distribution<uint64_t>(1)(device);
  }
  void log(const std::string& message) override {
    fprintf(stderr, "%s %s\n", format_rfc3339(Timestamp::from_ms(unix_ms())).c_str(), message.c_str());
  }
};

// Finds out at the first contact whether the source is Fairlead or etcd.
class AnySource final : public replicator::Source {
 public:
  AnySource(Process& process, GrpcConnection& connection, EtcdSource::Options options)
      : connection_(connection), fairlead_(process, connection), etcd_(process, connection, std::move(options)) {}

  Result<replicator::ClusterStatus> status() override {
    if (detected_) return source_->status();
    const Status probe =
        connection_.call<fairleadpb::WriteProbeResponse>("/fairleadpb.Probe/Write", fairleadpb::WriteProbeRequest())
            .status();
    if (probe.is_ok())
      source_ = &fairlead_;
    else
      RETURN_IF_ERROR(probe.code() == Code::kUnimplemented ? etcd_.check_v2() : probe);
    detected_ = true;
    return source_->status();
  }
  Result<int64_t> compare_keys(replicator::Connection& target) override {
    if (!detected_) RETURN_IF_ERROR(status().status());
    return source_->compare_keys(target);
  }
  Result<replicator::ClusterStatus> change_role(const replicator::RoleRequest& request) override {
    return source_->change_role(request);
  }
  Status stream(const replicator::ClusterStatus& source, const replicator::ClusterStatus& target, int64_t from,
                const replicator::Consumer& consumer) override {
    return source_->stream(source, target, from, consumer);
  }
  Status compare(replicator::Connection& target, int64_t hashed) override { return source_->compare(target, hashed); }
  bool isolated() override { return source_->isolated(); }
  bool stopped() override { return source_->stopped(); }
  bool is_etcd() const { return source_ == &etcd_; }

 private:
  GrpcConnection& connection_;
  replicator::FairleadSource fairlead_;
  EtcdSource etcd_;
  replicator::Source* source_ = &etcd_;  // Only a switchover from etcd can finish without reaching its source.
  bool detected_ = false;
};

}  // namespace fairlead::ctl
