#include <gtest/gtest.h>

#include "server/api_v2/form.h"
#include "server/api_v2/json.h"
#include "server/api_v2/key_request.h"
#include "server/net/path.h"

namespace fairlead::api_v2 {
namespace {

net::HttpRequest put(std::string query, std::string body = {}, std::string type = "application/x-www-form-urlencoded") {
  net::HttpRequest request;
  request.method = "PUT";
  request.path = "/v2/keys/k";
  request.query = std::move(query);
  request.body = std::move(body);
  request.headers.emplace_back("content-type", std::move(type));
  return request;
}

std::string value_of(const net::HttpRequest& request) {
  KeyRequest parsed;
  const state::v2::Error error = parsed.parse(request);
  return error ? error.cause : parsed.value;
}

TEST(V2Form, TheBodyComesBeforeTheQuery) {
  EXPECT_EQ(value_of(put("value=query", "value=a+b%2B%00&value=second")), std::string("a b+\0", 5));
  EXPECT_EQ(value_of(put("value=query", "value=body", "text/plain")), "query");
  EXPECT_EQ(value_of(put("", "value=body", "Application/X-WWW-Form-Urlencoded; charset=\"UTF-8\";")), "body");
}

TEST(V2Form, ErrorMessagesMatchGo) {
  EXPECT_EQ(value_of(put("value=%zz")), "invalid URL escape \"%zz\"");
  EXPECT_EQ(value_of(put("", "value=100%")), "invalid URL escape \"%\"");
  EXPECT_EQ(value_of(put("", "value=%\n\xff")), "invalid URL escape \"%\\n\\xff\"");
  EXPECT_EQ(value_of(put("a=1;b=2")), "invalid semicolon separator in query");
  EXPECT_EQ(value_of(put("", "", "a b")), "mime: expected slash after first token");
  EXPECT_EQ(value_of(put("", "", "a/b; c")), "mime: invalid media parameter");
  EXPECT_EQ(value_of(put(std::string(kParametersMax - 1, '&') + "value=1")), "1");
  EXPECT_EQ(value_of(put(std::string(kParametersMax, '&'))), "number of URL query parameters exceeded limit");
}

TEST(V2Path, DotsCannotLeaveTheKeys) {
  net::HttpRequest request = put("");
  request.path = "/v2/keys/../../2/users//root/";  // as decoded from %2e%2e
  KeyRequest parsed;
  ASSERT_FALSE(parsed.parse(request));
  EXPECT_EQ(parsed.path, "/1/2/users/root");
}

TEST(V2Path, ARedirectNamesTheSameKeyOnTheSameHost) {
  auto location = [](std::string target) -> std::string {
    net::HttpRequest request = put("");
    request.target = std::move(target);
    const std::optional<net::HttpResponse> response = net::redirect_if_unclean(request);
    return response ? response->headers.front().second : "none";
  };
  EXPECT_EQ(location("/v2/keys/.hidden/"), "none");
  EXPECT_EQ(location("http://h:1/v2/keys/a"), "none");
  EXPECT_EQ(location("//v2/keys//a%20b/"), "/v2/keys/a%20b/");
  EXPECT_EQ(location("/v2/../\\example.com"), "/%5Cexample.com");
}

TEST(V2Json, TimesAreRfc3339WithoutTrailingZeroes) {
  EXPECT_EQ(format_time(1'800'000'000'120'000'000), "2027-01-15T08:00:00.12Z");
  EXPECT_EQ(format_time(1'800'000'000'000'000'000), "2027-01-15T08:00:00Z");
  EXPECT_EQ(format_time(INT64_MIN), "1677-09-21T00:12:43.145224192Z");
  EXPECT_EQ(format_time(INT64_MAX), "2262-04-11T23:47:16.854775807Z");
}

}  // namespace
}  // namespace fairlead::api_v2
