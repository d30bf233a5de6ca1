#include "ctl/v2/grammar.h"

#include <gtest/gtest.h>

#include "ctl/v2/program.h"
#include "ctl/v2/request.h"

namespace fairlead::ctl::v2 {
namespace {

using Words = std::vector<std::string>;
using Action = CommandLine::Action;

class Grammar : public testing::Test {
 protected:
  Grammar() { add_verbs(root_); }
  CommandLine read(const Words& words) { return line_ = parse_command_line(root_, words); }
  std::string flag(const char* name) const { return line_.command->find(name)->value; }

  Command root_{"etcdctl", ""};
  CommandLine line_;
};

TEST_F(Grammar, FlagsHaveOneDashOrTwo) {
  EXPECT_EQ(read({"-endpoints", "a", "--o=json", "--no-sync", "set", "-ttl=5", "k", "v"}).args, (Words{"k", "v"}));
  EXPECT_EQ(flag("endpoints") + flag("output") + flag("no-sync") + flag("ttl"), "ajsontrue5");
}

TEST_F(Grammar, KnownFlagsMayFollowTheKey) {
  EXPECT_EQ(read({"set", "k", "-5", "--ttl", "7"}).args, (Words{"k", "-5"}));
  EXPECT_EQ(flag("ttl"), "7");
  EXPECT_EQ(read({"set", "--", "-k", "--ttl"}).args, (Words{"-k", "--ttl"}));
  EXPECT_EQ(read({"exec-watch", "k", "-r", "--", "ls", "-r"}).args, (Words{"k", "--", "ls", "-r"}));
  EXPECT_EQ(read({"ls", "-r", "/", "-p"}).args, (Words{"/", "-p"})) << "-r takes the key along, and flags end there";
}

TEST_F(Grammar, Mistakes) {
  EXPECT_EQ(read({"get", "--endpoints", "a", "k"}).error, "flag provided but not defined: -endpoints");
  EXPECT_EQ(read({"set", "--ttl"}).error, "flag needs an argument: -ttl");
  EXPECT_EQ(read({"set", "--ttl", "x", "k"}).error, "invalid value \"x\" for flag -ttl: parse error");
  EXPECT_EQ(read({"---x"}).error, "bad flag syntax: ---x");
  EXPECT_EQ(read({"--=x"}).action, Action::kBadFlag);
  EXPECT_EQ(read({"mem", "list"}).action, Action::kUnknownCommand);
  EXPECT_EQ(read({"help", "nosuch"}).action, Action::kUnknownCommand);
}

TEST_F(Grammar, HelpAndVersion) {
  for (const Words& words : {Words{"member"}, {"help", "member"}, {"member", "-h"}, {"member", "help"}}) {
    EXPECT_EQ(read(words).action, Action::kHelp);
    EXPECT_EQ(line_.command->name(), "member");
  }
  EXPECT_EQ(read({}).action, Action::kHelp);
  EXPECT_EQ(read({"-v"}).action, Action::kVersion);
}

TEST_F(Grammar, FindsTheCommandAfterFlagsOfEitherApi) {
  Command v3("etcdctl", "");
  v3.global(Kind::kString, "cacert", "", "");
  EXPECT_EQ(command_position({&root_, &v3}, {"--no-sync", "-C", "get", "--cacert", "put", "-o=json", "ls", "x"}), 6U);
  EXPECT_EQ(command_position({&root_, &v3}, {"--cacert"}), 1U);
}

TEST(Request, IsWrittenAsByTheGoClient) {
  EXPECT_EQ(target(key_request("GET", "")), "/v2/keys");
  EXPECT_EQ(target(key_request("GET", "/")), "/v2/keys/");
  EXPECT_EQ(target(key_request("GET", "a//./b/../c/")), "/v2/keys/a/c/");
  Request request = key_request("PUT", "/a b?#%+\xff");
  request.query = {{"prevValue", std::string("a b&+\0", 6)}, {"dir", "true"}};
  EXPECT_EQ(target(request), "/v2/keys/a%20b%3F%23%25+%FF?dir=true&prevValue=a+b%26%2B%00");
  EXPECT_EQ(canonical_path("../.."), "/");
}

}  // namespace
}  // namespace fairlead::ctl::v2
