#include "server/api_v2/auth.h"

#include <gtest/gtest.h>

#include <algorithm>

#include "base/text.h"
#include "server/net/websocket.h"
#include "server/node/cluster_for_test.h"

namespace fairlead::api_v2 {
namespace {

class Answer final : public net::HttpReply {
 public:
  void send(net::HttpResponse response) override { status = response.status; }
  void send_head(net::HttpResponse) override { ADD_FAILURE(); }
  void send_chunk(Bytes) override { ADD_FAILURE(); }
  void end() override { ADD_FAILURE(); }
  size_t queued_bytes() const override { return 0; }
  bool alive() const override { return status == 0; }
  void on_gone(std::function<void()>) override {}
  std::unique_ptr<net::WebSocket> upgrade(const net::HttpRequest&, const net::HttpHeaders&) override { return nullptr; }

  int status = 0;
};

class CountedWorkers final : public io::Workers {
 public:
  void run(std::function<void()> work, std::function<void()> done) override {
    ++jobs;
    inner->run(std::move(work), std::move(done));
  }

  io::Workers* inner = nullptr;
  size_t jobs = 0;
};

class V2Auth : public ::testing::Test {
 protected:
  void SetUp() override {
    cluster_.form();
    world_ = cluster_.io(0);
    workers_.inner = std::exchange(world_.workers, &workers_);
    password_ = hex(world_.random->next());
    auth_.emplace(world_, cluster_.node(0), identity::kBcryptCostMin);
  }

  net::HttpRequest request(const std::string& method, const std::string& path, const std::string& body = {}) const {
    net::HttpRequest out;
    out.method = method;
    out.path = path;
    out.body = body;
    out.headers.emplace_back("authorization", "Basic " + base64("root:" + password_));
    return out;
  }
  std::shared_ptr<Answer> send(const net::HttpRequest& sent) {
    auto answer = std::make_shared<Answer>();
    auth_->serve(sent, answer);
    return answer;
  }
  int call(const net::HttpRequest& sent) {
    std::shared_ptr<Answer> answer;
    cluster_.in_turn(0, [&](node::Node&) { answer = send(sent); });
    EXPECT_TRUE(cluster_.wait([&] { return answer->status != 0; }));
    return answer->status;
  }
  net::HttpRequest put_root(const std::string& password) const {
    return request("PUT", "/v2/auth/users/root", user_json({"root", password, {}, {}, {}}));
  }
  void enable() {
    ASSERT_EQ(call(put_root(password_)), 201);
    ASSERT_EQ(call(request("PUT", "/v2/auth/enable")), 200);
  }
  // Its status becomes 200 if it is permitted.
  std::shared_ptr<Answer> read_key() {
    auto answer = std::make_shared<Answer>();
    auth_->require_key(request("GET", "/v2/keys/k"), "/k", false, answer, [answer] { answer->status = 200; });
    return answer;
  }
  size_t count_of(int status, const std::vector<std::shared_ptr<Answer>>& answers) {
    EXPECT_TRUE(cluster_.wait([&] { return std::ranges::none_of(answers, &Answer::alive); }));
    return static_cast<size_t>(std::ranges::count(answers, status, &Answer::status));
  }
  // Returns the number of permitted requests.
  size_t check_at_once(size_t count) {
    std::vector<std::shared_ptr<Answer>> answers(count);
    cluster_.in_turn(0, [&](node::Node&) { std::ranges::generate(answers, [&] { return read_key(); }); });
    return count_of(200, answers);
  }

