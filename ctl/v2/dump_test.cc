#include "ctl/v2/dump.h"

#include <gtest/gtest.h>

#include "ctl/v2/nodes.h"

namespace fairlead::ctl::v2 {
namespace {

constexpr const char* kTree = R"({"action":"get","node":{"dir":true,"nodes":[
  {"key":"/plain","value":"<1>","modifiedIndex":4,"createdIndex":3,"new":{"nodes":[1,{"key":2}]}},
  {"key":"/d","dir":true,"nodes":[
    {"key":"/d/short","value":"","ttl":5,"expiration":"T5"},
    {"key":"/d/long","value":"x","ttl":500,"expiration":"T500"},
    {"key":"/d/e","dir":true,"nodes":[{"key":"/d/e/deep","value":"\ufffd"}]}],"ttl":60,"expiration":"T60"},
  {"key":"/over","dir":true,"expiration":"T0","nodes":[{"key":"/over/k","value":"x","ttl":9}]},
  {"key":"/empty","dir":true}]}})";

std::string puts_of(const Dump& dump) {
  std::string out;
  for (const Change& put : dump.puts)
    out += put.key + (put.lease ? ":" + std::to_string(dump.leases.at(put.lease)) : "") + " ";
  return out;
}

TEST(Dump, TheEarliestTtlOnAKeysPathBindsIt) {
  const Dump dump = *read_dump(kTree, "");
  EXPECT_EQ(puts_of(dump), "/d/e/deep:60 /d/long:60 /d/short:5 /plain ");
  EXPECT_EQ(dump.leases.size(), 2U) << "a directory's keys expire together";
  EXPECT_EQ(dump.expired, 1U);
  EXPECT_EQ(dump.empty_directories, std::vector<std::string>{"/empty"});
  EXPECT_EQ(dump.mangled, std::vector<std::string>{"/d/e/deep"});
}

TEST(Dump, LeasesAreFoundAgainOnlyUnderTheSamePrefix) {
  EXPECT_EQ(read_dump(kTree, "/old")->leases, read_dump(kTree, "/old/")->leases);
  EXPECT_NE(read_dump(kTree, "/old")->leases, read_dump(kTree, "/new")->leases);
  EXPECT_EQ(read_dump(kTree, "/old/")->puts.back().key, "/old/plain");
}

TEST(Dump, AcceptsAllEncodings) {
  const std::string node =
      "{\r\n  \"key\": \"/k\",\r\n  \"ttl\": 18446744073709551615, \"nodes\": null, \"value\": \"a\\r\\n\"\r\n}\r\n";
  std::string wide = "\xff\xfe";
  for (const char c : node) wide += {c, '\0'};
  for (const std::string& file : {node, "\xef\xbb\xbf" + node, wide, "{\"node\":" + node + ",\"prevNode\":null}"}) {
    const Result<Dump> dump = read_dump(file, "");
    ASSERT_TRUE(dump.is_ok()) << dump.status().message();
    EXPECT_EQ(puts_of(*dump), "/k:9000000000 ");
    EXPECT_EQ(dump->puts[0].value, "a\r\n");
  }
}

TEST(Dump, ExplainsInvalidInput) {
  const std::pair<std::string, std::string> cases[] = {
      {" \n", "it is empty"},
      {"HTTP/1.1 200 OK\r\n", "curl -i"},
      {"404 page not found", "not a JSON object"},
      {"[]", "not a JSON object"},
      {"null", "not a JSON object"},
      {"{}", "no \"node\""},
      {std::string(kTree).substr(0, 70), "line 2"},
      {std::string(kTree) + kTree, "expected end of input"},
      {R"({"errorCode":100,"message":"Key not found","cause":"/x","index":7})", "100: Key not found (/x) [7]"},
      {R"({"action":"delete","node":{"key":"/k"}})", "not to a \"get\""},
      {R"({"node":{"key":"/k","value":5}})", "\"value\" of \"/k\" has the wrong type"},
      {R"({"node":{"key":"/k","value":"","ttl":"5"}})", "\"ttl\" of \"/k\""},
      {R"({"node":{"dir":true,"nodes":[[]]}})", "\"nodes\" has the wrong type"},
      {R"({"node":{"key":"/k"}})", "has no value"},
      {R"({"node":{"key":"k","value":""}})", "slash"},
      {R"({"node":{"key":"/k","value":"","nodes":[{"key":"/k/l","value":""}]}})", "not a directory"},
      {R"({"node":{"dir":true},"node":{"dir":true}})", "twice"},
      {R"({"dir":true,"nodes":[{"key":"/k","value":""},{"key":"/k","value":""}]})", "\"/k\" twice"}};
  for (const auto& [file, wanted] : cases) {
    const Status status = read_dump(file, "/p").status();
    EXPECT_NE(status.message().find(wanted), std::string::npos) << file << ": " << status.message();
  }
}

TEST(Nodes, AnyDepthIsReadAndPrinted) {
  constexpr size_t kDepth = 100'000;
  std::string text;
  for (size_t i = 0; i < kDepth; ++i) text += R"({"key":"/d","dir":true,"nodes":[)";
  for (size_t i = 0; i < kDepth; ++i) text += "]}";
  const Response again = *parse_response(*formatted(*parse_response(text), 0, "json"));
  EXPECT_EQ(again.nodes.back().depth, kDepth - 1);
}

TEST(Nodes, ArePrintedAsByEtcdctl) {
  EXPECT_EQ(listing(*parse_response(kTree), true),
            "/plain\n/d/\n/d/short\n/d/long\n/d/e/\n/d/e/deep\n/over/\n/over/k\n/empty/\n");
  const Response deleted = *parse_response(
      R"({"action":"delete","node":{"key":"/k","modifiedIndex":8,"createdIndex":7},"prevNode":{"key":"/k","value":"<","ttl":3}})");
  EXPECT_EQ(formatted(deleted, 9, "simple"), "PrevNode.Value: <\n");
  EXPECT_EQ(formatted(deleted, 9, "extended"),
            "Key: /k\nCreated-Index: 7\nModified-Index: 8\nPrevNode.Value: <\nTTL: 0\nIndex: 9\n");
  EXPECT_EQ(formatted(deleted, 9, "json"),
            R"({"action":"delete","node":{"key":"/k","value":"","nodes":null,"createdIndex":7,"modifiedIndex":8},)"
            R"("prevNode":{"key":"/k","value":"\u003c","nodes":null,"createdIndex":0,"modifiedIndex":0,"ttl":3}})"
            "\n");
  EXPECT_EQ(formatted(deleted, 9, "table"), std::nullopt);
}

}  // namespace
}  // namespace fairlead::ctl::v2
