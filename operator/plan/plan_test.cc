// Runs testdata/*.txt. `plan_test --rewrite` writes the expected parts anew: read the diff before
// you keep it.
#include <gtest/gtest.h>

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <sstream>

#include "operator/plan/judge.h"
#include "operator/plan/notation.h"
#include "operator/plan/plan.h"

namespace fairlead::plan {
namespace {

namespace fs = std::filesystem;

constexpr const char* kDirectory = "operator/plan/testdata";

bool rewriting() {
  const auto args = testing::internal::GetArgvs();
  return std::find(args.begin(), args.end(), "--rewrite") != args.end();
}

// A file is: lines of the notation, "plan", "----", expected text up to an empty line; again and
// again.
std::string run_file(const fs::path& path, int* cases) {
  std::ifstream in(path);
  Observed o = empty_observed();
  std::string out, line;
  bool skipping = false;
  for (int number = 1; std::getline(in, line); ++number) {
    if (skipping) {
      skipping = !line.empty();
      if (skipping) continue;
    }
    out += line + "\n";
    if (line.empty() || line[0] == '#' || line == "plan") continue;
    if (line != "----") {
      const Status status = apply_line(line, &o);
      EXPECT_TRUE(status.is_ok()) << path << ":" << number << ": " << status.message();
      continue;
    }
    label_volumes(&o);
    const Decision decision = plan(o);
    EXPECT_EQ(to_text(decision, o.now_ms), to_text(plan(o), o.now_ms)) << "not deterministic";
    for (const std::string& fault : judge(o, decision)) ADD_FAILURE() << path << ":" << number << ": " << fault;
    out += to_text(decision, o.now_ms);
    skipping = true;
    ++*cases;
  }
  return out;
}

TEST(PlanText, Testdata) {
  int files = 0, cases = 0;
  for (const auto& entry : fs::directory_iterator(kDirectory)) {
    if (entry.path().extension() != ".txt") continue;
    ++files;
    std::ifstream in(entry.path());
    const std::string expected((std::istreambuf_iterator<char>(in)), {});
    const std::string actual = run_file(entry.path(), &cases);
    if (rewriting()) {
      std::ofstream(entry.path()) << actual;
    } else {
      EXPECT_EQ(actual, expected) << entry.path() << ": differs; look, then plan_test --rewrite";
    }
  }
  EXPECT_GE(files, 5);
  EXPECT_GE(cases, 30);
}

// The judge must be able to find fault, or its silence means nothing.
TEST(Judge, FindsPlantedFaults) {
  Observed o = formed_observed(3);
  ASSERT_TRUE(apply_line("pod demo-b gone", &o).is_ok());
  const Decision good = plan(o);
  ASSERT_TRUE(good.action.has_value());
  ASSERT_TRUE(judge(o, good).empty());

  const auto found = [&](auto change) {
    Decision bad = good;
    bad.action->change = std::move(change);
    return !judge(o, bad).empty();
  };
  CreatePod create = std::get<CreatePod>(good.action->change);
  create.state = StartState::kNew;
  EXPECT_TRUE(found(create)) << "new in a formed cluster";
  create = std::get<CreatePod>(good.action->change);
  create.volume_uid = "other";
  EXPECT_TRUE(found(create)) << "another volume";
  EXPECT_TRUE(found(DeletePod{{"demo-a", "Pa", "1"}, true})) << "deletes a healthy pod";
  EXPECT_TRUE(found(DeleteVolume{{"data-demo-a", "Va", "1"}})) << "deletes a volume";
  EXPECT_TRUE(found(ApplyBudget{{"demo", "B", "1"}, 1})) << "a budget below the quorum";
  EXPECT_TRUE(found(RemoveMember{"demo-a", "demo-c", MemberId(1)})) << "removes a member without an operation";
  Journal journal = o.cluster.journal;
  journal.members[0].volume_uid = "V2";
  EXPECT_TRUE(found(WriteJournal{{"demo", "C", "1"}, journal, {}})) << "a member on another volume";
  journal = o.cluster.journal;
  journal.members.pop_back();
  EXPECT_TRUE(found(WriteJournal{{"demo", "C", "1"}, journal, {}})) << "forgets a member";
  Decision bad = good;
  o.write_probe.answered = false;
  bad.report.conditions[0].status = Truth::kTrue;
  EXPECT_FALSE(judge(o, bad).empty()) << "Ready without a probe";
}

// Whoever recovers begins with the newest data.
TEST(Report, ALostQuorumNamesWhereDataIsLeft) {
  Observed o = formed_observed(5);
  for (const char* line : {"endpoint demo-a id=1 applied=90", "endpoint demo-b id=2 applied=95", "endpoint demo-c gone",
                           "endpoint demo-d gone", "endpoint demo-e gone", "pod demo-c gone", "pod demo-d gone",
                           "pod demo-e gone", "list failed"}) {
    ASSERT_TRUE(apply_line(line, &o).is_ok()) << line;
  }
  const Report report = plan(o).report;
  const auto quorum = std::find_if(report.conditions.begin(), report.conditions.end(),
                                   [](const Condition& c) { return c.type == "QuorumHealthy"; });
  EXPECT_EQ(quorum->reason, "QuorumLost");
  EXPECT_NE(quorum->message.find("Surviving members with data: demo-b (term 2, entry 95), demo-a (term 2, entry 90)"),
            std::string::npos)
      << quorum->message;
}

}  // namespace
}  // namespace fairlead::plan