  node::TestCluster cluster_{3};
  CountedWorkers workers_;
  io::World world_;
  std::string password_;
  std::optional<Auth> auth_;
};

TEST_F(V2Auth, BcryptRunsOnceForAPasswordUntilItChanges) {
  enable();
  workers_.jobs = 0;
  EXPECT_EQ(check_at_once(1000), 1000U);
  EXPECT_EQ(check_at_once(10), 10U);
  EXPECT_EQ(workers_.jobs, 1U);
  ASSERT_EQ(call(put_root(password_ + "2")), 200);
  workers_.jobs = 0;
  EXPECT_EQ(check_at_once(1), 0U);
  EXPECT_EQ(workers_.jobs, 1U) << "not again after the barrier";
}

TEST_F(V2Auth, AFullBcryptQueueIsNotAWrongPassword) {
  enable();
  const std::string right = password_;
  const std::string padding(1 << 20, 'p');
  constexpr size_t kRoom = identity::kHashesRunningMax + (identity::kHashesWaitingBytesMax >> 20) - 1;
  std::vector<std::shared_ptr<Answer>> answers;
  cluster_.in_turn(0, [&](node::Node&) {
    for (size_t i = 0; i <= kRoom; ++i) {
      password_ = right + std::to_string(i) + padding;
      answers.push_back(read_key());
    }
  });
  password_ = right;
  EXPECT_EQ(count_of(401, answers), kRoom);
  EXPECT_EQ(answers.back()->status, 503);
  cluster_.in_turn(0, [](node::Node& node) { EXPECT_EQ(node.v2().stats().auth_refused, 1U); });
  EXPECT_EQ(check_at_once(1), 1U);
}

TEST_F(V2Auth, TheOldestVerifiedPasswordIsForgotten) {
  VerifiedPasswords passwords(world_, identity::kBcryptCostMin, 2);
  std::vector<std::string> hashes;
  for (size_t i = 0; i < 3; ++i) {
    bool verified = false;
    cluster_.in_turn(0, [&](node::Node&) {
      passwords.bcrypt().hash(password_, [&](const Result<std::string>& hash) {
        hashes.push_back(*hash);
        passwords.verify("u", *hash, password_, [&](const Result<bool>& matches) { verified = *matches; });
      });
    });
    ASSERT_TRUE(cluster_.wait([&] { return verified; }));
    EXPECT_EQ(passwords.is_cached("u", hashes.front(), password_), i < 2);
  }
  EXPECT_TRUE(passwords.is_cached("u", hashes[1], password_));
  EXPECT_FALSE(passwords.is_cached("u", hashes[1], password_ + "x"));
}

TEST_F(V2Auth, WaitingChangesAreBounded) {
  std::vector<std::shared_ptr<Answer>> answers;
  cluster_.in_turn(0, [&](node::Node&) {
    for (size_t i = 0; i <= kAuthChangesMax; ++i) {
      const std::string name = std::to_string(i);
      answers.push_back(send(request("PUT", "/v2/auth/roles/" + name, role_json(role_for_all_keys(name)))));
    }
  });
  ASSERT_TRUE(cluster_.wait([&] { return answers[kAuthChangesMax - 1]->status != 0; }));
  for (size_t i = 0; i <= kAuthChangesMax; ++i) EXPECT_EQ(answers[i]->status, i < kAuthChangesMax ? 201 : 429) << i;
}

TEST_F(V2Auth, WithoutAQuorumKeysAreCheckedAndNothingChanges) {
  enable();
  cluster_.isolate(0, true);
  EXPECT_EQ(check_at_once(1), 1U);
  EXPECT_EQ(call(request("DELETE", "/v2/auth/enable")), 500);
  password_ += "x";
  EXPECT_EQ(check_at_once(1), 0U);
}

TEST_F(V2Auth, NoCallbackRunsAfterDestruction) {
  enable();
  std::shared_ptr<Answer> at_barrier, at_bcrypt;
  cluster_.in_turn(0, [&](node::Node&) {
    at_barrier = send(request("DELETE", "/v2/auth/enable"));
    password_ += "x";
    at_bcrypt = send(request("GET", "/v2/auth/users"));
    auth_.reset();
  });
  cluster_.run_for(10 * io::kSecond);
  EXPECT_EQ(at_barrier->status, 0);
  EXPECT_EQ(at_bcrypt->status, 0);
}

}  // namespace
}  // namespace fairlead::api_v2
