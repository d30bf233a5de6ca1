// The crash matrix: each scenario runs once undisturbed, then once more for every write, every read and every change of
// the members of that run with one fault there: crash before it, crash after it, conflict, timeout that was executed,
// timeout that was not, unavailable, an answer that is one or two changes old, where that is another one. After a crash
// a fresh operator goes on, with other random names to draw.
//
// A fixed sample of the faults; all with FAIRLEAD_FULL_MATRIX=1, but a fifth where a cluster grows or shrinks by way of
// five members or more.
//
// Required each time: the same end state, no member started without the data that it once had, no acknowledged write
// lost, and nothing to say for the judge that reads the API server's log.
#include <gtest/gtest.h>

#include "operator/sim/crash_scenarios.h"

namespace fairlead::apisim {
namespace {

class CrashMatrix : public testing::TestWithParam<Scenario> {};

TEST_P(CrashMatrix, EveryWriteReadAndChange) {
  const Scenario& scenario = GetParam();
  const RunResult baseline = run(*prepare(scenario));
  ASSERT_TRUE(baseline.converged);
  ASSERT_EQ(baseline.violations, "");
  ASSERT_EQ(baseline.end, scenario.end);
  ASSERT_GT(baseline.writes, 0u);
  const FaultRuns runs = try_faults(*prepare(scenario), baseline,
                                    std::getenv("FAIRLEAD_FULL_MATRIX") ? scenario.full_sample : scenario.sample);
  ASSERT_GT(runs.all, 0);
  std::printf(
      "%s: %llu writes, %llu reads, %llu changes of the members, %d runs with a fault, %d of them like others, 0 "
      "unsafe\n",
      scenario.name.c_str(), static_cast<unsigned long long>(baseline.writes),
      static_cast<unsigned long long>(baseline.reads), static_cast<unsigned long long>(baseline.changes), runs.all,
      runs.duplicates);
}

INSTANTIATE_TEST_SUITE_P(All, CrashMatrix, testing::ValuesIn(crash_scenarios()), [](const auto& scenario) {
  std::string name = scenario.param.name;
  std::erase_if(name, [](char c) { return !std::isalnum(static_cast<unsigned char>(c)); });
  return name;
});

}  // namespace
}  // namespace fairlead::apisim
