// Passwords to bcrypt hashes and back, on workers: one hash at etcd's default cost takes longer than thousands of puts.
//
// Hashes are written as etcd writes them ($2a$<cost>$...), so a store moves either way. A password longer than 72
// bytes is refused when it is set (bcrypt would ignore the rest), with etcd's words; one with a NUL byte too.
// Bounds: kHashesRunningMax at a time, so that cold reads and checkpoints keep their workers. The others wait, and
// client hosts take turns. Above kHashesWaitingBytesMax: ResourceExhausted "etcdserver: too many requests".
// Threads: the loop. Passwords are never logged and are wiped when their hash is made.
#pragma once

#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <string>

#include "base/lifetime.h"
#include "base/status.h"
#include "server/io/io.h"

namespace fairlead::identity {

constexpr size_t kHashesRunningMax = 2;
constexpr size_t kHashesWaitingBytesMax = 32 << 20;
constexpr size_t kWaitingHashBytes = 1024;  // the memory of a waiting request, without its name and password
constexpr size_t kPasswordBytesMax = 72;
constexpr int kBcryptCostMin = 4, kBcryptCostMax = 31, kBcryptCostDefault = 10;

// Describes the request that waits for a password check.
struct PasswordRequest {
  std::string address = {};              // of the client
  size_t bytes = 0;                      // that it holds besides the password
  std::function<bool()> abandoned = {};  // If it returns true, the check is skipped and `done` is not called.
};

class Passwords {
 public:
  Passwords(const io::World& world, int cost) : world_(world), cost_(cost) {}

  void hash(std::string password, std::function<void(Result<std::string>)> done);
  // An empty hash fits no password, and takes as long to say so: who is not a user must not be told faster.
  void check(std::string hash, std::string password, std::function<void(Result<bool>)> done,
             PasswordRequest request = {});
  size_t waiting() const { return waiting_count_; }

 private:
  struct Job {
    std::function<void()> work;
    std::function<void()> done;
    PasswordRequest request = {};
  };
  bool submit(Job job);
  void run_next();
  void run(Job job);

  io::World world_;
  int cost_;
  size_t running_ = 0;
  std::map<std::string, std::deque<Job>> waiting_;  // by the client's host
  std::string last_host_;
  size_t waiting_count_ = 0, waiting_bytes_ = 0;
  Lifetime lifetime_;
};

}  // namespace fairlead::identity
