#include "ctl/doctor/screen.h"

#include <algorithm>
#include <cstdio>

#include "base/text.h"
#include "ctl/cli/exit.h"
#include "server/diagnosis/manual.h"

namespace fairlead::ctl {
namespace {

size_t width_of(const std::string& text) {
  return static_cast<size_t>(
      std::count_if(text.begin(), text.end(), [](char c) { return (static_cast<unsigned char>(c) >> 6) != 2; }));
}

Findings chosen(const Findings& findings, Level least) {
  Findings out;
  for (Level level : {Level::kFail, Level::kWarn, Level::kUnknown, Level::kOk})
    for (const Finding& f : findings)
      if (f.level == level && level >= least) out.push_back(f);
  return out;
}

}  // namespace

Format screen_format(Context& c) {
  std::string name = c.text("write-out");
  if (name == "simple" || name == "table") return Format::kSimple;
  if (name == "json") return Format::kJson;
  fail(kExitBadFeature, name + " not supported as output format");
}

void add_survey_flags(Command& command) {
  command
      .flag(Kind::kList, "metrics-urls", "",
            "the members' metrics URLs (--listen-metrics-urls), if they differ from the client URLs")
      .flag(Kind::kDuration, "disk-limit", "100ms", "warn if the p99 WAL fsync latency exceeds this")
      .flag(Kind::kDuration, "network-limit", "150ms", "warn if a round-trip time exceeds this")
      .flag(Kind::kDuration, "clock-limit", "500ms", "warn if the clock skew between members exceeds this")
      .flag(Kind::kDuration, "expiry-limit", "720h", "warn if a certificate expires within this time")
      .flag(Kind::kInt, "lag-limit", "5000", "maximum number of Raft entries that a member may lag behind the leader");
}

SurveyOptions survey_options(Context& c) {
  SurveyOptions o;
  o.metrics_urls = c.list("metrics-urls");
  return o;
}

Limits limits_of(Context& c) {
  auto seconds = [&](const char* flag) { return static_cast<double>(c.nanos(flag)) / 1e9; };
  Limits l;
  l.disk_seconds = seconds("disk-limit");
  l.network_seconds = seconds("network-limit");
  l.clock_seconds = seconds("clock-limit");
  l.expiry_seconds = c.nanos("expiry-limit") / 1'000'000'000;
  l.lag_entries = static_cast<uint64_t>(std::max<int64_t>(c.number("lag-limit"), 0));
  return l;
}

std::string table_cell(const std::string& text) {
  const bool is_plain = std::ranges::all_of(text, [](char c) { return c > ' ' && c <= '~' && c != '"'; });
  return text.empty() ? "-" : is_plain ? text : go_quote(text);
}

std::string columns(const std::vector<std::string>& header, const std::vector<std::vector<std::string>>& rows) {
  std::vector<size_t> widths;
  for (const std::string& h : header) widths.push_back(width_of(h));
  for (const auto& row : rows)
    for (size_t i = 0; i < row.size(); ++i) widths[i] = std::max(widths[i], width_of(row[i]));
  std::string out;
  auto line = [&](const std::vector<std::string>& cells) {
    std::string text;
    for (size_t i = 0; i < cells.size(); ++i) {
      text += cells[i];
      if (i + 1 < cells.size()) text += std::string(widths[i] - width_of(cells[i]) + 2, ' ');
    }
    out += text + "\n";
  };
  line(header);
  for (const auto& row : rows) line(row);
  return out;
}

void print_findings(const Findings& findings, Level least) {
  for (const Finding& f : chosen(findings, least)) {
    const bool is_subject = f.text.starts_with("is ") || f.text.starts_with("has ");
    std::string member = f.member.empty() ? "" : f.member + (is_subject ? " " : ": ");
    printf("  %-4s  %s: %s%s\n", level_name(f.level), f.check.c_str(), member.c_str(), f.text.c_str());
    if (!f.advice.empty()) printf("        -> %s\n", f.advice.c_str());
    if (const std::string page = page_of(f); !page.empty()) printf("           See %s\n", page.c_str());
  }
}

nlohmann::ordered_json findings_json(const Findings& findings, Level least) {
  auto out = nlohmann::ordered_json::array();
  for (const Finding& f : chosen(findings, least)) {
    nlohmann::ordered_json one = {{"check", f.check}, {"level", level_name(f.level)}};
    if (!f.member.empty()) one["member"] = f.member;
    one["text"] = f.text;
    if (!f.advice.empty()) one["advice"] = f.advice;
    if (const std::string page = page_of(f); !page.empty()) one["page"] = page;
    out.push_back(std::move(one));
  }
  return out;
}

void print_report(const Findings& findings, Format format) {
  if (format != Format::kJson) {
    puts(findings_summary(findings).c_str());
    return print_findings(findings, Level::kOk);
  }
  const nlohmann::ordered_json out = {{"fails", count_findings(findings, Level::kFail)},
                                      {"warnings", count_findings(findings, Level::kWarn)},
                                      {"findings", findings_json(findings, Level::kOk)}};
  printf("%s\n", out.dump(-1, ' ', false, nlohmann::ordered_json::error_handler_t::replace).c_str());
}

}  // namespace fairlead::ctl
