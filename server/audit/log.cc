#include "server/audit/log.h"

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <utility>

namespace fairlead::audit {
namespace {
constexpr io::Nanos kWriteDelay = 100 * io::kMillisecond;
constexpr io::Nanos kRetryDelay = io::kSecond;
constexpr size_t kBatchBytes = 512 << 10;  // This much is written without delay.

std::string lock_path(const Files& files) { return files.path + ".lock"; }

Status make_directory(const Files& files) {
  const size_t slash = files.path.rfind('/');
  return slash == std::string::npos || slash == 0 ? Status() : files.disk->make_dirs(files.path.substr(0, slash));
}

// Other programs may remove the lock file, which the next process needs for its count, or the whole directory.
void restore_lock(const Files& files, std::shared_ptr<io::File>& lock) {
  if (files.disk->exists(lock_path(files))) return;
  if (!make_directory(files).is_ok()) return;
  if (Result<std::unique_ptr<io::File>> again = files.disk->lock(lock_path(files)); again.is_ok())
    lock = *std::move(again);
}

void log_warning(io::Logger& log, const Status& warning) {
  if (warning.is_ok()) return;
  log.warn(
      "the new file of the audit log lacks the mode and group of the previous one; add the member's user to that group",
      {{"error", warning.message()}});
}

}  // namespace

Log::Log(const io::World& world, io::Workers& workers, Options options)
    : world_(world),
      workers_(workers),
      options_(std::move(options)),
      files_{world.disk, options_.path, options_.bytes_max, options_.strict} {}

Status Log::open() {
  if (options_.write_to_stream) return {};
  io::Disk& disk = *world_.disk;
  const std::string& path = options_.path;
  RETURN_IF_ERROR(make_directory(files_));
  Status not_a_file = invalid_argument(
      path + " is not a regular file, which the log needs for rotation and searches; use - for standard output");
  const std::string target = disk.follow_links(path);
  if (target.starts_with("/proc/") || (target.starts_with("/dev/") && !target.starts_with("/dev/shm/")))
    return not_a_file;
  Status warning;
  ASSIGN_OR_RETURN(const std::unique_ptr<io::File> file, open_newest(disk, target, warning));
  log_warning(*world_.log, warning);
  if (char first = 0; file->read_at(0, {&first, 1}).status().message().ends_with(std::strerror(ESPIPE)))
    return not_a_file;
  Result<std::unique_ptr<io::File>> lock = disk.lock(lock_path(files_));
  if (lock.code() == Code::kFailedPrecondition)
    return failed_precondition("another process writes to " + path + "; each member needs its own file");
  ASSIGN_OR_RETURN(lock_, std::move(lock));
  ASSIGN_OR_RETURN(stats_.dropped_lines, lock_->size());
  gap_lines_ = static_cast<int64_t>(stats_.dropped_lines);
  oldest_time_ = files_.oldest_time();
  write();
  return {};
}

void Log::append(std::string_view line) {
  if (buffered_bytes() + line.size() > (options_.strict ? kStrictBufferBytesMax : kBufferBytesMax)) {
    ++stats_.dropped_lines;
    if (gap_lines_++ == 0) world_.log->error("dropping lines of the audit log, because they cannot be written in time");
    return;
  }
  ++stats_.lines;
  buffer_ += line;
  if (buffer_.size() >= kBatchBytes && !has_failed_) return write();
  schedule_write(kWriteDelay);
}

void Log::append_rejection(std::string_view group, std::string_view line) {
  if (repeats_.admit(group, line))
    append(line);
  else
    ++stats_.summarized_calls;
  if (!std::exchange(has_summary_timer_, true))
    world_.loop->add_timer(world_.loop->now() + kSummaryInterval, lifetime_.guard([this] { write_summaries(); }));
}

void Log::write_summaries() {
  has_summary_timer_ = repeats_.end_interval([this](std::string_view line) { append(line); });
  if (has_summary_timer_)
    world_.loop->add_timer(world_.loop->now() + kSummaryInterval, lifetime_.guard([this] { write_summaries(); }));
}

bool Log::is_failing() const {
  return has_failed_ || gap_lines_ > 0 || buffered_bytes() >= kBufferBytesMax ||
         (batch_ && world_.loop->now() - batch_started_ >= kStallTime);
}

void Log::flush(std::function<void()> done) {
  repeats_.end_interval([this](std::string_view line) { append(line); });
  if (buffered_bytes() == 0 && gap_lines_ == 0) return world_.loop->post(std::move(done));
  on_flushed_ = std::move(done);
  write();
}

void Log::schedule_write(io::Nanos delay) {
  if (batch_ || std::exchange(is_scheduled_, true)) return;
  world_.loop->add_timer(world_.loop->now() + delay, lifetime_.guard([this] {
    is_scheduled_ = false;
    write();
  }));
}

void Log::write() {
  if (batch_ || (buffer_.empty() && gap_lines_ == 0)) return;
  batch_ = std::make_shared<Batch>();
  batch_->lines.swap(buffer_);
  // The next batch will probably be as large, and growing the buffer would copy it several times.
  buffer_.reserve(std::min(batch_->lines.size(), kBatchBytes) / 4 * 5);
  batch_->gap_lines = gap_lines_;
  batch_->lock = lock_;
  if (gap_lines_ > 0) {
    Line line;
    line.begin(world_.loop->wall_ms(), "", "", "AuditGap");
    line.number("dropped_lines", gap_lines_);
    batch_->gap_marker = line.finish();
  }
  batch_started_ = world_.loop->now();
  workers_.run(
      [batch = batch_, files = files_, write_to_stream = options_.write_to_stream, had_failed = has_failed_] {
        if (write_to_stream)
          batch->status = batch->write_with(write_to_stream);
        else
          batch->write_to(files, had_failed);
      },
      lifetime_.guard([this] { on_written(); }));
}

Status Log::Batch::write_with(const std::function<Status(std::string_view&)>& write) {
  std::string_view rest = lines, marker = gap_marker;
  const Status result = write(rest);
  written = lines.size() - rest.size();
  return result.is_ok() ? write(marker) : result;
}

void Log::Batch::write_to(const Files& files, bool had_failed) {
  restore_lock(files, lock);
  status = write_with([&](std::string_view& text) { return files.append(text, warning); });
  const int64_t unwritten =
      status.is_ok() ? 0 : std::ranges::count(std::string_view(lines).substr(written), '\n') + gap_lines;
  if (unwritten > 0 || had_failed || gap_lines > 0) (void)lock->truncate(static_cast<uint64_t>(unwritten));
  oldest_time = files.oldest_time();
}

void Log::on_written() {
  const std::shared_ptr<Batch> batch = std::move(batch_);
  lock_ = batch->lock;
  oldest_time_ = batch->oldest_time;
  log_warning(*world_.log, batch->warning);
  const bool had_failed = std::exchange(has_failed_, !batch->status.is_ok());
  if (has_failed_) {
    ++stats_.write_errors;
    buffer_.insert(0, batch->lines, batch->written);
    if (!had_failed)
      world_.log->error("cannot write the audit log; retrying every second",
                        {{"error", batch->status.message()}, {"rejects-requests", options_.strict}});
  } else {
    gap_lines_ -= batch->gap_lines;
  }
  if (had_failed && !has_failed_) world_.log->info("the audit log can be written again");

  const bool is_complete = buffer_.empty() && gap_lines_ == 0;
  if (on_flushed_ && (has_failed_ || is_complete)) world_.loop->post(std::exchange(on_flushed_, nullptr));
  if (has_failed_) return schedule_write(kRetryDelay);
  if (on_flushed_ || buffer_.size() >= kBatchBytes) return write();
  if (!is_complete) schedule_write(kWriteDelay);
}

void Log::search(VisitLine visit, io::Nanos time_limit, std::function<void(const Status&)> done) {
  if (options_.write_to_stream)
    return done({Code::kUnimplemented, "its audit log goes to standard output, so search where that is collected"});
  if (searches_ >= kSearchesMax) {
    ++stats_.searches_rejected;
    return done({Code::kResourceExhausted, "too many searches of the audit log are running"});
  }
  ++searches_;
  const auto result = std::make_shared<std::pair<Status, std::string>>();
  workers_.run(
      [result, visit = std::move(visit), files = files_, unwritten = (batch_ ? batch_->lines : "") + buffer_,
       loop = world_.loop, deadline = world_.loop->now() + time_limit] {
        *result = {files.scan(unwritten, [&] { return loop->now_precise() > deadline; }, visit), files.oldest_time()};
      },
      lifetime_.guard([this, result, done = std::move(done)] {
        --searches_;
        oldest_time_ = result->second;
        done(result->first);
      }));
}

}  // namespace fairlead::audit
