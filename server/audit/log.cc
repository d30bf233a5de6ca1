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

}  // namespace

Log::Log(const io::World& world, io::Workers& workers, Options options)
    : world_(world),
      workers_(workers),
      options_(std::move(options)),
      files_{world.disk, options_.path, options_.bytes_max, options_.strict} {}

Status Log::open() {
  io::Disk& disk = *world_.disk;
  const std::string& path = options_.path;
  RETURN_IF_ERROR(make_directory(files_));
  Status not_a_file = invalid_argument(path + " is not a regular file, which the log needs for rotation and searches");
  if (path.starts_with("/dev/") && !path.starts_with("/dev/shm/")) return not_a_file;
  ASSIGN_OR_RETURN(const std::unique_ptr<io::File> file,
                   disk.open(path, disk.exists(path) ? io::OpenMode::kReadWrite : io::OpenMode::kCreate));
  if (char first = 0; file->read_at(0, {&first, 1}).status().message().ends_with(std::strerror(ESPIPE)))
    return not_a_file;
  Result<std::unique_ptr<io::File>> lock = disk.lock(lock_path(files_));
  if (lock.code() == Code::kFailedPrecondition)
    return failed_precondition("another process writes to " + path + "; each member needs its own file");
  ASSIGN_OR_RETURN(lock_, std::move(lock));
  ASSIGN_OR_RETURN(stats_.dropped_lines, lock_->size());
  gap_lines_ = static_cast<int64_t>(stats_.dropped_lines);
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

bool Log::is_failing() const {
  return has_failed_ || gap_lines_ > 0 || buffered_bytes() >= kBufferBytesMax ||
         (batch_ && world_.loop->now() - batch_started_ >= kStallTime);
}

void Log::flush(std::function<void()> done) {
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
      [batch = batch_, files = files_, had_failed = has_failed_] {
        restore_lock(files, batch->lock);
        std::string_view rest = batch->lines, marker = batch->gap_marker;
        batch->status = files.append(rest);
        batch->written = batch->lines.size() - rest.size();
        if (batch->status.is_ok()) batch->status = files.append(marker);
        const int64_t unwritten = batch->status.is_ok() ? 0 : std::ranges::count(rest, '\n') + batch->gap_lines;
        if (unwritten > 0 || had_failed || batch->gap_lines > 0)
          (void)batch->lock->truncate(static_cast<uint64_t>(unwritten));
      },
      lifetime_.guard([this] { on_written(); }));
}

void Log::on_written() {
  const std::shared_ptr<Batch> batch = std::move(batch_);
  lock_ = batch->lock;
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

void Log::find_authors(Search search, std::function<void(const Search&)> done) {
  if (searches_ >= kSearchesMax) {
    ++stats_.searches_rejected;
    search.status = {Code::kResourceExhausted, "too many searches of the audit log are running"};
    return done(search);
  }
  ++searches_;
  const auto shared = std::make_shared<Search>(std::move(search));
  workers_.run(
      [shared, files = files_, unwritten = (batch_ ? batch_->lines : "") + buffer_, loop = world_.loop,
       deadline = world_.loop->now() + kSearchTime] {
        audit::find_authors(files, unwritten, [&] { return loop->now_precise() > deadline; }, *shared);
      },
      lifetime_.guard([this, shared, done = std::move(done)] {
        --searches_;
        done(*shared);
      }));
}

}  // namespace fairlead::audit
