#include "server/api_v2/auth_rules.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <array>

#include "server/api_v2/auth_listings.h"
#include "server/api_v2/auth_plans.h"

namespace fairlead::api_v2 {
namespace {

using Strings = std::vector<std::string>;

struct Records {
  mvcc::Keyspace keyspace;
  v2::Tree tree;
  uint64_t entries = 0;

  Records() { EXPECT_TRUE(tree.load(keyspace).is_ok()); }

  bool apply(const v2::Command& command) {
    v2::Outcome outcome;
    tree.apply(command, Index(++entries), outcome);
    return !outcome.error;
  }
  void set(std::string_view path, std::string_view value) {
    v2::Command command;
    command.path = path;
    command.value = value;
    EXPECT_TRUE(apply(command));
  }
  void add_role(const std::string& name, const Strings& read, const Strings& write = {}) {
    set("/2/roles/" + name, role_json({name, {read, write}, {}, {}}));
  }
  bool run(const Result<AuthPlan>& plan) {
    return plan.is_ok() && std::ranges::all_of(plan->writes, [&](const AuthWrite& w) { return apply(w.command()); });
  }
};

User user_with(const Strings& roles) { return {"u", "hash", roles, {}, {}}; }

TEST(V2AuthRules, PatternsMatchAKeyOrAPrefix) {
  Records r;
  r.add_role("r", {"/one", "/dir/*", "/pre*", "/a*b", ""}, {"/w"});
  const User user = user_with({"missing", "r"});
  const auto reads = [&](const std::string& key) { return may_access(r.tree, &user, {key, false, false}); };
  for (const char* key : {"/one", "/dir/", "/dir/a/b", "/pre", "/prefix/x", "/a*b"}) EXPECT_TRUE(reads(key)) << key;
  for (const char* key : {"", "/", "/one/x", "/ones", "/dir", "/dirt", "/pr", "/axb", "/w"})
    EXPECT_FALSE(reads(key)) << key;
  EXPECT_TRUE(may_access(r.tree, &user, {"/w", true, false}));
  EXPECT_FALSE(may_access(r.tree, &user, {"/one", true, false}));
}

TEST(V2AuthRules, RecursionNeedsAStarExceptForGuests) {
  Records r;
  r.add_role("guest", {"/one", "/pre*"});
  const User user = user_with({"guest"});
  EXPECT_FALSE(may_access(r.tree, &user, {"/one", false, true}));
  EXPECT_TRUE(may_access(r.tree, &user, {"/pre", false, true}));
  EXPECT_TRUE(may_access(r.tree, nullptr, {"/one", false, true}));
}

TEST(V2AuthRules, UsersLackGuestAccessAndRootHasFullAccess) {
  Records r;
  EXPECT_FALSE(may_access(r.tree, nullptr, {"/k", false, false}));
  r.add_role("guest", {"/*"});
  const User plain = user_with({}), admin = user_with({"root"});
  EXPECT_TRUE(may_access(r.tree, nullptr, {"/k", false, false}));
  EXPECT_FALSE(may_access(r.tree, &plain, {"/k", false, false}));
  EXPECT_TRUE(may_access(r.tree, &admin, {"", true, true}));
  EXPECT_FALSE(has_root_role(&plain) || has_root_role(nullptr));
  r.set("/2/users/root", R"({"user":"root","password":"hash","roles":null})");
  const Result<User> root = find_user(r.tree, "root");
  EXPECT_TRUE(has_root_role(&*root));
}

TEST(V2AuthRules, ANameAddressesNoOtherNode) {
  Records r;
  r.set("/1/mine", role_json(role_for_all_keys("../../1/mine")));
  r.set("/2/roles/a/b", role_json(role_for_all_keys("a/b")));
  for (const char* name : {"", ".", "..", "a/b", "../../1/mine"}) {
    EXPECT_FALSE(record_path(kRolesPath, name)) << name;
    const User user = user_with({name});
    EXPECT_FALSE(may_access(r.tree, &user, {"/k", false, false})) << name;
    EXPECT_EQ(plan_delete_role(r.tree, name).code(), Code::kInvalidArgument) << name;
  }
}

TEST(V2AuthRules, MalformedRecordsPermitNothingAndCanBeDeleted) {
  Records r;
  const std::string all = role_json(role_for_all_keys("guest"));
  for (const std::string& text : Strings{"", "null", "[]", all + "x", role_json(role_for_all_keys("root")),
                                         R"({"role":"guest","permissions":{"kv":{"read":["/*",1]}}})"}) {
    r.set("/2/roles/guest", text);
    EXPECT_FALSE(may_access(r.tree, nullptr, {"/k", false, false})) << text;
    EXPECT_EQ(roles_listing(r.tree).code(), Code::kDataLoss) << text;
    EXPECT_TRUE(r.run(plan_delete_role(r.tree, "guest")));
  }
  r.set("/2/users/u", R"({"user":"root","password":"hash"})");
  EXPECT_EQ(find_user(r.tree, "u").code(), Code::kDataLoss);
  EXPECT_FALSE(auth_enabled(r.tree));
  r.set(kEnabledPath, "maybe");
  EXPECT_TRUE(auth_enabled(r.tree));
}

TEST(V2AuthPlans, RecordsMatchEtcd) {
  Records r;
  ASSERT_TRUE(r.run(plan_put_user(r.tree, {"root", "hash", {}, {}, {}})));
  ASSERT_TRUE(r.run(plan_enable(r.tree)));
  EXPECT_EQ(r.tree.find("/2/enabled")->value, "true");
  EXPECT_EQ(r.tree.find("/2/users/root")->value, R"({"user":"root","password":"hash","roles":["root"]})");
  EXPECT_EQ(r.tree.find("/2/roles/guest")->value,
            R"({"role":"guest","permissions":{"kv":{"read":["/*"],"write":["/*"]}}})");
}

TEST(V2AuthPlans, AnOvertakenPlanWritesNothing) {
  Records r;
  const Result<AuthPlan> create = plan_put_user(r.tree, user_with({"a"}));
  ASSERT_TRUE(r.run(create));
  EXPECT_FALSE(r.run(create));
  const Result<AuthPlan> grant = plan_put_user(r.tree, {"u", "", {}, Strings{"b"}, {}});
  ASSERT_TRUE(r.run(plan_put_user(r.tree, {"u", "", {}, {}, Strings{"a"}})));
  EXPECT_FALSE(r.run(grant));
  EXPECT_EQ(find_user(r.tree, "u")->roles, Strings{});
}

// Each bit of `order` selects which of two members takes the next step. The first step is the plan.
TEST(V2AuthPlans, NoOrderOfEnablingAndDeletingRootLocksEverybodyOut) {
  constexpr unsigned kSteps = 7;
  size_t enabled = 0, deleted = 0;
  for (unsigned order = 0; order < 1U << kSteps; ++order) {
    Records r;
    ASSERT_TRUE(r.run(plan_put_user(r.tree, {"root", "hash", {}, {}, {}})));
    std::array<std::optional<std::vector<AuthWrite>>, 2> left;
    for (unsigned step = 0; step < kSteps; ++step) {
      const unsigned who = (order >> step) & 1;
      auto& writes = left.at(who);
      if (!writes) {
        const Result<AuthPlan> plan = who == 0 ? plan_enable(r.tree) : plan_delete_user(r.tree, "root");
        writes = plan.is_ok() ? plan->writes : std::vector<AuthWrite>();
      } else if (!writes->empty()) {
        writes->erase(writes->begin(), r.apply(writes->front().command()) ? writes->begin() + 1 : writes->end());
      }
    }
    const bool has_root = find_user(r.tree, "root").is_ok();
    EXPECT_TRUE(has_root || !auth_enabled(r.tree)) << order;
    enabled += auth_enabled(r.tree);
    deleted += !has_root;
  }
  EXPECT_GT(enabled, 0U);
  EXPECT_GT(deleted, 0U);
}

TEST(V2AuthListings, AreBounded) {
  constexpr size_t kRoleBytes = 1 << 20, kFit = kAuthListingBytesMax / kRoleBytes - 1;
  Records r;
  r.add_role("large", {std::string(kRoleBytes, 'k')});
  r.set("/2/users/u", user_json(user_with(Strings(kFit, "large"))));
  EXPECT_TRUE(user_listing(r.tree, "u").is_ok());
  r.set("/2/users/u", user_json(user_with(Strings(kFit + 1, "large"))));
  EXPECT_EQ(users_listing(r.tree).code(), Code::kOutOfRange);
}

}  // namespace
}  // namespace fairlead::api_v2
