#include "server/io/real/lookup_workers.h"

#include <pthread.h>

#include <chrono>
#include <condition_variable>
#include <deque>
#include <map>
#include <mutex>

#include "base/check.h"

namespace fairlead::io {
namespace {
// This is enough for the libc resolver and its modules. It is small because --memory-mlock makes it all resident.
constexpr size_t kStackBytes = 1 << 20;
}  // namespace

struct LookupWorkers::Shared {
  struct Job {
    uint64_t number;
    std::function<void()> work;
  };
  std::mutex mutex;
  std::condition_variable wake;
  Loop* loop = nullptr;  // null after shutdown
  std::deque<Job> waiting;
  std::map<uint64_t, std::function<void()>> done;  // callbacks of pending jobs; destroyed only on the loop thread
  uint64_t last_number = 0;
  size_t threads = 0, idle = 0;

  void work_loop(bool first);
  static bool start_thread(const std::shared_ptr<Shared>& shared, bool first);
};

// The first thread does not exit when idle.
void LookupWorkers::Shared::work_loop(bool first) {
  std::unique_lock lock(mutex);
  while (true) {
    auto has_work = [this] { return !loop || !waiting.empty(); };
    ++idle;
    bool woken = true;
    if (first)
      wake.wait(lock, has_work);
    else
      woken = wake.wait_for(lock, std::chrono::seconds(kLookupThreadIdleSeconds), has_work);
    --idle;
    if (!loop || !woken) break;
    Job job = std::move(waiting.front());
    waiting.pop_front();
    lock.unlock();
    job.work();
    job.work = nullptr;
    lock.lock();
    if (!loop) break;
    auto it = done.find(job.number);
    loop->post(std::move(it->second));
    done.erase(it);
  }
  --threads;
}

bool LookupWorkers::Shared::start_thread(const std::shared_ptr<Shared>& shared, bool first) {
  struct Start {
    std::shared_ptr<Shared> shared;
    bool first;
  };
  auto start = std::make_unique<Start>(Start{shared, first});
  pthread_attr_t attributes;
  pthread_attr_init(&attributes);
  pthread_attr_setdetachstate(&attributes, PTHREAD_CREATE_DETACHED);
  pthread_attr_setstacksize(&attributes, kStackBytes);
  pthread_t thread;
  auto body = [](void* argument) -> void* {
    std::unique_ptr<Start> own(static_cast<Start*>(argument));
    own->shared->work_loop(own->first);
    return nullptr;
  };
  int error = pthread_create(&thread, &attributes, body, start.get());
  pthread_attr_destroy(&attributes);
  if (error != 0) return false;
  (void)start.release();  // the thread owns it now
  return true;
}

LookupWorkers::LookupWorkers(Loop* loop) : shared_(std::make_shared<Shared>()) {
  shared_->loop = loop;
  shared_->threads = 1;
  CHECK(Shared::start_thread(shared_, true), "failed to start a DNS lookup thread");
}

LookupWorkers::~LookupWorkers() {
  std::map<uint64_t, std::function<void()>> unclaimed;
  std::deque<Shared::Job> unbegun;
  {
    std::lock_guard lock(shared_->mutex);
    shared_->loop = nullptr;
    unclaimed.swap(shared_->done);
    unbegun.swap(shared_->waiting);
  }
  shared_->wake.notify_all();
}

void LookupWorkers::run(std::function<void()> work, std::function<void()> done) {
  {
    std::lock_guard lock(shared_->mutex);
    CHECK(shared_->waiting.size() < kWorkersQueueMax, "too many pending DNS lookups");
    uint64_t number = ++shared_->last_number;
    shared_->waiting.push_back({number, std::move(work)});
    shared_->done.emplace(number, std::move(done));
    if (shared_->idle < shared_->waiting.size() && shared_->threads < kLookupThreadsMax) {
      ++shared_->threads;
      if (!Shared::start_thread(shared_, false)) --shared_->threads;  // an existing thread will run the job
    }
  }
  shared_->wake.notify_one();
}

}  // namespace fairlead::io
