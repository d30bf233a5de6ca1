// The crash matrix runs each scenario once without faults, and then once for each fault that can be injected at an API
// call of the operator. This file defines the scenarios and runs them.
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
  std::function<void(TestWorld&)> trouble;  // If null, faults are injected during bootstrap.
  std::string end;
  int sample;  // Every nth fault is tried.
  const char* reclaim = "Delete";
  Json bootstrap = {{"mode", "Static"}};
  const char* tls = "Off";
  bool early = false;   // Runs `trouble` before the cluster is ready.
  int full_sample = 1;  // replaces `sample` in the full matrix
};

std::vector<Scenario> crash_scenarios();
std::string healthy(int members, int kept_volumes = 0);  // Returns the expected end state.

struct RunResult {
  uint64_t writes = 0, reads = 0, changes = 0;
  bool rested = false;
  std::string end, unsafe;
  std::vector<uint64_t> fingerprints;  // one per reconciliation
};

// Returns a world in which the scenario's event has just happened, with a newly started operator.
std::unique_ptr<TestWorld> prepare(const Scenario& scenario);
RunResult run(TestWorld& world);
// Describes the safety violations, or returns an empty string.
std::string safety_violations(const TestWorld& world);
std::string run_errors(const RunResult& result, const std::string& right_end);
struct FaultRuns {
  int all = 0;
  int same = 0;  // runs that ended early as duplicates
};
// Repeats the scenario for every nth fault and reports violations as test failures. A run ends early when it reaches
// the fingerprint of another run, because the rest would be identical.
FaultRuns try_faults(TestWorld& world, const RunResult& baseline, int every);

}  // namespace fairlead::apisim
