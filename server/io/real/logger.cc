#include "server/io/real/logger.h"

#include <errno.h>
#include <time.h>
#include <unistd.h>

#include <chrono>

#include "base/check.h"

namespace fairlead::io {
namespace {

constexpr std::chrono::seconds kFinalFlush{1};

std::string log_time_now() {
  timespec t;
  clock_gettime(CLOCK_REALTIME, &t);
  return format_log_time(t.tv_sec * int64_t{1000000} + t.tv_nsec / 1000);
}

std::atomic<RealLogger*> check_logger{nullptr};

}  // namespace

std::string RealLogger::line(LogLevel level, std::string_view message, std::initializer_list<Field> fields) const {
  return (options_.console ? format_console_line : format_log_line)(level, log_time_now(), options_.caller, message,
                                                                    fields) +
         "\n";
}

RealLogger::RealLogger(Options options)
    : options_(std::move(options)),
      sink_(options_.sink ? options_.sink : std::make_shared<LogSink>(options_.fd)),
      level_(options_.level) {
  writer_ = std::thread([this] { write_loop(); });
}

RealLogger::~RealLogger() {
  RealLogger* self = this;
  if (check_logger.compare_exchange_strong(self, nullptr)) set_check_handler(nullptr);
  flush(std::chrono::nanoseconds(kFinalFlush).count());
  {
    std::lock_guard lock(mutex_);
    stop_ = true;
  }
  wake_.notify_all();
  writer_.join();
}

void RealLogger::log(LogLevel level, std::string_view message, std::initializer_list<Field> fields) {
  if (!enabled(level)) return;
  std::string line_text = line(level, message, fields);
  size_t limit = options_.queue_bytes_max + (level >= LogLevel::kError ? kLogQueueErrorReserveBytes : 0);
  {
    std::lock_guard lock(mutex_);
    if (queue_bytes_ + line_text.size() > limit) {
      dropped_.fetch_add(1, std::memory_order_relaxed);
      return;
    }
    queue_bytes_ += line_text.size();
    queue_.push_back(std::move(line_text));
  }
  wake_.notify_one();
}

bool RealLogger::flush(Nanos wait_max) {
  std::unique_lock lock(mutex_);
  return drained_.wait_for(lock, std::chrono::nanoseconds(wait_max), [this] { return queue_bytes_ == 0; });
}

void RealLogger::write_loop() {
  std::unique_lock lock(mutex_);
  while (true) {
    wake_.wait(lock, [this] { return stop_ || !queue_.empty(); });
    if (queue_.empty()) return;
    std::string batch;
    while (!queue_.empty()) {
      batch += queue_.front();
      queue_.pop_front();
    }
    size_t batch_bytes = batch.size();
    lock.unlock();
    uint64_t dropped = dropped_lines();
    if (dropped > dropped_reported_) {
      batch += line(LogLevel::kWarn, "log lines dropped: the log output was blocked",
                    {{"dropped", dropped - dropped_reported_}, {"dropped-total", dropped}});
      dropped_reported_ = dropped;
    }
    bool written = sink_->write(batch, stop_);
    lock.lock();
    queue_bytes_ -= batch_bytes;
    drained_.notify_all();
    if (!written && stop_) return;
  }
}

void RealLogger::install_check_handler() {
  check_logger.store(this);
  set_check_handler([](const char* file, int line, const char* condition, const char* message) {
    RealLogger* logger = check_logger.load();
    if (logger == nullptr) return;
    logger->log(LogLevel::kFatal, "assertion failed; this is a bug; exiting to protect the data",
                {{"file", file}, {"line", line}, {"condition", condition}, {"reason", message}});
    logger->flush(std::chrono::nanoseconds(kFinalFlush).count());
  });
}

}  // namespace fairlead::io
