// Tries every fault at the place where it happens: there the process forks, and the child goes on with the fault while
// the parent goes on without. So what comes before the place runs once for all of them.
//
// Threads: none but the caller's may run.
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
  // Tries the first of so many faults, the next one after as many, and so on.
  explicit FaultForks(int every);
  ~FaultForks() { collect_all(); }

  // In the parent: nothing, and one child runs for each of the faults. In a child: its fault, later nothing.
  std::optional<Fault> choose(const std::vector<Fault>& faults, const char* prefix = "");
  bool in_child() const { return pipe_ >= 0; }
  // False: somebody asked for the same number before, in this process or another one. Not for 0.
  bool is_first(uint64_t number);
  // In a child, at the end of its run. `wrong` empty: nothing is.
  [[noreturn]] void report(const std::string& wrong) const;
  // Instead: the rest of its run would be that of another one.
  [[noreturn]] void report_same() const;
  // In the parent: waits for all children. What is wrong in one is a failure of the test.
  void collect_all();
  int done() const { return done_; }
  int same() const { return same_; }  // of those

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
  const std::unique_ptr<std::atomic<uint64_t>[], Unmap> numbers_;  // shared by all processes; a hash table, 0: free
  const int every_;
  int offered_ = 0, done_ = 0, same_ = 0;
  int pipe_ = -1;  // in a child: to the parent
  std::deque<Child> children_;
};

}  // namespace fairlead::apisim
