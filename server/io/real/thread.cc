#include "server/io/real/thread.h"

#include <pthread.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <time.h>
#include <unistd.h>

#include <algorithm>
#include <condition_variable>
#include <iterator>
#include <mutex>
#include <optional>
#include <thread>
#include <utility>
#include <vector>

#include "base/check.h"
#include "base/lifetime.h"
#include "server/io/real/workers.h"

namespace fairlead::io {
namespace {

double cpu_clock_seconds(clockid_t clock) {
  timespec time{};
  clock_gettime(clock, &time);
  return static_cast<double>(time.tv_sec) + static_cast<double>(time.tv_nsec) / 1e9;
}

// Three batches rotate, so that the mutex is taken once per batch and nothing is allocated.
class RealMailbox final : public Mailbox, private RealLoop::Pollable {
 public:
  // `on_lag` runs on the sender if the receiver has not taken the previous batch, with the age of that batch.
  RealMailbox(RealLoop& sender, RealLoop& receiver, std::function<void(Nanos)> on_lag)
      : sender_(sender), receiver_(receiver), on_lag_(std::move(on_lag)), fd_(eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC)) {
    CHECK(fd_ >= 0, "failed to create an eventfd");
    handle_ = receiver_.poll_add(fd_, EPOLLIN | EPOLLET, this);  // Edge triggering saves the read().
  }
  ~RealMailbox() override {
    receiver_.poll_remove(handle_);
    close(fd_);
  }

  Stats stats() const override {
    std::lock_guard lock(mutex_);
    return {sent_.tasks.size(), wakeups_};
  }

  // Returns whether an earlier batch was still waiting.
  bool flush() {
    if (filling_.tasks.empty()) return false;
    {
      std::lock_guard lock(mutex_);
      if (!sent_.tasks.empty()) {
        std::ranges::move(filling_.tasks, std::back_inserter(sent_.tasks));
        std::ranges::move(filling_.parts, std::back_inserter(sent_.parts));
        filling_.clear();
        return true;
      }
      std::swap(filling_, sent_);
      ++wakeups_;
    }
    woken_at_ = sender_.now();
    CHECK(eventfd_write(fd_, 1) == 0, "failed to wake a thread");
    return false;
  }

 private:
  struct Batch {
    std::vector<std::pair<Task, size_t>> tasks;  // each with the number of its parts
    std::vector<Bytes> parts;

    void clear() {
      constexpr size_t kCapacityKept = 16 * 1024;
      if (std::max(tasks.capacity(), parts.capacity()) > kCapacityKept) *this = Batch();
      tasks.clear();
      parts.clear();
    }
  };

  void push(Task&& task, std::span<const Bytes> parts) override {
    if (filling_.tasks.empty()) {
      sender_.after_turn(lifetime_.guard([this] {
        if (flush()) on_lag_(sender_.now() - woken_at_);
      }));
    }
    filling_.tasks.emplace_back(std::move(task), parts.size());
    for (const Bytes& part : parts) filling_.parts.push_back(part);
  }

  void on_poll(uint32_t /*events*/) override {
    {
      std::lock_guard lock(mutex_);
      std::swap(running_, sent_);
    }
    std::span<Bytes> rest = running_.parts;
    for (auto& [task, count] : running_.tasks) {
      // A later task may close connections to free memory, so nothing is kept until the end of the batch.
      std::exchange(task, nullptr)(rest.first(count));
      for (Bytes& part : rest.first(count)) part = Bytes();
      rest = rest.subspan(count);
    }
    running_.clear();
  }

  RealLoop& sender_;
  RealLoop& receiver_;
  const std::function<void(Nanos)> on_lag_;
  const int fd_;
  uint64_t handle_ = 0;
  Batch filling_;  // sender only
  Nanos woken_at_ = 0;
  Lifetime lifetime_;
  mutable std::mutex mutex_;
  Batch sent_;            // guarded by mutex_
  uint64_t wakeups_ = 0;  // guarded by mutex_
  Batch running_;         // receiver only
};

class RealThread final : public Thread, private Workers {
 public:
  RealThread(RealLoop& event_loop, const std::string& name, Nanos lag_max)
      : to_thread_(event_loop, loop_,
                   [this, lag_max](Nanos lag) {
                     if (lag >= lag_max) run_and_wait([] {});
                   }),
        to_event_loop_(loop_, event_loop, [](Nanos) {}),
        thread_([this, name] {
          pthread_setname_np(pthread_self(), name.c_str());
          loop_.run();
          workers_.reset();
        }) {
    CHECK(pthread_getcpuclockid(thread_.native_handle(), &cpu_clock_) == 0);
  }
  ~RealThread() override {
    to_thread_.send([this](auto) { loop_.stop(); });
    to_thread_.flush();
    thread_.join();
  }

  Mailbox& to_thread() override { return to_thread_; }
  Mailbox& to_event_loop() override { return to_event_loop_; }
  Loop& loop() override { return loop_; }
  Workers& workers() override { return *this; }
  double cpu_seconds() const override { return cpu_clock_seconds(cpu_clock_); }

  void run_and_wait(const std::function<void()>& task) override {
    bool done = false;
    to_thread_.send([&](auto) {
      task();
      std::lock_guard lock(wait_mutex_);
      done = true;
      task_done_.notify_one();
    });
    to_thread_.flush();
    std::unique_lock lock(wait_mutex_);
    task_done_.wait(lock, [&] { return done; });
  }

 private:
  // Only large gzip responses need a worker, so it starts on first use.
  void run(std::function<void()> work, std::function<void()> done) override {
    if (!workers_) workers_.emplace(&loop_, 1);
    workers_->run(std::move(work), std::move(done));
  }

  RealLoop loop_;
  RealMailbox to_thread_, to_event_loop_;
  std::optional<RealWorkers> workers_;
  std::mutex wait_mutex_;
  std::condition_variable task_done_;
  clockid_t cpu_clock_ = 0;
  std::thread thread_;
};

}  // namespace

std::unique_ptr<Thread> start_thread(RealLoop& event_loop, const std::string& name, Nanos lag_max) {
  return std::make_unique<RealThread>(event_loop, name, lag_max);
}

// One CPU is for the event loop. The I/O threads get half of the others, and workers and the kernel the rest.
int io_threads_for(double cpus) {
  constexpr int kAutoThreadsMax = 4;
  return std::clamp(static_cast<int>((cpus - 1) / 2), 0, kAutoThreadsMax);
}

double this_thread_cpu_seconds() { return cpu_clock_seconds(CLOCK_THREAD_CPUTIME_ID); }

}  // namespace fairlead::io
