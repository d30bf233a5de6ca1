#include "operator/local/process.h"

#include <fcntl.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cerrno>
#include <csignal>
#include <cstring>

#include "base/os/descriptors.h"
#include "operator/local/embedded.h"

namespace fairlead::local {
namespace {

constexpr int kResolverFd = 3;
constexpr int kCannotExecute = 126;  // as in a shell

// The ABI of landlock(7). The kernel headers that come with older C libraries lack it.
constexpr long kLandlockCreateRuleset = 444, kLandlockAddRule = 445, kLandlockRestrictSelf = 446;
constexpr int kLandlockQueryVersion = 1, kLandlockPathBeneath = 1;
constexpr uint64_t kAccessWriteFile = 1ULL << 1;
constexpr uint64_t kAccessWrite = kAccessWriteFile | 0x3ff0;  // and LANDLOCK_ACCESS_FS_REMOVE_*, MAKE_* and REFER
constexpr uint64_t kAccessTruncate = 1ULL << 14;              // since version 3
struct [[gnu::packed]] PathBeneath {
  uint64_t allowed_access;
  int32_t parent_fd;
};

long landlock_version() { return ::syscall(kLandlockCreateRuleset, nullptr, 0L, kLandlockQueryVersion); }

Status allow(const Descriptor& rules, const Path& path, uint64_t access) {
  const Descriptor file(::open(path.c_str(), O_PATH | O_CLOEXEC));
  const PathBeneath rule{access, file.get()};
  if (file.is_open() && ::syscall(kLandlockAddRule, rules.get(), kLandlockPathBeneath, &rule, 0) == 0) {
    return {};
  }
  return io_error("cannot make the pod's sandbox allow writes to " + path.string(), errno);
}

Result<Descriptor> write_rules(const std::vector<Path>& writable) {
  if (!can_restrict_writes()) return Descriptor();
  const uint64_t handled = kAccessWrite | (landlock_version() >= 3 ? kAccessTruncate : 0);
  Descriptor rules(static_cast<int>(::syscall(kLandlockCreateRuleset, &handled, sizeof handled, 0)));
  if (!rules.is_open()) return io_error("cannot create Landlock rules to sandbox the pod", errno);
  for (const Path& path : writable) RETURN_IF_ERROR(allow(rules, path, handled));
  RETURN_IF_ERROR(allow(rules, "/dev/null", kAccessWriteFile));
  return rules;
}

// In memory, because a temporary directory may be mounted noexec. Sealed, because Landlock does not cover such files.
Result<Descriptor> resolver_library() {
  Descriptor file(::memfd_create("fairlead-pod-resolver", MFD_CLOEXEC | MFD_ALLOW_SEALING));
  const std::string_view bytes = kPodResolverLibrary;
  if (!file.is_open() || ::write(file.get(), bytes.data(), bytes.size()) != std::ssize(bytes) ||
      ::fcntl(file.get(), F_ADD_SEALS, F_SEAL_WRITE | F_SEAL_GROW | F_SEAL_SHRINK) != 0) {
    return io_error("cannot load the DNS resolver library for pods", errno);
  }
  return file;
}

std::vector<char*> pointers_to(std::vector<std::string>& words) {
  std::vector<char*> pointers;
  for (std::string& word : words) pointers.push_back(word.data());
  pointers.push_back(nullptr);
  return pointers;
}

// All is prepared before the fork: the child of a process with threads must not allocate.
struct Child {
  const Launch& launch;
  std::vector<char*> arguments, environment;
  Descriptor input, log, resolver, rules;
  pid_t parent = ::getpid();

  bool confine() const {
    // In a process group of its own, a Ctrl-C reaches the parent alone.
    return ::prctl(PR_SET_PDEATHSIG, SIGKILL) == 0 && ::getppid() == parent && ::setpgid(0, 0) == 0 &&
           ::prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) == 0 &&
           (!rules.is_open() || ::syscall(kLandlockRestrictSelf, rules.get(), 0) == 0);
  }

  [[noreturn]] void execute() const {
    sigset_t none;
    sigemptyset(&none);
    ::sigprocmask(SIG_SETMASK, &none, nullptr);
    if (::dup2(input.get(), STDIN_FILENO) >= 0 && ::dup2(log.get(), STDOUT_FILENO) >= 0 &&
        ::dup2(log.get(), STDERR_FILENO) >= 0 && ::chdir(launch.directory.c_str()) == 0 && confine() &&
        ::dup2(resolver.get(), kResolverFd) >= 0 && ::fcntl(kResolverFd, F_SETFD, 0) == 0) {
      os::close_from(kResolverFd + 1);  // the sockets of httplib and Asio lack O_CLOEXEC
      ::execve(launch.program.c_str(), arguments.data(), environment.data());
    }
    for (const char* part :
         {"cannot execute ", launch.program.c_str(), ": ", static_cast<const char*>(std::strerror(errno)), "\n"}) {
      if (::write(STDERR_FILENO, part, std::strlen(part)) < 0) break;
    }
    ::_exit(kCannotExecute);
  }
};

}  // namespace

// Version 1 forbids every rename between directories.
bool can_restrict_writes() { return landlock_version() >= 2; }

Result<std::unique_ptr<Process>> Process::start(Launch launch) {
  launch.environment.push_back("LD_PRELOAD=/proc/self/fd/" + std::to_string(kResolverFd));
  Descriptor log(::open(launch.log.c_str(), O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600));
  if (!log.is_open()) return io_error("cannot open " + launch.log.string(), errno);
  ASSIGN_OR_RETURN(Descriptor resolver, resolver_library());
  ASSIGN_OR_RETURN(Descriptor rules, write_rules(launch.writable));
  const Child child{launch,
                    pointers_to(launch.arguments),
                    pointers_to(launch.environment),
                    open_to_read("/dev/null"),
                    std::move(log),
                    std::move(resolver),
                    std::move(rules)};
  const pid_t pid = ::fork();
  if (pid < 0) return io_error("cannot start " + launch.program.string(), errno);
  if (pid == 0) child.execute();
  return std::unique_ptr<Process>(new Process(pid));
}

Process::~Process() {
  signal(SIGKILL);
  if (!exit_code_) ::waitpid(pid_, nullptr, 0);
}

void Process::signal(int number) {
  if (!exit_code_) ::kill(pid_, number);  // afterwards the ID may be another process's
}

std::optional<int> Process::exit_code() {
  int status = 0;
  if (!exit_code_ && ::waitpid(pid_, &status, WNOHANG) == pid_) {
    exit_code_ = WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status);
  }
  return exit_code_;
}

}  // namespace fairlead::local
