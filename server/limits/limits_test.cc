#include "server/limits/limits.h"

#include <gtest/gtest.h>

namespace fairlead::limits {
namespace {

TEST(Limits, ReadsQuotasAndRates) {
  const Result<Limits> limits = parse_limits(
      "\xef\xbb\xbfmode: report\r\n"
      "quotas:\r\n"
      "  - {prefix: /tenants/*/, bytes: 1.5Gi, keys: 1e+05, mode: Enforce}\r\n"
      "  - {prefix: “/events/”, bytes: 2 MB}\r\n"
      "rateLimits:\r\n"
      "  - {user: '*', requestsPerSecond: 100}\r\n");
  ASSERT_TRUE(limits.is_ok()) << limits.status().message();
  ASSERT_EQ(limits->quotas.size(), 2U);
  const node::QuotaRule &events = limits->quotas[0], &tenants = limits->quotas[1];
  EXPECT_EQ(std::tie(events.pattern, events.bytes, events.keys, events.enforced),
            std::tuple("/events/", 2'000'000, INT64_MAX, false));
  EXPECT_EQ(std::tie(tenants.bytes, tenants.keys, tenants.enforced), std::tuple(3 << 29, 100'000, true));
  EXPECT_EQ(limits->rates.at("*").burst, 100U);
}

TEST(Limits, TheHashIgnoresHowTheFileIsWritten) {
  const auto hash = [](std::string_view text) { return parse_limits(text)->hash(); };
  EXPECT_EQ(hash("quotas: [{prefix: a, bytes: 1KiB}, {prefix: b, keys: 1}]"),
            hash(R"({"quotas": [{"prefix": "b", "keys": 1}, {"prefix": "a", "bytes": 1024}]})"));
  EXPECT_NE(hash("quotas: [{prefix: a, bytes: 1}]"), hash("quotas: [{prefix: a, keys: 1}]"));
  EXPECT_EQ(hash("quotas: []"), 0U);
  EXPECT_EQ(hash("{}"), 0U);
}

TEST(Limits, ErrorsSayWhatToChange) {
  for (const auto& [text, error] : std::initializer_list<std::pair<const char*, const char*>>{
           {"", "the file is empty"},
           {"# nothing", "the file is empty"},
           {"quotas:", "no list of limits"},
           {"mode: enforce", "no list of limits"},
           {"quotas: [", "invalid YAML"},
           {"- prefix: a", "expected a mapping"},
           {"quota: []", "line 1: unknown field \"quota\""},
           {"quotas: []\nquotas: []", "line 2: the field quotas is given twice"},
           {"quotas: []\n---\nquotas: []", "only one YAML document"},
           {"quotas: {prefix: a}", "quotas must be a list"},
           {"quotas:\n- bytes: 1", "line 2: the entry needs a prefix"},
           {"quotas: [{prefix: a}]", "needs bytes, keys or both"},
           {"quotas: [{prefix: /a/*, keys: 1}]", "a * without a slash"},
           {"quotas: [{prefix: /a/**/, keys: 1}]", "a * without a slash"},
           {"quotas: [{prefix: a, keys: 1}, {prefix: a, bytes: 1}]", "has two quotas"},
           {"quotas: [{prefix: a, keys: 0}]", "omit the field"},
           {"quotas: [{prefix: a, keys: -1}]", "keys must be a number"},
           {"quotas: [{prefix: a, keys: nan}]", "keys must be a number"},
           {"quotas: [{prefix: a, bytes: 500m}]", "bytes must be a size"},
           {"quotas: [{prefix: a, bytes: [1]}]", "bytes must be a size"},
           {"quotas: [{prefix: a, keys: 1, mode: warn}]", "mode must be enforce or report"},
           {"rateLimits: [{user: a}]", "requestsPerSecond and burst must be"},
       }) {
    const Status status = parse_limits(text).status();
    EXPECT_NE(status.message().find(error), std::string::npos) << text << " gave: " << status.message();
  }
}

}  // namespace
}  // namespace fairlead::limits
