// The crash matrix runs each scenario once without faults, and then once for each fault that can be injected at an API
// call of the operator. This file defines the scenarios and runs them in a TestWorld: a simulated Kubernetes with one
// cluster and its operator.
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
  std::function<void(TestWorld&)> event;  // The failure or user change to test. If null, bootstrap is tested.
  std::string end;                        // expected end state: a summary of conditions and object counts
  int sample;                             // Only one in this many faults is tried.
  const char* reclaim = "Delete";         // spec.storage.reclaim
  Json bootstrap = {{"mode", "Static"}};  // spec.bootstrap
  const char* tls = "Off";                // spec.tls.mode
  bool early = false;                     // Runs `event` before the cluster is ready.
  int full_sample = 1;                    // replaces `sample` if FAIRLEAD_FULL_MATRIX is set
};

std::vector<Scenario> crash_scenarios();
std::string healthy(int members, int kept_volumes = 0);  // Returns the end state of a healthy cluster.

struct RunResult {
  uint64_t writes = 0, reads = 0, changes = 0;  // counts of API writes, API reads and membership changes
  bool converged = false;
  std::string end, violations;         // results of TestWorld::end_state() and safety_violations()
  std::vector<uint64_t> fingerprints;  // hash of the operator's actions and state after each reconciliation
};

// Returns a world in which the scenario's event has just happened, with a newly started operator.
std::unique_ptr<TestWorld> prepare(const Scenario& scenario);
RunResult run(TestWorld& world);  // Reconciles until nothing changes.
// Describes the safety violations, or returns an empty string.
std::string safety_violations(const TestWorld& world);
std::string run_errors(const RunResult& result, const std::string& expected_end);  // empty if the run passed
struct FaultRuns {
  int all = 0;         // number of runs with a fault
  int duplicates = 0;  // runs that ended early as duplicates
};
// Repeats the scenario with one fault at a time, trying one out of each `every` faults. Violations fail the test. A run
// ends early when its fingerprint equals that of another run, because the two would continue identically.
FaultRuns try_faults(TestWorld& world, const RunResult& baseline, int every);

}  // namespace fairlead::apisim
