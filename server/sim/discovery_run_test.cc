// FAIRLEAD_SEED=S FAIRLEAD_SEEDS=N runs N seeds from S on. FAIRLEAD_SEED alone runs that one, and prints its trace.
#include "server/sim/discovery_run.h"

#include <gtest/gtest.h>

#include <cinttypes>
#include <cstdio>
#include <cstdlib>

namespace fairlead::sim {
namespace {

constexpr uint64_t kSeedsOfEachChange = 100;
constexpr uint64_t kSeedsForABugMax = 1000;

uint64_t from_environment(const char* name, uint64_t otherwise) {
  const char* value = std::getenv(name);
  return value ? std::strtoull(value, nullptr, 10) : otherwise;
}

std::string first_finding(DiscoveryBug bug) {
  for (uint64_t seed = 1; seed <= kSeedsForABugMax; ++seed)
    if (std::string failure = run_discovery_seed(seed, bug).failure; !failure.empty())
      return failure + " (seed " + std::to_string(seed) + ")";
  return "nothing";
}

TEST(DiscoveryRun, OneClusterAndNoSilentHang) {
  const bool replay = std::getenv("FAIRLEAD_SEED") && !std::getenv("FAIRLEAD_SEEDS");
  const uint64_t first = from_environment("FAIRLEAD_SEED", 1);
  const uint64_t seeds = replay ? 1 : from_environment("FAIRLEAD_SEEDS", kSeedsOfEachChange);
  std::map<std::string, uint64_t> counts;
  for (uint64_t seed = first; seed < first + seeds; ++seed) {
    std::fprintf(stderr, "seed %" PRIu64 "\n", seed);  // a failed CHECK ends the program
    const DiscoveryOutcome outcome = run_discovery_seed(seed, DiscoveryBug::kNone, replay);
    EXPECT_EQ(outcome.failure, "") << "again: FAIRLEAD_SEED=" << seed
                                   << " build/tests/sim_discovery_test --gtest_filter='*OneCluster*'";
    for (const auto& [what, count] : outcome.counts) counts[what] += count;
  }
  for (const auto& [what, count] : counts) std::printf("%8" PRIu64 " %s\n", count, what.c_str());
  if (seeds < kSeedsOfEachChange) return;
  for (const char* what : {"cluster formed", "proxy", "kill", "answers lost", "retry", "data lost"})
    EXPECT_GT(counts[what], 0U) << what;
}

TEST(DiscoveryRun, SeedsThatOnceFoundSomething) {
  EXPECT_EQ(run_discovery_seed(11).failure, "") << "two crashes before the first batch left the log without a segment";
  EXPECT_EQ(run_discovery_seed(1065).failure, "") << "after a killed first start the directory's name was never synced";
  EXPECT_EQ(run_discovery_seed(212847632).failure, "") << "a paused peer reported a restarted member as a duplicate";
}

TEST(DiscoveryRun, ASeedRunsTheSameTwice) {
  for (uint64_t seed = 1; seed <= 10; ++seed)
    EXPECT_EQ(run_discovery_seed(seed).trace_hash, run_discovery_seed(seed).trace_hash) << seed;
}

TEST(DiscoveryRun, FindsPlantedBugs) {
  for (const auto& [bug, finding] : {std::pair{DiscoveryBug::kOwnEntryFirst, "two clusters"},
                                     std::pair{DiscoveryBug::kClaimNotNeeded, "a member restarted without its data"},
                                     std::pair{DiscoveryBug::kNoTimeout, "a server hangs without logging"}}) {
    const std::string found = first_finding(bug);
    std::printf("planted: %s\n", found.c_str());
    EXPECT_TRUE(found.starts_with(finding)) << found;
  }
}

}  // namespace
}  // namespace fairlead::sim
