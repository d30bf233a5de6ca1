#include "server/io/real/workers.h"

#include <pthread.h>
#include <sched.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <cerrno>

#include "base/check.h"
#include "server/io/preemption.h"

namespace fairlead::io {
namespace {

// The first version of the argument of sched_setattr(2), which glibc declares only since 2.41.
struct SchedAttr {
  uint32_t size = sizeof(SchedAttr);
  uint32_t policy = SCHED_BATCH;
  uint64_t flags = 0;
  int32_t nice = 0;
  uint32_t priority = 0;
  uint64_t runtime = 500 * kMicrosecond;  // Since Linux 6.12, this is the time slice.
  uint64_t deadline = 0;
  uint64_t period = 0;
};

// On Linux these calls affect only this thread. If a sandbox rejects them, the thread keeps the normal priority.
void lower_thread_priority() {
  const sched_param none{};
  pthread_setschedparam(pthread_self(), SCHED_BATCH, &none);  // does not preempt another thread when it wakes up
  errno = 0;
  const SchedAttr attributes{.nice = nice(kBackgroundNice)};
  if (errno == 0) syscall(SYS_sched_setattr, 0, &attributes, 0);
}

}  // namespace

RealWorkers::RealWorkers(Loop* loop, int threads) : loop_(loop) {
  CHECK(threads >= 1, "a worker pool needs at least one thread");
  for (int i = 0; i < threads; ++i) foreground_.threads.emplace_back([this] { foreground_.work_loop(*loop_); });
}

RealWorkers::~RealWorkers() {
  for (Pool* pool : {&foreground_, &background_}) {
    std::lock_guard lock(pool->mutex);
    pool->stop = true;
    pool->wake.notify_all();
  }
  for (Pool* pool : {&foreground_, &background_})
    for (std::thread& thread : pool->threads) thread.join();
}

void RealWorkers::run(std::function<void()> work, std::function<void()> done) {
  foreground_.push({std::move(work), std::move(done)});
}

void RealWorkers::run_background(std::function<void()> work, std::function<void()> done) {
  while (background_.threads.size() < kBackgroundThreads) {
    background_.threads.emplace_back([this] {
      is_background_thread = true;
      lower_thread_priority();
      background_.work_loop(*loop_);
    });
  }
  background_.push({std::move(work), std::move(done)});
}

void RealWorkers::Pool::push(Job job) {
  {
    std::lock_guard lock(mutex);
    CHECK(jobs.size() < kWorkersQueueMax, "the worker queue is full");
    jobs.push_back(std::move(job));
  }
  wake.notify_one();
}

void RealWorkers::Pool::work_loop(Loop& loop) {
  std::unique_lock lock(mutex);
  while (true) {
    wake.wait(lock, [this] { return stop || !jobs.empty(); });
    if (stop) return;
    Job job = std::move(jobs.front());
    jobs.pop_front();
    lock.unlock();
    job.work();
    job.work = nullptr;  // what it captured goes before `done` may run
    loop.post(std::move(job.done));
    lock.lock();
  }
}

}  // namespace fairlead::io
