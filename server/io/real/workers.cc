#include "server/io/real/workers.h"

#include <pthread.h>
#include <sched.h>
#include <unistd.h>

#include "base/check.h"

namespace fairlead::io {
namespace {

// On Linux both calls affect only this thread. If a sandbox rejects them, the thread keeps the normal priority.
void lower_thread_priority() {
  const sched_param none{};
  pthread_setschedparam(pthread_self(), SCHED_BATCH, &none);  // does not preempt another thread when it wakes up
  [[maybe_unused]] const int value = nice(kBackgroundNice);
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
