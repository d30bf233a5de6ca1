// An S3Store against a server that breaks the protocol.
#include "ctl/backup/store/s3_store.h"

#include <gtest/gtest.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cstdlib>
#include <thread>

#include "base/backup_reason.h"

namespace fairlead::backup {
namespace {

std::string reply(const std::string& head, const std::string& body) {
  return "HTTP/1.1 " + head + "\r\nConnection: close\r\nContent-Length: " + std::to_string(body.size()) + "\r\n\r\n" +
         body;
}

std::string page(const std::string& key, const std::string& rest = "") {
  return reply("200 OK",
               "<ListBucketResult><Contents><Key>" + key + "</Key></Contents>" + rest + "</ListBucketResult>");
}

std::string truncated_page(const std::string& key, const std::string& token) {
  const std::string next = token.empty() ? "" : "<NextContinuationToken>" + token + "</NextContinuationToken>";
  return page(key, "<IsTruncated>true</IsTruncated>" + next);
}

std::string range(const std::string& which, const std::string& body) {
  return reply("206 Partial Content\r\nContent-Range: bytes " + which, body);
}

// Gives its replies in order, then denies access: a client that loops fails instead of hanging.
class ScriptedBucket {
 public:
  explicit ScriptedBucket(const std::vector<std::string>& replies) {
    setenv("no_proxy", "127.0.0.1", 1);
    address_.sin_family = AF_INET;
    address_.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    socklen_t size = sizeof(address_);
    CHECK(bind(listener_, reinterpret_cast<sockaddr*>(&address_), size) == 0);
    CHECK(getsockname(listener_, reinterpret_cast<sockaddr*>(&address_), &size) == 0);
    CHECK(listen(listener_, 1) == 0);
    thread_ = std::thread([this, replies] { serve(replies); });
  }
  ~ScriptedBucket() {
    shutdown(listener_, SHUT_RDWR);  // ends accept()
    thread_.join();
    close(listener_);
  }

  S3Store store() const {
    S3Settings settings;
    settings.endpoint = "http://127.0.0.1:" + std::to_string(ntohs(address_.sin_port));
    return {settings, "backups", [] { return Credentials(); }};
  }

 private:
  void serve(const std::vector<std::string>& replies) const {
    for (size_t i = 0;; i++) {
      const int client = accept(listener_, nullptr, nullptr);
      if (client < 0) return;
      std::string request;
      char byte = 0;
      while (!request.ends_with("\r\n\r\n") && read(client, &byte, 1) == 1) request += byte;
      const std::string text = i < replies.size() ? replies[i] : reply("403 Forbidden", "");
      send(client, text.data(), text.size(), MSG_NOSIGNAL);
      while (read(client, &byte, 1) == 1) request += byte;  // An unread body would reset the connection.
      close(client);
    }
  }

  int listener_ = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
  sockaddr_in address_{};
  std::thread thread_;
};

Result<std::vector<Object>> list_from(const std::vector<std::string>& replies) {
  return ScriptedBucket(replies).store().list("");
}

Status get_from(const std::vector<std::string>& replies) {
  NullSink discard;
  return ScriptedBucket(replies).store().get("a", discard);
}

testing::AssertionResult is_unsupported(const Status& status, std::string_view words) {
  const bool fits = reason_of(status) == Reason::kUnsupported && status.message().find(words) != std::string::npos;
  return testing::AssertionResult(fits) << status.message();
}

TEST(S3List, JoinsPages) {
  const auto all = list_from({truncated_page("a", "1"), truncated_page("b", "2"), page("c")});
  ASSERT_TRUE(all.is_ok());
  EXPECT_EQ(all->size(), 3U);
}

TEST(S3List, RefusesATruncatedPageWithoutAToken) {
  EXPECT_TRUE(is_unsupported(list_from({truncated_page("a", "")}).status(), "without a continuation token"));
}

TEST(S3List, RefusesATokenThatRepeats) {
  const std::string one = truncated_page("a", "1"), two = truncated_page("b", "2");
  EXPECT_TRUE(is_unsupported(list_from({one, one}).status(), "repeated"));
  EXPECT_TRUE(is_unsupported(list_from({one, two, one}).status(), "repeated"));
}

TEST(S3List, AcceptsOnlyAListing) {
  for (const char* body : {"", "ok", "{}", "<ListAllMyBucketsResult><Buckets/></ListAllMyBucketsResult>",
                           "<ListBucketResult><Contents><Key>a</Key></Contents>", "\n<!DOCTYPE html><p>Sign in"})
    EXPECT_TRUE(is_unsupported(list_from({reply("200 OK", body)}).status(), "Check the store")) << body;
  for (const char* body : {"<ListBucketResult/>", "<ListObjectsV2Output><KeyCount>0</KeyCount></ListObjectsV2Output>"})
    EXPECT_TRUE(list_from({reply("200 OK", body)}).is_ok()) << body;
}

TEST(S3Store, AWebPageIsNeitherAnObjectNorADeletion) {
  const std::string login = reply("200 OK", "<html><body>Sign in</body></html>");
  EXPECT_TRUE(is_unsupported(get_from({login}), "web page"));
  EXPECT_TRUE(is_unsupported(ScriptedBucket({login}).store().remove("a"), "web page"));
}

TEST(S3Find, NeedsNoToken) {
  const auto found = ScriptedBucket({truncated_page("a", "")}).store().find("a");
  ASSERT_TRUE(found.is_ok());
  EXPECT_TRUE(found->has_value());
}

TEST(S3Put, ARetryAcceptsOnlyItsOwnObject) {
  for (const std::string stored : {"mine", "ours"}) {
    const ScriptedBucket bucket({page("b"), reply("503 Slow Down", ""),
                                 reply("412 Precondition Failed", "<Error><Code>PreconditionFailed</Code></Error>"),
                                 range("0-3/4", stored)});
    S3Store store = bucket.store();
    const auto upload = store.put("a");
    ASSERT_TRUE(upload.is_ok());
    ASSERT_TRUE((*upload)->write("mine").is_ok());
    EXPECT_EQ((*upload)->finish().code(), stored == "mine" ? Code::kOk : Code::kAlreadyExists);
  }
}

TEST(S3Get, RefusesAnEmptyRange) {
  EXPECT_TRUE(is_unsupported(get_from({range("0-3/4", "")}), "empty body"));
  EXPECT_TRUE(is_unsupported(get_from({range("0-1/4", "ab"), range("2-3/4", "")}), "empty body"));
}

TEST(S3Get, TakesShortRangesAndEmptyObjects) {
  EXPECT_TRUE(get_from({range("0-1/4", "ab"), range("2-3/4", "cd")}).is_ok());
  for (const std::string& empty : {reply("200 OK", ""), reply("416 Range Not Satisfiable", ""), range("*/0", "")})
    EXPECT_TRUE(get_from({empty}).is_ok()) << empty;
}

}  // namespace
}  // namespace fairlead::backup
