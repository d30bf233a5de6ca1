#include "ctl/cli/suggest.h"

#include <gtest/gtest.h>

#include "ctl/cli/exit.h"

namespace fairlead::ctl {
namespace {

using Words = std::vector<std::string>;

void add_verbs(Command& root) {
  root.global(Kind::kList, "endpoints", "", "").global(Kind::kString, "write-out", "", "", 'w');
  root.global(Kind::kBool, "debug", "false", "");
  for (const char* verb : {"put", "del", "snapshot", "top", "lock"}) root.add(verb, "", [](Context&) {});
  root.add("get", "", [](Context&) {}).flag(Kind::kBool, "prefix", "false", "").flag(Kind::kInt, "rev", "0", "");
  Command& member = root.add("member", "");
  member.add("list", "", [](Context&) {});
  member.add("remove", "", [](Context&) {});
  root.add("endpoint", "").add("health", "", [](Context&) {});
}

TEST(Suggest, Verbs) {
  Command root("fairleadctl", "");
  add_verbs(root);
  EXPECT_EQ(suggest_commands(root, "snapshop"), Words{"snapshot"});
  EXPECT_EQ(suggest_commands(root, "membre"), Words{"member"});
  EXPECT_EQ(suggest_commands(root, "gte"), Words{"get"});
  EXPECT_EQ(suggest_commands(root, "GET"), Words{"get"});
  EXPECT_EQ(suggest_commands(root, "snap"), Words{"snapshot"});
  root.add("defrag", "");
  EXPECT_EQ(suggest_commands(root, "de"), (Words{"del", "defrag"})) << "it may be either";
  EXPECT_EQ(suggest_commands(root, "delete"), Words{"del"});
  EXPECT_EQ(suggest_commands(root, "set"), Words{"put"});
  EXPECT_EQ(suggest_commands(root, "remove"), Words{"member remove"});
  EXPECT_EQ(suggest_commands(root, "health"), Words{"endpoint health"}) << "a name that no verb here has";
  EXPECT_EQ(suggest_commands(*root.child("member"), "lst"), Words{"list"});
  for (const char* far : {"foo", "xyz", "compare", "127.0.0.1:2379"})
    EXPECT_EQ(suggest_commands(root, far), Words()) << far;
}

TEST(Suggest, Flags) {
  Command root("fairleadctl", "");
  add_verbs(root);
  const Command& get = *root.child("get");
  EXPECT_EQ(suggest_flags(get, {"--endpoint", "a:1", "k"}), "--endpoint: did you mean --endpoints?\n");
  EXPECT_EQ(suggest_flags(get, {"--endpiont=a:1", "k"}), "--endpiont: did you mean --endpoints?\n");
  EXPECT_EQ(suggest_flags(get, {"-endpoints", "a:1"}), "-endpoints: did you mean --endpoints?\n");
  EXPECT_EQ(suggest_flags(get, {"k", "--Prefix", "--rve", "3"}),
            "--Prefix: did you mean --prefix?\n--rve: did you mean --rev?\n");
  EXPECT_EQ(suggest_flags(get, {"--w", "json"}), "--w: did you mean -w?\n");
  EXPECT_EQ(suggest_flags(get, {"--prefix", "-wjson", "--help", "--nothing-like-it", "-5", "--", "--prefx"}), "");
  EXPECT_EQ(suggest_flags(root, {"--prefx", "get"}), "--prefx: did you mean --prefix?\n")
      << "any verb's, without a verb";
  EXPECT_EQ(suggest_flags(*root.child("put"), {"--prefx"}), "") << "but not another verb's";
}

TEST(Suggest, VariablesAndSplitEndpoints) {
  Command root("fairleadctl", "");
  add_verbs(root);
  const Command& get = *root.child("get");
  EXPECT_EQ(suggest_variable(get, "ETCDCTL", "ETCDCTL_ENDPOINT"), "ETCDCTL_ENDPOINTS");
  EXPECT_EQ(suggest_variable(get, "ETCDCTL", "ETCDCTL_SOMETHING"), "");
  EXPECT_NE(split_endpoints_hint({"get", "k", "--endpoints", "a:1,", "b:2"}).find("a:1,b:2"), std::string::npos);
  EXPECT_NE(split_endpoints_hint({"--endpoints=a:1,", "b:2", "get", "k"}).find("a:1,b:2"), std::string::npos);
  EXPECT_EQ(split_endpoints_hint({"--endpoints", "a:1,", "get", "k"}), "");
  EXPECT_EQ(split_endpoints_hint({"put", "a:1,", "b:2"}), "");
}

// Suggestions are suppressed only when the program is invoked as etcdctl or etcdutl.
TEST(Suggest, IsPrintedAfterTheError) {
  auto stderr_of = [](const Words& line, int code) {
    Command root("fairleadctl", "");
    add_verbs(root);
    testing::internal::CaptureStderr();
    testing::internal::CaptureStdout();
    EXPECT_EQ(root.execute(line), code);
    std::string text = take_explanation();
    testing::internal::GetCapturedStdout();
    return testing::internal::GetCapturedStderr() + text;
  };
  EXPECT_NE(stderr_of({"--endpoint", "a:1", "get", "k"}, 1).find("did you mean --endpoints?"), std::string::npos);
  EXPECT_NE(stderr_of({"--debgu", "get", "foo"}, 1).find("did you mean --debug?"), std::string::npos)
      << "it took the verb for its value";
  EXPECT_NE(stderr_of({"member", "lst"}, 0).find("\tlist\n"), std::string::npos);
  EXPECT_NE(stderr_of({"help", "membre"}, 0).find("\tmember\n"), std::string::npos);
  EXPECT_EQ(stderr_of({"member"}, 0), "");
  EXPECT_EQ(stderr_of({"help", "member", "list"}, 0), "");
  speaks_as_etcd = true;
  EXPECT_EQ(stderr_of({"member", "lst"}, 0), "");
  EXPECT_EQ(stderr_of({"--endpoint", "a:1", "get", "k"}, 1).find("did you mean"), std::string::npos);
  speaks_as_etcd = false;
}

}  // namespace
}  // namespace fairlead::ctl
