// Tests against a mock discovery service. The tests in e2e/operator use the real one.
#include "operator/controller/read_discovery_url.h"

#include <gtest/gtest.h>
#include <httplib.h>

#include <csignal>
#include <future>
#include <map>
#include <mutex>
#include <thread>

#include "operator/plan/discovery_url.h"

namespace fairlead::ops {
namespace {

constexpr std::chrono::minutes kPatience{1};
constexpr const char* kToken = "/v2/keys/discovery/secret";

std::string registration(const std::string& name, int index) {
  return R"({"key":"/d/)" + name + R"(","value":")" + name + R"(=http://h:2380","createdIndex":)" +
         std::to_string(index) + "}";
}

class DiscoveryUrl : public testing::Test {
 protected:
  DiscoveryUrl() : port_(server_.bind_to_any_port("127.0.0.1")) {
    std::signal(SIGPIPE, SIG_IGN);
    server_.Get("/silent/.*", [this](const httplib::Request&, httplib::Response&) { ended_.wait(); });
    server_.Get(".*", [this](const httplib::Request& request, httplib::Response& response) {
      const std::lock_guard lock(mutex_);
      const auto page = pages_.find(request.path);
      response.status = page == pages_.end() ? 404 : page->second.first;
      response.set_content(page == pages_.end() ? R"({"errorCode":100})" : page->second.second, "application/json");
    });
    thread_ = std::thread([this] { server_.listen_after_bind(); });
    while (!server_.is_running()) std::this_thread::yield();
  }
  ~DiscoveryUrl() override {
    end_.set_value();
    server_.stop();
    thread_.join();
  }

  void serve(const std::string& path, int code, std::string body) {
    const std::lock_guard lock(mutex_);
    pages_[kToken + path] = {code, std::move(body)};
  }
  void set_size(const std::string& size) { serve("/_config/size", 200, R"({"node":{"value":")" + size + R"("}})"); }
  void set_members(const std::string& nodes) { serve("", 200, R"({"node":{"dir":true,"nodes":[)" + nodes + "]}}"); }

  std::string url(const std::string& path) const { return "http://127.0.0.1:" + std::to_string(port_) + path; }
  // The size, or the error.
  std::string read() const {
    const Result<int> size = read_discovery_url(url(kToken), {"a", "b"}, kPatience);
    return size.is_ok() ? std::to_string(*size) : std::string(size.status().message());
  }

 private:
  httplib::Server server_;
  int port_;
  std::promise<void> end_;
  std::shared_future<void> ended_ = end_.get_future().share();
  std::mutex mutex_;
  std::map<std::string, std::pair<int, std::string>> pages_;  // guarded by mutex_
  std::thread thread_;
};

TEST_F(DiscoveryUrl, Size) {
  EXPECT_EQ(read(), "0");
  set_size("2");
  serve("", 200, R"({"node":{"dir":true}})");
  EXPECT_EQ(read(), "2");
  for (const char* bad : {"", "0", "-1", "two", "2x", "99999999999"}) {
    set_size(bad);
    EXPECT_EQ(read(), "the value of _config/size is not a positive number") << bad;
  }
}

TEST_F(DiscoveryUrl, OnlyTheFirstMembersCount) {
  set_size("2");
  set_members(R"({"key":"/d/_config","dir":true,"createdIndex":1},)" + registration("b", 7));
  EXPECT_EQ(read(), "2");
  set_members(registration("late", 10) + "," + registration("b", 7) + "," + registration("a", 9));
  EXPECT_EQ(read(), "2");
  set_members(registration("a", 9) + "," + registration("b", 7) + "," + registration("early", 8));
  EXPECT_EQ(read(), plan::kOthersRegistered);
  set_members(registration("ab", 3));
  EXPECT_EQ(read(), plan::kOthersRegistered);
}

TEST_F(DiscoveryUrl, ResponsesOfOtherServers) {
  serve("/_config/size", 503, "busy");
  EXPECT_EQ(read(), "HTTP status 503");
  EXPECT_EQ(read_discovery_url(url(kToken), {}, kPatience).code(), Code::kUnavailable);
  serve("/_config/size", 401, R"({"errorCode":110})");
  EXPECT_EQ(read_discovery_url(url(kToken), {}, kPatience).code(), Code::kPermissionDenied);
  serve("/_config/size", 404, "<html>");
  EXPECT_EQ(read(), "HTTP status 404");
  for (const char* body : {"<html>", "[]", R"({"node":7})"}) {
    serve("/_config/size", 200, body);
    EXPECT_EQ(read(), "the response is not a valid v2 keys API response") << body;
  }
  serve("/_config/size", 200, std::string(kDiscoveryResponseBytesMax + 1, ' '));
  EXPECT_EQ(read(), "the response exceeds 1 MiB");
}

TEST_F(DiscoveryUrl, ErrorsDoNotQuoteTheToken) {
  for (const std::string& bad : {url("/silent/secret"), std::string("http://127.0.0.1:99999/secret")}) {
    const Result<int> size = read_discovery_url(bad, {}, std::chrono::milliseconds(100));
    ASSERT_FALSE(size.is_ok()) << bad;
    EXPECT_EQ(size.status().message().find("secret"), std::string::npos) << size.status().message();
  }
}

}  // namespace
}  // namespace fairlead::ops
