#include "ctl/backup/store/aws_credentials.h"

#include <gtest/gtest.h>

#include "base/backup_reason.h"
#include "ctl/backup/store/aws_protocol.h"

namespace fairlead::backup {
namespace {

TEST(AwsCredentials, AreRenewedEarlyAndOutliveAFailedRenewal) {
  int calls = 0;
  Result<Credentials> next = Credentials{"first", "secret", "", 4000};
  CredentialCache cache([&] {
    calls++;
    return next;
  });
  EXPECT_EQ(cache.get(1000)->access_key, "first");
  next = Credentials{"second", "secret", "", 8000};
  EXPECT_EQ(cache.get(3699)->access_key, "first");
  EXPECT_EQ(cache.get(3700)->access_key, "second");
  next = failure(Reason::kUnreachable, "down");
  for (int64_t now = 7700; now < 7730; now++) EXPECT_EQ(cache.get(now)->access_key, "second");
  EXPECT_EQ(calls, 3);
  EXPECT_EQ(cache.get(8000).status().message(), "down");
}

TEST(AwsCredentials, ATokenIsNotSentToOtherHostsInPlainText) {
  for (const char* url : {"http://127.0.0.2:80/a", "http://[::1]/", "http://[fd00:ec2::23]/v1", "https://a.invalid/"})
    EXPECT_TRUE(is_container_endpoint(url)) << url;
  for (const char* url : {"http://a.invalid/", "http://127.0.0.1.invalid/", "http://localhost@a.invalid/", "localhost"})
    EXPECT_FALSE(is_container_endpoint(url)) << url;
}

TEST(AwsCredentials, AnExpirationMayHaveFractionsAndAZone) {
  for (const char* text : {"1970-01-02T00:00:00Z", "1970-01-02T00:00:00.123Z", "1970-01-02T02:00:00.5+02:00",
                           "1970-01-02T02:00:00+0200", "1970-01-02T00:00:00"})
    EXPECT_EQ(parse_iso_time(text), 86400) << text;
  EXPECT_EQ(parse_iso_time(""), 0);
}

}  // namespace
}  // namespace fairlead::backup
