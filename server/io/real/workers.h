// A small fixed pool of threads for long work. Jobs start in the order of submission; `done` runs on the loop.
// Background jobs have their own queue and lower-priority threads, which the first such job starts.
#pragma once

#include <condition_variable>
#include <deque>
#include <functional>
#include <memory>
#include <mutex>
#include <thread>
#include <vector>

#include "server/io/io.h"

namespace fairlead::io {

constexpr int kWorkerThreadsDefault = 2;
constexpr int kBackgroundThreads = 3;  // one stays free for short jobs during a checkpoint and a long cleaner job
// Added to the process's nice value. On a saturated CPU, such a thread gets a third as much time as the event loop.
constexpr int kBackgroundNice = 5;

class RealWorkers final : public Workers {
 public:
  RealWorkers(Loop* loop, int threads = kWorkerThreadsDefault);
  ~RealWorkers() override;  // finishes the job each thread is at; drops those still waiting
  void run(std::function<void()> work, std::function<void()> done) override;
  void run_background(std::function<void()> work, std::function<void()> done) override;

 private:
  struct Job {
    std::function<void()> work;
    std::function<void()> done;
  };
  struct Pool {
    void push(Job job);
    void work_loop(Loop& loop);

    std::mutex mutex;
    std::condition_variable wake;
    std::deque<Job> jobs;  // guarded by mutex
    bool stop = false;     // guarded by mutex
    std::vector<std::thread> threads;
  };

  Loop* loop_;
  Pool foreground_, background_;
};

}  // namespace fairlead::io
