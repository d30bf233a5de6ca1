// The audit command: the lines of all members' audit logs, newest first.
#include <algorithm>
#include <chrono>
#include <cstdio>
#include <map>

#include "base/join.h"
#include "base/point_in_time.h"
#include "base/text.h"
#include "ctl/doctor/screen.h"
#include "ctl/doctor/verbs.h"
#include "proto/console.grpc.pb.h"

namespace fairlead::ctl {
namespace {

using fairleadpb::AuditResponse;
using Json = nlohmann::ordered_json;

struct Lines {
  std::vector<Json> lines;  // newest first, each with its member
  std::map<std::string, AuditResponse::Log> logs;
  bool has_more = false;
};

// A bare duration means that long ago, as in `kubectl logs --since`.
int64_t time_flag(const Context& c, const std::string& name) {
  if (!c.given(name)) return 0;
  const int64_t now = std::chrono::system_clock::now().time_since_epoch() / std::chrono::milliseconds(1);
  std::optional<int64_t> time = parse_point_in_time(c.text(name), now);
  if (!time) time = parse_point_in_time(c.text(name) + " ago", now);
  if (!time) fail(kExitBadArgs, "--" + name + ": " + std::string(kPointInTimeHelp));
  return std::max<int64_t>(*time, 1);
}

fairleadpb::AuditRequest request_of(const Context& c) {
  // An unset variable of a script must not look like a filter that has matched.
  for (const std::string name : {"by", "result"})
    if (c.given(name) && c.text(name).empty()) fail(kExitBadArgs, "--" + name + " must not be empty");
  if (c.number("limit") < 1) fail(kExitBadArgs, "--limit must be positive");
  fairleadpb::AuditRequest request;
  request.set_prefix(c.text("prefix"));
  request.set_user(c.text("by"));
  request.set_result(lower_case(c.text("result")));
  if (const std::string& r = request.result();
      !r.empty() && r != "ok" && r != "denied" && r != "failed" && r != "unknown")
    fail(kExitBadArgs, "--result must be ok, denied, failed or unknown");
  request.set_since_unix_ms(time_flag(c, "since"));
  request.set_until_unix_ms(time_flag(c, "until"));
  if (c.given("until") && request.since_unix_ms() >= request.until_unix_ms())
    fail(kExitBadArgs, "--since must be before --until");
  // A member waits one second longer for the others than they may search.
  request.set_search_ms(
      static_cast<uint32_t>(std::clamp<int64_t>(c.nanos("command-timeout") / 1'000'000 - 2000, 0, 60'000)));
  return request;
}

void check_audit_call(const grpc::Status& status) {
  if (status.error_code() == grpc::StatusCode::UNIMPLEMENTED)
    fail(kExitError,
         "the endpoint cannot search audit logs; connect directly to a member that runs Fairlead 0.4 or later");
  if (is_etcd_error(status, "user name is empty") || is_etcd_error(status, "permission denied"))
    fail(kExitError, "permission denied: pass --user with a user that has the root role");
  must(status);
}

Lines read_lines(Context& c) {
  using fairleadpb::Diagnostics;
  fairleadpb::AuditRequest request = request_of(c);
  Client client = make_client(c);
  const int64_t limit = c.number("limit");
  Lines found;
  do {
    request.set_limit(static_cast<uint32_t>(std::min<int64_t>(limit - std::ssize(found.lines), 1000)));
    AuditResponse page;
    check_audit_call(client.call<Diagnostics>(&Diagnostics::Stub::Audit, request, &page, true));
    for (const AuditResponse::Log& log : page.logs())
      if (AuditResponse::Log& known = found.logs[log.member()]; known.problem().empty()) known = log;
    for (const AuditResponse::Line& line : page.lines()) {
      Json parsed = Json::parse(line.json(), nullptr, false);
      if (!parsed.is_object()) continue;
      parsed["member"] = line.member();
      found.lines.insert(found.lines.end(), line.copies(), parsed);
    }
    request.set_before(page.next());
  } while (!request.before().empty() && std::ssize(found.lines) < limit);

  std::ranges::stable_sort(found.lines, std::greater(), [](const Json& line) {
    return std::pair(line.value("time", Json()), line.value("revision", Json()));
  });
  found.has_more = !request.before().empty() || std::ssize(found.lines) > limit;
  if (std::ssize(found.lines) > limit) found.lines.resize(static_cast<size_t>(limit));
  return found;
}

std::string text_of(const Json& object, const std::string& name) {
  if (const Json exact = object.value(name + "_base64", Json()); exact.is_string())
    return decode_base64(exact.get<std::string>()).value_or("");
  const Json value = object.value(name, Json(""));
  return value.is_string() ? value.get<std::string>() : value.dump();
}

std::string details_of(const Json& line) {
  constexpr size_t kKeysShown = 3;
  std::vector<std::string> parts;
  if (line.contains("count"))
    parts.push_back(text_of(line, "count") + " times since " + table_cell(text_of(line, "first_time")) + ", last:");
  const Json keys = line.value("keys", Json::array());
  for (size_t i = 0; keys.is_array() && i < std::min(keys.size(), kKeysShown) && keys[i].is_object(); ++i) {
    const std::string key = text_of(keys[i], "key"), end = text_of(keys[i], "range_end");
    parts.push_back(table_cell(text_of(keys[i], "op")) + " " + table_cell(key) +
                    (end.empty()              ? ""
                     : end == prefix_end(key) ? " (prefix)"
                                              : " up to " + table_cell(end)));
  }
  if (keys.size() > kKeysShown) parts.emplace_back("and more keys");
  for (const char* name : {"name", "role", "permission", "key", "range_end", "prefix", "id", "new_id", "lease", "ttl",
                           "peer_urls", "action", "alarm", "at_revision", "path", "status", "dropped_lines", "error"})
    if (line.contains(name)) parts.push_back(name + ("=" + table_cell(text_of(line, name))));
  return join(parts, " ");
}

void print_table(const Lines& found) {
  std::vector<std::vector<std::string>> rows;
  for (const Json& line : found.lines) {
    std::vector<std::string>& row = rows.emplace_back();
    for (const char* name : {"time", "member", "user", "address", "operation", "result", "revision"})
      row.push_back(table_cell(text_of(line, name)));
    row.push_back(details_of(line));
  }
  if (!rows.empty())
    fputs(columns({"TIME", "MEMBER", "USER", "ADDRESS", "OPERATION", "RESULT", "REVISION", "DETAILS"}, rows).c_str(),
          stdout);
  fflush(stdout);
  fputs(rows.empty()     ? "No line was found.\n"
        : found.has_more ? "\nThere are older lines: raise --limit, or set --until.\n"
                         : "\n",
        stderr);
  for (const auto& [member, log] : found.logs)
    if (!log.oldest_time().empty())
      fprintf(stderr, "The log of %s reaches back to %s.\n", table_cell(member).c_str(),
              table_cell(log.oldest_time()).c_str());
}

void print_json(const Lines& found) {
  Json out = {{"lines", found.lines}, {"more", found.has_more}, {"logs", Json::array()}};
  for (const auto& [member, log] : found.logs) {
    Json& entry = out["logs"].emplace_back(Json{{"member", member}});
    if (!log.oldest_time().empty()) entry["oldest_time"] = log.oldest_time();
    if (!log.problem().empty()) entry["problem"] = log.problem();
  }
  puts(out.dump().c_str());
}

void show_audit(Context& c) {
  const Format format = screen_format(c);
  const Lines found = read_lines(c);
  format == Format::kJson ? print_json(found) : print_table(found);
  std::string problems;
  for (const auto& [member, log] : found.logs)
    if (!log.problem().empty())
      problems += "\n  " + table_cell(member) + ": " + log.problem() +
                  (log.problem().ends_with("too long") ? "; raise --command-timeout" : "");
  if (!problems.empty()) fail(kExitError, "not all audit logs were searched completely:" + problems);
}

}  // namespace

void add_audit_verb(Command& root) {
  root.add("audit", "Shows the lines of all members' audit logs", show_audit)
      .describe(
          "Merges the audit logs of all members, and lists the newest lines that match all filters. It needs the root "
          "role. It exits with 1 if a member's log could not be searched completely within --command-timeout.")
      .flag(Kind::kString, "prefix", "", "only calls on keys with this prefix, or on ranges that overlap it")
      .flag(Kind::kString, "by", "", "only the calls and logins of this user")
      .flag(Kind::kString, "result", "", "only calls with this result: ok, denied, failed or unknown")
      .flag(Kind::kString, "since", "", "only calls from this time on, such as 2026-01-02T15:04:05Z or '2h ago'")
      .flag(Kind::kString, "until", "", "only calls before this time")
      .flag(Kind::kInt, "limit", "50", "maximum number of lines")
      .exact_arguments(0);
}

}  // namespace fairlead::ctl
