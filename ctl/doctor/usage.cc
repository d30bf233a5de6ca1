// The usage command: key counts, sizes and write rates by prefix.
#include <algorithm>
#include <cmath>
#include <cstdio>

#include "base/text.h"
#include "base/units.h"
#include "ctl/doctor/screen.h"
#include "ctl/doctor/verbs.h"
#include "proto/console.grpc.pb.h"

namespace fairlead::ctl {
namespace {

using fairleadpb::KeyGroup;
using fairleadpb::UsageRequest;
using fairleadpb::UsageResponse;

UsageRequest usage_request(Context& c) {
  if (c.args().size() > 1) fail(kExitBadArgs, "usage takes at most one prefix");
  if (c.number("limit") < 1 || c.number("limit") > 1000) fail(kExitBadArgs, "--limit must be from 1 to 1000");
  const std::map<std::string, UsageRequest::Order> orders = {
      {"size", UsageRequest::BYTES}, {"keys", UsageRequest::KEYS}, {"writes", UsageRequest::WRITES}};
  const auto order = orders.find(lower_case(c.text("sort-by")));
  if (order == orders.end()) fail(kExitBadArgs, "--sort-by must be size, keys or writes");
  UsageRequest request;
  if (!c.args().empty()) request.set_prefix(c.args()[0]);
  request.set_limit(static_cast<uint32_t>(c.number("limit")));
  if (c.text("separator").size() != 1) fail(kExitBadArgs, "--separator must be one ASCII character");
  request.set_separator(c.text("separator"));
  request.set_order(order->second);
  return request;
}

nlohmann::ordered_json write_rate(const KeyGroup& group, const UsageResponse& response) {
  if (response.seconds() == 0) return nullptr;
  return std::round(100 * static_cast<double>(group.writes()) / response.seconds()) / 100;
}

void print_usage_json(const UsageResponse& response) {
  const auto figures = [&](const KeyGroup& group) -> nlohmann::ordered_json {
    return {{"keys", group.keys()},
            {"bytes", group.bytes()},
            {"history_bytes", group.history_bytes()},
            {"revisions", group.revisions()},
            {"writesPerSecond", write_rate(group, response)}};
  };
  nlohmann::ordered_json out = {{"revision", response.revision()},
                                {"total", figures(response.total())},
                                {"groups", nlohmann::ordered_json::array()}};
  for (const KeyGroup& group : response.groups()) {
    out["groups"].push_back({{"key", base64(group.key())}, {"prefix", group.folder()}});
    out["groups"].back().update(figures(group));
  }
  for (const UsageResponse::Quota& quota : response.quotas())
    out["quotas"].push_back({{"prefix", base64(quota.prefix())},
                             {"bytes", quota.bytes()},
                             {"bytes_limit", quota.bytes_limit()},
                             {"keys", quota.keys()},
                             {"keys_limit", quota.keys_limit()},
                             {"mode", quota.report_only() ? "report" : "enforce"}});
  puts(out.dump().c_str());
}

void print_quota_table(const UsageResponse& response, bool as_hex) {
  if (response.quotas().empty()) return;
  std::vector<std::vector<std::string>> rows;
  for (const UsageResponse::Quota& quota : response.quotas())
    rows.push_back({format_bytes(static_cast<uint64_t>(quota.bytes())),
                    quota.bytes_limit() == 0 ? "-" : format_bytes(static_cast<uint64_t>(quota.bytes_limit())),
                    std::to_string(quota.keys()), quota.keys_limit() == 0 ? "-" : std::to_string(quota.keys_limit()),
                    quota.report_only() ? "report" : "enforce",
                    as_hex ? encode_hex(quota.prefix()) : go_quote(quota.prefix())});
  printf("\n%s", columns({"USED", "QUOTA", "KEYS", "KEY QUOTA", "MODE", "PREFIX"}, rows).c_str());
}

void print_usage_table(const UsageResponse& response, bool as_hex) {
  std::vector<std::vector<std::string>> rows;
  const auto add = [&](const KeyGroup& group, const std::string& name) {
    rows.push_back({format_bytes(group.bytes()), std::to_string(group.keys()), std::to_string(group.revisions()),
                    response.seconds() == 0 ? "-" : write_rate(group, response).dump(),
                    format_bytes(group.history_bytes()), name});
  };
  uint64_t listed = 0;
  for (const KeyGroup& group : response.groups()) {
    add(group, as_hex ? encode_hex(group.key()) : go_quote(group.key()));
    listed += group.revisions();
  }
  add(response.total(), listed < response.total().revisions() ? "total, including rows beyond --limit" : "total");
  fputs(columns({"SIZE", "KEYS", "REVISIONS", "WRITES/S", "HISTORY", "PREFIX OR KEY"}, rows).c_str(), stdout);
  print_quota_table(response, as_hex);
  constexpr uint64_t kHistoryNotedMin = 1 << 20;
  if (response.total().history_bytes() < std::max(kHistoryNotedMin, response.total().bytes() / 4)) return;
  fflush(stdout);
  fprintf(stderr, "\nTo free about %s, drop the history of all keys: fairleadctl compaction %s\n",
          format_bytes(response.total().history_bytes()).c_str(), std::to_string(response.revision()).c_str());
}

void show_usage(Context& c) {
  const Format format = screen_format(c);
  const UsageRequest request = usage_request(c);
  UsageResponse response;
  const grpc::Status result =
      make_client(c).call<fairleadpb::Browse>(&fairleadpb::Browse::Stub::Usage, request, &response, true);
  if (result.error_code() == grpc::StatusCode::UNIMPLEMENTED)
    fail(kExitError,
         "the endpoint does not report usage; connect directly to a member that runs Fairlead 0.2 or later");
  if (is_etcd_error(result, "user name is empty")) fail(kExitError, "authentication is enabled: pass --user");
  must(result);
  format == Format::kJson ? print_usage_json(response) : print_usage_table(response, c.on("hex"));
}

}  // namespace

void add_usage_verb(Command& root) {
  root.add("usage [prefix]", "Shows the size, key count and write rate by prefix", show_usage)
      .describe(
          "Groups the keys below the prefix by their next separator, and lists the largest groups. SIZE covers the "
          "keys and their current values, and HISTORY their older revisions. The quota and the order count both. Only "
          "keys that you may read are counted. A second table shows the member's quotas by prefix, if it has any.")
      .flag(Kind::kString, "separator", "/", "the character that ends a group's prefix")
      .flag(Kind::kInt, "limit", "20", "maximum number of rows")
      .flag(Kind::kString, "sort-by", "size", "size, keys or writes");
}

}  // namespace fairlead::ctl
