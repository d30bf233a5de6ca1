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

  // Forks one child per fault. Returns the fault in that child, and nullopt in the parent and in the child's later
  // calls.
  std::optional<Fault> choose(const std::vector<Fault>& faults, const char* prefix = "");
  bool in_child() const { return pipe_ >= 0; }
  // Returns false if any of the processes has passed this number before. The number must not be 0.
  bool is_first(uint64_t number);
  // Exits a child and reports its result. `wrong` is empty on success.
  [[noreturn]] void report(const std::string& wrong) const;
  // Exits a child whose remaining run would duplicate another one.
  [[noreturn]] void report_same() const;
  // Waits for all children and reports their errors as test failures.
  void collect_all();
  int done() const { return done_; }
  int same() const { return same_; }  // number of duplicate runs

 private:
  struct Child {
    pid_t pid;
    int pipe;
    std::string fault;
  };
  void collect();

  struct Unmap {
    void operator()(std::atomic<uint64_t>* numbers) const;
  };
  const std::unique_ptr<std::atomic<uint64_t>[], Unmap> numbers_;  // shared hash table; 0 is a free slot
  const int every_;
  int offered_ = 0, done_ = 0, same_ = 0;
  int pipe_ = -1;  // a child's pipe to the parent
  std::deque<Child> children_;
};

}  // namespace fairlead::apisim
