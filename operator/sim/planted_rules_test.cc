// Breaks the safety rules of operator/plan/README.md one at a time (base/planted.h), and demands that the tests notice:
// the planner's random worlds, or else the crash matrix.
#include <gtest/gtest.h>
#include <poll.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <csignal>

#include "base/check.h"
#include "base/planted.h"
#include "operator/plan/rules.h"
#include "operator/plan/world_for_test.h"
#include "operator/sim/crash_scenarios.h"

namespace fairlead::apisim {
namespace {

constexpr uint64_t kWorlds = 200;
constexpr int kTimeoutMs = 1'200'000;  // for an undetected bug on a busy machine
constexpr size_t kReportBytesMax = 600;

// Reports the first failure with its scenario, and exits.
class FirstFailure : public testing::EmptyTestEventListener {
 public:
  explicit FirstFailure(int pipe) : pipe_(pipe) {}
  void OnTestPartResult(const testing::TestPartResult& result) override {
    if (result.failed()) report(gist_of(result.message()));
  }
  [[noreturn]] void report(const std::string& errors) const {
    const std::string text = (trying + ": " + errors).substr(0, kReportBytesMax);
    ::_exit(::write(pipe_, text.data(), text.size()) > 0 ? 0 : 1);
  }
  std::string trying;

 private:
  // Extracts the test's own message from GoogleTest's output.
  static std::string gist_of(std::string message) {
    constexpr std::string_view kFailed = "Failed\n";
    if (message.starts_with(kFailed))
      return message.substr(kFailed.size(), message.find('\n', kFailed.size()) - kFailed.size());
    return message.substr(message.rfind('\n') + 1);
  }
  const int pipe_;
};

// The random worlds have no pairs, and the scenarios for the newest rules are the last ones.
void try_everything(FirstFailure& failure, int rule) {
  const bool is_recent = rule >= plan::rule::kAdoptPredecessor;
  std::vector<Scenario> scenarios = crash_scenarios();
  if (is_recent) std::ranges::reverse(scenarios);
  if (is_recent) std::ranges::stable_sort(scenarios, {}, &Scenario::replicas);  // Small clusters run much faster.
  const auto try_random_worlds = [&] {
    failure.trying = "random worlds";
    for (uint64_t seed = 1; seed <= kWorlds; ++seed) plan::World(seed, static_cast<int>(seed % 8)).run();
  };
  if (!is_recent) try_random_worlds();
  for (const Scenario& scenario : scenarios) {
    failure.trying = scenario.name;
    const RunResult baseline = run(*prepare(scenario));
    const std::string errors = run_errors(baseline, scenario.end);
    if (!errors.empty()) failure.report(errors);
  }
  if (is_recent) try_random_worlds();
  // Most broken rules show without a fault, which takes a hundredth of the time.
  for (const Scenario& scenario : scenarios) {
    failure.trying = scenario.name;
    try_faults(*prepare(scenario), run(*prepare(scenario)), scenario.sample);
  }
}

// Returns the test that detects the bug, if any. It forks because the bug switch is process-wide.
std::string detecting_test(const PlantedRule& planted) {
  int ends[2];
  CHECK(::pipe(ends) == 0, "a pipe can be made");
  const pid_t child = ::fork();
  CHECK(child >= 0, "a process can be made");
  if (child == 0) {
    ::close(ends[0]);
#ifdef FAIRLEAD_PLANTED  // linters read this file without it
    planted_bug = planted.bug;
#endif
    testing::TestEventListeners& listeners = testing::UnitTest::GetInstance()->listeners();
    delete listeners.Release(listeners.default_result_printer());
    auto* failure = new FirstFailure(ends[1]);
    listeners.Append(failure);
    try_everything(*failure, planted.rule);
    ::_exit(0);
  }
  ::close(ends[1]);
  std::string output(kReportBytesMax, '\0');
  pollfd readable = {ends[0], POLLIN, 0};
  const ssize_t size = ::poll(&readable, 1, kTimeoutMs) > 0 ? ::read(ends[0], output.data(), output.size()) : 0;
  output.resize(static_cast<size_t>(std::max<ssize_t>(size, 0)));
  ::close(ends[0]);
  ::kill(child, SIGKILL);
  ::waitpid(child, nullptr, 0);
  return output;
}

class PlantedRules : public testing::TestWithParam<PlantedRule> {};

TEST_P(PlantedRules, AreNoticed) {
  const PlantedRule& planted = GetParam();
  const std::string output = detecting_test(planted);
  std::printf("rule %d, %s: %s\n", planted.rule, std::string(planted.name).c_str(),
              output.empty() ? "not caught" : ("caught by " + output).c_str());
  EXPECT_NE(output, "");
}

INSTANTIATE_TEST_SUITE_P(All, PlantedRules, testing::ValuesIn(kPlantedRules),
                         [](const auto& planted) { return std::string(planted.param.name); });

}  // namespace
}  // namespace fairlead::apisim
