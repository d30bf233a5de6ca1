#include "ctl/snapshot/local.h"

#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <chrono>
#include <cstring>
#include <memory>
#include <thread>

#include "ctl/cli/exit.h"
#include "server/io/real/world.h"

namespace fairlead::ctl {
namespace {

io::RealWorld& real_world() {
  static io::RealWorld& world = *[] {
    io::RealWorld::Options options;
    options.logger.level = io::LogLevel::kWarn;
    options.logger.console = true;
    Result<std::unique_ptr<io::RealWorld>> made = io::RealWorld::create(options);
    if (!made.is_ok()) fail(kExitError, std::string(made.status().message()));
    before_leaving = [] { real_world().logger().flush(io::kSecond); };
    return made->release();  // lives as long as the program
  }();
  return world;
}

constexpr io::Nanos kWaitWithoutFlag = 10 * io::kSecond;  // of verbs that have no --timeout

// Waits in small steps, in all as long as --timeout says.
class Patience {
 public:
  explicit Patience(Context& context)
      : wait_(context.text("timeout").empty() ? kWaitWithoutFlag : context.nanos("timeout")), end_(Clock::now() + wait_) {}
  bool wait() {
    if (wait_.count() > 0 && Clock::now() >= end_) return false;
    std::this_thread::sleep_for(std::chrono::milliseconds(50));
    return true;
  }

 private:
  using Clock = std::chrono::steady_clock;
  std::chrono::nanoseconds wait_;
  Clock::time_point end_;
};

}  // namespace

void must_be_there(const std::string& path) {
  struct stat info;
  if (stat(path.c_str(), &info) != 0) fail(kExitError, "stat " + path + ": " + errno_text());
}

bool is_directory(const std::string& path) {
  struct stat info;
  return stat(path.c_str(), &info) == 0 && S_ISDIR(info.st_mode);
}

io::World& local_world() {
  static io::World world = real_world().world();
  return world;
}
io::RealLoop& local_loop() { return real_world().loop(); }

uint64_t file_bytes(const std::string& path) {
  struct stat info;
  return stat(path.c_str(), &info) == 0 ? static_cast<uint64_t>(info.st_size) : 0;
}

FileLock::FileLock(Context& context, const std::string& path, Kind kind) {
  fd_ = open(path.c_str(), (kind == Kind::kShared ? O_RDONLY : O_RDWR) | O_CLOEXEC);
  if (fd_ < 0) fail(kExitUnusable, "open " + path + ": " + errno_text());
  const int operation = (kind == Kind::kShared ? LOCK_SH : LOCK_EX) | LOCK_NB;
  Patience patience(context);
  while (flock(fd_, operation) != 0) {
    if (errno != EWOULDBLOCK && errno != EINTR) fail(kExitUnusable, "lock " + path + ": " + errno_text());
    if (!patience.wait()) fail(kExitUnusable, path + " is in use: timeout");
  }
}
FileLock::~FileLock() {
  if (fd_ >= 0) close(fd_);
}

std::string wait_for_directory(Context& context, const std::string& dir) {
  Patience patience(context);
  for (;;) {
    Result<std::unique_ptr<io::File>> lock = local_world().disk->lock(dir + "/LOCK");
    if (lock.is_ok()) return "";
    if (lock.code() != Code::kFailedPrecondition || !patience.wait()) return message_of(lock.status());
  }
}

Result<int> claim_temporary_file(const std::string& path) {
  const auto failure = [&](const std::string& why) {
    return Status(Code::kUnavailable, "could not open " + path + " (open " + path + ": " + why + ")");
  };
  const int fd = open(path.c_str(), O_WRONLY | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0600);
  if (fd < 0 && errno == ELOOP) return failure("it is a symbolic link; remove it");
  if (fd < 0) return failure(errno_text());
  // A file system without locks gives no protection. The other save may also have renamed the file just before this
  // one got the lock.
  const bool locked_by_other = flock(fd, LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK;
  struct stat opened = {}, named = {};
  std::string why;
  if (locked_by_other || fstat(fd, &opened) != 0 || stat(path.c_str(), &named) != 0 || opened.st_ino != named.st_ino)
    why = "another save to this file is in progress";
  else if (fchmod(fd, 0600) != 0 || (opened.st_size > 0 && ftruncate(fd, 0) != 0))  // It holds the cluster's secrets.
    why = errno_text();
  if (why.empty()) return fd;
  close(fd);
  return failure(why);
}

}  // namespace fairlead::ctl
