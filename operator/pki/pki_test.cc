#include "operator/pki/pki.h"

#include <gtest/gtest.h>

#include "operator/pki/memo.h"

namespace fairlead::pki {
namespace {

constexpr int64_t kNow = 1'800'000'000'000, kHour = 3'600'000;

x509::KeyPair new_ca(const std::string& name = "demo", int64_t lifetime_ms = 100 * kHour) {
  Result<x509::KeyPair> made = make_ca({name, {}, lifetime_ms}, kNow);
  EXPECT_TRUE(made.is_ok()) << made.status().to_string();
  return made.is_ok() ? *made : x509::KeyPair();
}

x509::KeyPair leaf(const x509::KeyPair& from, std::vector<std::string> names, int64_t lifetime_ms = 10 * kHour) {
  Result<x509::KeyPair> made = issue(from, {"root", std::move(names), lifetime_ms}, kNow);
  EXPECT_TRUE(made.is_ok()) << made.status().to_string();
  return made.is_ok() ? *made : x509::KeyPair();
}

TEST(Pki, IssuedCertificatesVerifyAgainstTheirCa) {
  const x509::KeyPair ca = new_ca(), other = new_ca();
  const x509::KeyPair one = leaf(ca, {"*.demo-peer.ns.svc", "127.0.0.1", "::1"});
  EXPECT_TRUE(check(one, ca.certificate, kNow).is_ok()) << check(one, ca.certificate, kNow).to_string();
  EXPECT_TRUE(check(one, other.certificate + ca.certificate, kNow).is_ok()) << "one of two is enough";
  EXPECT_FALSE(check(one, other.certificate, kNow).is_ok()) << "another one of the same name";
  EXPECT_FALSE(check(one, ca.certificate, kNow + 11 * kHour).is_ok()) << "it has expired";
  EXPECT_FALSE(check({one.certificate, ca.key}, ca.certificate, kNow).is_ok()) << "another one's key";
}

TEST(Pki, ReadsWhatWasWritten) {
  const x509::KeyPair ca = new_ca();
  const x509::KeyPair one = leaf(ca, {"*.demo-peer.ns.svc", "localhost", "127.0.0.1", "::1"});
  const Result<std::vector<Certificate>> read = read_certificates(one.certificate + ca.certificate);
  ASSERT_TRUE(read.is_ok()) << read.status().to_string();
  ASSERT_EQ(read->size(), 2u);
  const Certificate& own = (*read)[0];
  EXPECT_EQ(own.names, (std::vector<std::string>{"*.demo-peer.ns.svc", "localhost", "127.0.0.1", "::1"}));
  EXPECT_EQ(own.begins_ms, kNow - kHour);
  EXPECT_EQ(own.ends_ms, kNow + 10 * kHour);
  EXPECT_EQ(own.id.size(), 16u);
  EXPECT_EQ(own.common_name, "root");
  EXPECT_NE(own.id, (*read)[1].id);
  EXPECT_TRUE(is_valid_for(own, "demo-x.demo-peer.ns.svc"));
  EXPECT_TRUE(is_valid_for(own, "localhost"));
  EXPECT_TRUE(is_valid_for(own, "::1"));
  EXPECT_TRUE(is_valid_for(own, "*.demo-peer.ns.svc"));
  EXPECT_EQ(own.pem, one.certificate);
  EXPECT_FALSE(is_valid_for(own, "a.demo-x.demo-peer.ns.svc")) << "a wildcard is one label";
  EXPECT_FALSE(is_valid_for(own, "other"));
}

TEST(Pki, AFullMemoIsCleared) {
  Memo<int> memo(2);
  memo.add("a", 1);
  memo.add("b", 2);
  EXPECT_EQ(memo.find("a"), 1);
  memo.add("c", 3);
  EXPECT_EQ(memo.find("a"), std::nullopt);
  EXPECT_EQ(memo.find("c"), 3);
}

TEST(Pki, AClientNeedsNoName) {
  const x509::KeyPair ca = new_ca();
  const Result<x509::KeyPair> client = issue(ca, {"", {}, kHour}, kNow);
  ASSERT_TRUE(client.is_ok()) << client.status().to_string();
  EXPECT_TRUE(check(*client, ca.certificate, kNow).is_ok());
  const Certificate read = read_certificates(client->certificate)->front();
  EXPECT_EQ(read.common_name, "");
  EXPECT_TRUE(read.for_clients);
  EXPECT_FALSE(read.for_servers);
}

TEST(Pki, ReportsMalformedPem) {
  EXPECT_EQ(read_certificates("").status().message(), "no PEM certificate found");
  const x509::KeyPair ca = new_ca();
  EXPECT_FALSE(read_certificates(ca.certificate.substr(0, ca.certificate.size() / 2)).is_ok());
  EXPECT_FALSE(read_certificates(ca.certificate + ca.certificate.substr(0, ca.certificate.size() / 2)).is_ok());
  EXPECT_FALSE(check({ca.certificate, "nothing"}, ca.certificate, kNow).is_ok());
  EXPECT_FALSE(issue({ca.certificate, ""}, {"x", {}, kHour}, kNow).is_ok());
}

}  // namespace
}  // namespace fairlead::pki
