// Injects faults by forking. At each injection point, a child process continues with the fault and the parent continues
// without it, so the common prefix runs only once.
//
// The process must be single-threaded.
#pragma once

#include <gtest/gtest.h>
#include <sys/types.h>

#include <atomic>
#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "operator/apiserver/client.h"

namespace fairlead::apisim {

class FaultForks {
 public:
  // Tries every nth fault, starting with the first.
  explicit FaultForks(int every);
  ~FaultForks() { collect_all(); }

  // Forks one child per fault. Returns that fault in the child, and nullopt in the parent. Any later call in a child
  // returns nullopt. `prefix` precedes the fault's description in failure messages.
  std::optional<Fault> choose(const std::vector<Fault>& faults, const char* prefix = "");
  bool in_child() const { return pipe_ >= 0; }
  // Returns false if any process has already reached the state with this hash, which must not be 0.
  bool is_first_visit(uint64_t hash);
  // Exits a child and reports its result. `errors` is empty on success.
  [[noreturn]] void report(const std::string& errors) const;
  // Exits a child whose remaining run would duplicate another one.
  [[noreturn]] void report_duplicate() const;
  // Waits for all children and reports their errors as test failures.
  void collect_all();
  int done() const { return done_; }              // number of finished children
  int duplicates() const { return duplicates_; }  // number of duplicate runs

 private:
  struct Child {
    pid_t pid;
    int pipe;
    std::string fault;
  };
  void collect();  // Waits for the oldest child.

  struct Unmap {
    void operator()(std::atomic<uint64_t>* hashes) const;
  };
  const std::unique_ptr<std::atomic<uint64_t>[], Unmap> visited_;  // shared hash table; 0 is a free slot
  const int every_;
  int faults_seen_ = 0, done_ = 0, duplicates_ = 0;
  int pipe_ = -1;  // a child's pipe to the parent
  std::deque<Child> children_;
};

}  // namespace fairlead::apisim
