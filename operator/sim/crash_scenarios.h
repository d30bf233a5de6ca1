// The scenarios of the crash matrix, and how one of them is run: undisturbed, then with a fault at each place.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "operator/sim/world_for_test.h"

namespace fairlead::apisim {

struct Scenario {
  std::string name;
  int replicas;
  std::function<void(TestWorld&)> trouble;  // null: the bootstrap itself is what is disturbed
  std::string end;
  int sample;  // every so manieth fault is tried
  const char* reclaim = "Delete";
  Json bootstrap = {{"mode", "Static"}};
  const char* tls = "Off";
  bool early = false;  // the trouble does not wait until the cluster is ready
  int full_sample = 1;  // in the full matrix
};

std::vector<Scenario> crash_scenarios();
std::string healthy(int members, int kept_volumes = 0);  // as an end

struct RunResult {
  uint64_t writes = 0, reads = 0, changes = 0;
  bool rested = false;
  std::string end, unsafe;
  std::vector<uint64_t> footprints;  // of its rounds
};

// A world in which the trouble has just happened, and a fresh operator.
std::unique_ptr<TestWorld> prepare(const Scenario& scenario);
RunResult run(TestWorld& world);
// Empty: nothing is.
std::string what_is_unsafe(const TestWorld& world);
std::string what_is_wrong(const RunResult& result, const std::string& right_end);
struct FaultRuns {
  int all = 0;
  int same = 0;  // ended early
};
// Runs it once more for every so manieth fault; what is wrong is a failure of the test. A run that leaves the same
// footprint as another one, or as the calm run, ends there: the rest would be the same.
FaultRuns try_faults(TestWorld& world, const RunResult& calm, int every);

}  // namespace fairlead::apisim
